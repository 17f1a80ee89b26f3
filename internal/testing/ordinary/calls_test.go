package ordinary

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
)

func TestACallReturnsWhatHasHappened(t *testing.T) {
	calls := func(a reprise.Activity[string, none], opts ...reprise.ActivityOption) func(*orch) error {
		return func(o *orch) error { return say(o, "got:", kinds(errorOf(a.Call(o, "a", opts...)))) }
	}
	limits := func(a reprise.Activity[string, none]) func(*orch) error {
		return func(o *orch) error {
			return say(o, "got:", kinds(errorOf(reprise.WithTimeout(o, 2*time.Second, a.Start(o, "a")))))
		}
	}
	unknown := func(name string) string { return `the outcome of activity "` + name + `" is unknown` }
	tell(t, map[string]story{
		"success":             {calls(Stubborn), cancels, "Completed 10s", "a got:", ""},
		"error with a code":   {calls(Declining, reprise.Retry(3, time.Second)), cancels, "Completed 10s", "got:declined", ""},
		"error of a context":  {calls(Heeding), cancels, "Completed 1s", "got:canceled+outcome_unknown", unknown("heeding")},
		"error of a library":  {calls(Vague), cancels, "Completed 1s", "got:canceled+outcome_unknown", unknown("vague")},
		"no effect":           {calls(Heeding, reprise.NoEffect()), cancels, "Completed 1s", "got:canceled+outcome_unknown", ""},
		"not begun":           {calls(Unbound), cancels, "Completed 1s", "got:canceled+not_begun", ""},
		"beyond the grace":    {calls(Deaf), cancels, "Completed 31s", "got:canceled+outcome_unknown a", unknown("deaf")},
		"timeout":             {calls(Deaf, reprise.Timeout(time.Second), reprise.Retry(1, 0)), nil, "Completed 31s", "got:timeout+outcome_unknown a", unknown("deaf")},
		"late for its limit":  {limits(Stubborn), nil, "Completed 10s", "a got:", ""},
		"stopped by a limit":  {limits(Heeding), nil, "Completed 2s", "got:timeout+outcome_unknown", unknown("heeding")},
		"waits until a limit": {limits(Unbound), nil, "Completed 2s", "got:timeout+not_begun", ""},
		"between two attempts": {
			code: func(o *orch) error {
				again := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Hour, true })
				return o.Within(time.Minute, calls(Declining, again))
			},
			end: "Completed 1m0s", effects: "got:canceled+not_begun",
		},
		"a block of two calls has begun": {
			code: func(o *orch) error {
				return say(o, kinds(o.Within(time.Second, func(o *orch) error { return steps(o, "a", "b") })))
			},
			end: "Completed 10s", effects: "a timeout",
		},
		"a group that finishes": {
			code: func(o *orch) error {
				var group reprise.WaitGroup
				group.Go(o, func(o *orch) { _ = steps(o, "a") })
				return group.Wait(o)
			},
			meanwhile: cancels, end: "Completed 10s", effects: "a",
		},
		"a group that is stopped": {
			code: func(o *orch) error {
				var group reprise.WaitGroup
				group.Go(o, func(o *orch) { _ = steps(o, "a", "b") })
				return group.Wait(o)
			},
			meanwhile: cancels, end: "Canceled 10s canceled", effects: "a",
		},
	})
}

func TestACancellationBelongsToItsScope(t *testing.T) {
	sleeps := func(o *orch) error {
		err := o.Within(time.Hour, func(o *orch) error { return o.Sleep(day) })
		return errors.Join(err, say(o, "inside:", kinds(err)))
	}
	inSection := func(all ...string) func(*orch) error {
		return func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(purse), func(*reprise.Section) error { return steps(o, all...) })
		}
	}
	tell(t, map[string]story{
		"an outer limit": {
			code: func(o *orch) error { return o.Within(time.Minute, sleeps) },
			end:  "Failed 1m0s timeout", effects: "inside:canceled",
		},
		"a cause": {
			code: func(o *orch) error {
				return o.Scope(func(o *orch) error { o.Cancel(ErrDeclined); return sleeps(o) })
			},
			end: "Failed 0s canceled+declined", effects: "inside:canceled",
		},
		"a canceled deadline does not win": {
			code: func(o *orch) error {
				deadline := o.Timer(day)
				if _, err := reprise.Race(o, o.Timer(time.Second), deadline); err != nil {
					return err
				}
				return errorOf(reprise.Race(o, Approved.Receive(o), deadline))
			},
			end: "Failed 1s canceled",
		},
		"a canceled wait meets no condition": {
			code:      func(o *orch) error { return o.WaitUntil(Approved.Receive(o).Done) },
			meanwhile: cancels, end: "Canceled 1s canceled",
		},
		"a section finishes": {code: inSection("a", "b"), meanwhile: cancels, end: "Completed 20s", effects: "a b"},
		"a section outlasts its grace": {
			code: inSection("a", "b", "c", "d", "e"), meanwhile: cancels, end: "Canceled 40s canceled", effects: "a b c d",
			toCheck: "the critical section over @purse@ann was canceled before it had finished",
		},
	})
}

func TestGraceOfTheRegistry(t *testing.T) {
	if reprise.NewRegistry(reprise.WithGrace(0)).Err() == nil {
		t.Error("a grace of 0 is accepted")
	}
	synctest.Test(t, func(t *testing.T) {
		story{
			code:      func(o *orch) error { return errorOf(Deaf.Call(o, "a")) },
			meanwhile: cancels, end: "Completed 1m0s", effects: "a",
		}.run(t, reprise.NewRegistry(reprise.WithGrace(2*time.Minute)))
	})
}
