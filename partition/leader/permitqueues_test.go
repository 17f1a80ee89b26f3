package leader

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestPermitQueueLetsOnlyPermittedAttemptsBegin(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		b.start("a", withLimiter("k", steps(6, 0, "acme"))...)
		b.start("b", withLimiter("k", steps(2, 0, "bolt"))...)
		b.start("other", withLimiter("j", steps(1, 0, ""))...)
		b.start("free", steps(1, 0, "")...)
		if got := b.begun(); !slices.Equal(got, []string{"free#0"}) {
			b.t.Fatalf("began %v without a permit", got)
		}
		b.wants("k", "0/acme×4 0/bolt×2")
		if c := b.cause("b"); c.State != history.ActivityNeedsPermit || *c.Limiter != (history.LimiterWait{Limiter: "provider", Key: "k", Rates: permitRates}) {
			b.t.Errorf("the cause is %+v", c)
		}
		load, err := b.leader.Workload(b.t.Context())
		if got := load[history.Work{Hub: ref("a").Hub, Kind: history.ActivityWork, Name: "step"}]; err != nil || got != (Workload{Limited: 9, Running: 1}) {
			b.t.Errorf("the workload is %+v, %v", got, err)
		}
		b.grant("k", rank{0, "bolt"}, 1, "b#0") // the owner decides whose turn it is
		b.grant("k", rank{0, "bolt"}, 1, "b#1")
		b.grant("j", rank{}, 1, "other#0")
		b.start("urgent", withLimiter("k", steps(5, 1, ""))...)
		b.wants("k", "1/×4")
		b.grant("k", rank{1, ""}, 4, "urgent#0 urgent#1 urgent#2 urgent#3")
		b.wants("k", "1/×1 0/acme×6")
		b.grant("k", rank{0, "acme"}, 6, "a#0 a#1 a#2 a#3 a#4 a#5")
		b.grant("k", rank{1, ""}, 1, "urgent#4")

		b.takeCalls()
		b.pass(time.Minute)
		if calls, gs := b.takeCalls(), &b.leader.loop.activities.permits.queues; len(calls) > 0 || len(gs.byKey) > 0 || gs.queues > 0 {
			b.t.Errorf("an idle leader has sent %d calls, and has %d permit queues with %d queues", len(calls), len(gs.byKey), gs.queues)
		}
	})
}

func TestActivitiesShareAPermitQueue(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		b.setRoom("other", 10)
		tasks := withLimiter("", steps(5, 0, ""))
		tasks[0].Name, tasks[2].Name, tasks[3].Name = "unbound", "other", "other"
		b.start("a", tasks...)
		b.wants("", "0/×4")
		b.grant("", rank{}, 4, "a#1 a#2 a#3 a#4")
		b.wants("", "")
		if c := b.cause("a"); c.State != history.ActivityUnbound {
			b.t.Errorf("the cause is %+v", c)
		}
	})
}

func TestPermitQueueAsksForFreeSlots(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		b.setRoom("step", 0)
		b.start("a", withLimiter("", steps(5, 0, ""))...)
		b.wants("", "0/×4 on standby")
		b.setRoom("step", 2)
		b.wants("", "0/×2")

		// A permit waits for a slot, but only for a moment.
		b.setRoom("step", 0)
		granted := b.grant("", rank{}, 2, "")
		b.expect("a#0")
		b.pass(permitLife(permitRates))
		b.expect("")
		if got, want := b.settled(), []SettledPermit{{Granted: granted, Cost: 10}}; !slices.Equal(got, want) {
			b.t.Errorf("settled %v, want %v", got, want)
		}
		b.setRoom("step", 1)
		b.grant("", rank{}, 1, "a#1")
	})
}

func TestAttemptWithASparePermitDeclaresItsRates(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		b.start("old", withLimiter("", steps(1, 0, ""))...)
		b.grant("", rank{}, 2, "old#0")
		b.pass(time.Millisecond)
		tasks := withLimiter("", steps(1, 0, ""))
		use := tasks[0].Options.Limiter
		use.Rates.Calls.Amount++
		b.start("new", tasks...)
		if got := b.begun(); !slices.Contains(got, "new#0") {
			b.t.Fatalf("began %v", got)
		}
		b.pass(time.Second)
		if calls := b.takeCalls(); len(calls) == 0 || calls[len(calls)-1].Rates != use.Rates {
			b.t.Errorf("the owner has got %+v, want the rates %v", calls, use.Rates)
		}
	})
}

func TestEachAttemptNeedsItsOwnPermit(t *testing.T) {
	for _, once := range []bool{false, true} {
		withPermitRigs(t, func(b *permitRig) {
			tasks := withLimiter("", steps(2, 0, ""))
			tasks[0].Options.AtMostOnce = once
			tasks[0].Retry = &history.RetryPolicy{MaxAttempts: 2, First: time.Second}
			b.start("a", tasks...)
			granted := b.grant("", rank{}, 1, "a#0")
			b.leader.AttemptsRefused([]contract.AttemptID{b.given[0].Attempt})
			if got, want := b.settled(), []SettledPermit{{Granted: granted, Cost: 10}}; !slices.Equal(got, want) || len(b.begun()) > 1 {
				b.t.Fatalf("after a refusal: began %v, settled %v, want %v", b.begun(), got, want)
			}
			b.grant("", rank{}, 1, "a#0")
			b.end(0, contract.ActivityResult{Failure: &history.Failure{Message: "no"}})
			b.grant("", rank{}, 1, "a#1")
			b.leader.AttemptsLost("n", []contract.AttemptID{b.given[0].Attempt})
			b.pass(2 * time.Second)
			if got := b.corrected(); len(got) > 0 || len(b.begun()) > 1 {
				b.t.Fatalf("after a failure and a loss: began %v, corrected %v", b.begun(), got)
			}
			b.wants("", "0/×2")
			b.lead()
			b.grant("", rank{}, 1, "a#1")
			b.grant("", rank{}, 1, "a#0")
			if n := b.given[0].Number; n != 2 {
				b.t.Errorf("attempt %d, want 2", n)
			}
		})
	}
}

func TestPermitQueueSkipsAttemptsThatAreNotNeeded(t *testing.T) {
	withPermitRigs(t, func(b *permitRig) {
		late := withLimiter("", steps(1, 0, "late"))
		late[0].Options.ScheduleToStart = time.Second
		b.start("late", late...)
		b.start("gone", withLimiter("", steps(3, 0, ""))...)
		b.start("held", withLimiter("", steps(1, 0, ""))...)
		b.start("a", withLimiter("", steps(1, 0, ""))...)
		b.terminate(ref("gone"))
		b.must(b.leader.Suspend(b.t.Context(), api.SuspendRequest{Instance: ref("held")}))
		b.pass(2 * time.Second)
		b.grant("", rank{0, "late"}, 1, "")
		b.grant("", rank{}, 3, "a#0")
		b.pass(time.Second)
		b.must(b.leader.Resume(b.t.Context(), api.ResumeRequest{Instance: ref("held")}))
		b.grant("", rank{}, 1, "held#0")
	})
}

func TestPermitQueueReportsCostsAndHolds(t *testing.T) {
	withPermitRig(t, Config{}, func(b *permitRig) {
		b.start("a", withLimiter("", steps(6, 0, ""))...)
		granted := b.grant("", rank{}, 4, "a#0 a#1 a#2 a#3")
		b.end(0, contract.ActivityResult{Spent: new(int64(3))})
		b.end(1, contract.ActivityResult{Spent: new(int64(25))})
		b.end(2, contract.ActivityResult{})
		if got, want := b.corrected(), []CostCorrection{{granted, -7}, {Units: 15}}; !slices.Equal(got, want) {
			t.Errorf("corrected %v, want %v", got, want)
		}

		// Permits that were on their way when the hold came are not used.
		var early openPermitCall
		b.locked(func() { early = b.open[""]; clear(b.open) })
		b.end(3, contract.ActivityResult{Spent: new(int64(11)), Failure: (&history.Failure{Message: "429"}).AskingToWait(time.Minute, true)})
		early.done(*grantAll(early.PermitCall), nil)
		b.settle()
		if got := b.begun(); len(got) != 4 {
			t.Errorf("began %v", got)
		}
		if h := b.takeCalls()[0].Hold; h == nil || *h != (HoldRequest{For: time.Minute, Instance: "a", Reason: "429"}) {
			t.Errorf("asked for the hold %+v", h)
		}
	})
}

func TestPermitQueueRepeatsWhatMayBeLost(t *testing.T) {
	withPermitRig(t, Config{}, func(b *permitRig) {
		b.start("a", withLimiter("", steps(3, 0, ""))...)
		b.grant("", rank{}, 2, "a#0 a#1")
		b.end(0, contract.ActivityResult{Spent: new(int64(3))})
		b.end(1, contract.ActivityResult{Spent: new(int64(25)), Failure: (&history.Failure{Message: "429"}).AskingToWait(time.Minute, true)})
		if got := b.corrected(); len(got) != 2 {
			t.Fatalf("corrected %v", got)
		}
		b.answer("", PermitAnswer{}, errors.New("no leader"))
		if c := b.cause("a"); !strings.Contains(c.Reason, "no leader") {
			t.Errorf("the cause is %+v", c)
		}
		calls := b.takeCalls()
		if len(calls) != 1 || !slices.Equal(calls[0].Corrections, []CostCorrection{{Units: 15}}) ||
			calls[0].Hold == nil || calls[0].Hold.For >= time.Minute || len(calls[0].Demands) != 1 {
			t.Errorf("after an error: %+v", calls)
		}
	})
}

func TestClosedKeysShareOneProbe(t *testing.T) {
	withPermitRig(t, Config{}, func(b *permitRig) {
		hold, version := &history.Hold{Reason: "maintenance"}, int64(1)
		b.auto = func(call PermitCall) *PermitAnswer {
			a := grantAll(call)
			if a.Version = version; version == 1 {
				a.Permits, a.Hold, a.Wait = nil, hold, time.Hour
			}
			return a
		}
		const keys = 50
		for i := range keys {
			b.start(fmt.Sprint("a", i), withLimiter(fmt.Sprint(i), steps(1, 0, ""))...)
		}
		b.takeCalls()
		b.start("more", withLimiter("7", steps(1, 0, "new"))...)
		b.pass(10 * permitProbePause)
		if n := len(b.takeCalls()); n != 10 {
			t.Errorf("%d calls in the time of 10 probes", n)
		}
		if c := b.cause("a7"); c.Limiter == nil || c.Limiter.Hold != hold {
			t.Errorf("the cause is %+v", c)
		}

		faster := withLimiter("7", steps(1, 0, ""))
		faster[0].Options.Limiter.Rates.Calls.Amount *= 2
		b.start("faster", faster...)
		if calls := b.takeCalls(); len(calls) != 1 || calls[0].Rates != faster[0].Options.Limiter.Rates || calls[0].Waiting != 3 {
			t.Errorf("after new rates: %+v", calls)
		}

		b.locked(func() { version++ })
		b.pass(permitProbePause)
		if n := len(b.begun()); n != keys+2 {
			t.Errorf("%d attempts began after the hold had ended, want %d", n, keys+2)
		}
	})
}

func TestLongQueueNeedsFewCalls(t *testing.T) {
	withPermitRig(t, Config{Limits: Limits{Attempts: 100}}, func(b *permitRig) {
		b.setRoom("step", 0)
		const keys, each = 100, 30
		for i := range keys {
			b.start(fmt.Sprint("a", i), withLimiter("", steps(each, 0, fmt.Sprint(i)))...)
		}
		b.lead() // the attempts come straight from the state, and need a commit before they begin
		b.locked(func() { b.auto = grantAll })
		b.setRoom("step", 1<<20)
		b.pass(time.Second)
		begun := b.begun()
		slices.Sort(begun)
		if calls := len(b.takeCalls()); len(begun) != keys*each || len(slices.Compact(begun)) != keys*each || calls > 20 {
			t.Errorf("%d of %d attempts began, with %d calls", len(begun), keys*each, calls)
		}
	})
}

func TestManyClosedKeysHoldUpNoOther(t *testing.T) {
	dose.FullOnly(t, "makes many keys")
	withPermitRig(t, Config{}, func(b *permitRig) {
		closed := true
		b.auto = func(call PermitCall) *PermitAnswer {
			if closed && call.Key != "open" {
				return &PermitAnswer{Hold: &history.Hold{}, Wait: time.Hour, Version: 1}
			}
			a := grantAll(call)
			if a.Version = 1; !closed {
				a.Version = 2
			}
			return a
		}
		const keys = maxLimitedQueues + 500
		var tasks []*history.TaskScheduled
		for i := range keys {
			if tasks = append(tasks, withLimiter(fmt.Sprint(i), steps(1, 0, ""))...); len(tasks) == 500 || i == keys-1 {
				b.start(fmt.Sprint("a", i), tasks...)
				tasks = nil
			}
		}
		b.pass(permitSweepPause)
		if n := len(b.leader.loop.activities.permits.queues.byKey); n > maxLimitedQueues*3/4 {
			t.Errorf("%d permit queues are in memory", n)
		}
		b.start("open", withLimiter("open", steps(1, 0, ""))...)
		b.start("free", steps(1, 0, "")...)
		if got := b.begun(); !slices.Equal(got, []string{"open#0", "free#0"}) {
			t.Errorf("began %v", got)
		}
		b.pass(2 * permitProbePause)
		b.takeCalls()
		b.pass(10 * permitProbePause)
		if n := len(b.takeCalls()); n > 11 {
			t.Errorf("%d calls in the time of 10 probes", n)
		}
		b.locked(func() { closed = false })
		b.pass(2*permitProbePause + 2*permitSweepPause)
		if n := len(b.begun()); n != keys+2 {
			t.Errorf("%d attempts began, want %d", n, keys+2)
		}
	})
}
