package reprisetest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// payFare ends after ten seconds, in the way that its input names.
var payFare = reprise.NewActivity[string, reprise.None]("fare.pay")

var fareTill = reprise.NewEntity[int]("till").Key("1")

const sectionCutShort = "the critical section over @till@1 was canceled before it had finished"

func payingFare(ctx context.Context, end string) error {
	if end == "hangs" {
		_ = reprise.Attempt(ctx).Key // a local activity has no effect without it
		<-ctx.Done()
	}
	time.Sleep(10 * time.Second) // simulated; the test can suspend the run meanwhile
	return map[string]error{"unknown": reprise.ErrOutcomeUnknown, "declined": reprise.NewError("refused", "declined"), "hangs": errors.New("aborted")}[end]
}

func TestTerminationListsOpenActivities(t *testing.T) {
	type orch = reprise.Orchestration
	const (
		unknown   = `the outcome of activity "fare.pay" is unknown`
		succeeded = `activity "fare.pay" succeeded although it was no longer wanted`
		notUndone = `activity "fare.pay" may not have been undone`
	)
	pay := func(end string, opts ...reprise.ActivityOption) func(*orch) error {
		return func(o *orch) error { _, err := payFare.Call(o, end, opts...); return err }
	}
	steps := func(n int) func(*orch) error {
		return func(o *orch) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			for range n {
				reprise.Step(o, &saga, payFare, payFare, "hangs")
			}
			return pay("hangs")(o)
		}
	}
	lateLocal := func(o *orch, opts ...reprise.ActivityOption) error {
		return errors.Join(o.Sleep(time.Minute), pay("hangs", append(opts, reprise.Local(), reprise.Timeout(20*time.Second))...)(o))
	}
	section := func(d time.Duration) func(*orch) error {
		return func(o *orch) error {
			return reprise.Critical(o, reprise.Lock(fareTill), func(*reprise.Section) error { return o.Sleep(d) })
		}
	}
	canceled := func(o *orch) error { return o.Within(time.Second/2, pay("hangs")) }
	handler := func(wait time.Duration) reprise.Retries {
		return reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return wait, true })
	}
	for name, c := range map[string]struct {
		code      func(*orch) error
		suspended bool
		old       bool
		keyless   bool // the history has no key for the step
		want      string
	}{
		"running":               {code: pay("hangs"), want: unknown},
		"old rules":             {code: pay("hangs"), old: true},
		"never began":           {code: pay("hangs", reprise.OnNodes("port=none"))},
		"no effect":             {code: pay("hangs", reprise.NoEffect())},
		"no effect, in inbox":   {code: pay("unknown", reprise.NoEffect()), suspended: true},
		"background":            {code: func(o *orch) error { o.Background(func(o *orch) { payFare.Start(o, "hangs").Await(o) }); return nil }},
		"seen success":          {code: pay("paid")},
		"seen unknown":          {code: pay("unknown"), want: unknown},
		"success in inbox":      {code: pay("paid"), suspended: true, want: succeeded},
		"unknown in inbox":      {code: pay("unknown"), suspended: true, want: unknown},
		"declined in inbox":     {code: pay("declined"), suspended: true},
		"canceled, in inbox":    {code: canceled, suspended: true, want: unknown},
		"policy after unknown":  {code: pay("unknown", reprise.Retry(2, time.Hour)), want: unknown},
		"policy after declined": {code: pay("declined", reprise.Retry(2, time.Hour))},
		"handler after unknown": {code: pay("unknown", handler(time.Hour)), want: unknown},
		"handler tries again":   {code: pay("unknown", handler(0)), want: unknown},
		"handler, declined":     {code: pay("declined", handler(time.Hour))},
		"local after unknown":   {code: pay("unknown", reprise.Local(), reprise.Retry(2, time.Hour)), want: unknown},
		"local":                 {code: func(o *orch) error { return lateLocal(o) }, keyless: true, want: unknown},
		"local without effect":  {code: func(o *orch) error { return lateLocal(o, reprise.NoEffect()) }},
		"local under old rules": {code: func(o *orch) error { return lateLocal(o) }, old: true},
		"in a section":          {code: section(time.Hour), keyless: true, want: sectionCutShort},
		"after a section":       {code: section(time.Second)},
		"beside a saga":         {code: steps(1), want: notUndone + "; " + unknown},
		"beside a large saga":   {code: steps(23), want: strings.Repeat(notUndone+"; ", 20) + unknown + "; 3 more"},
		"many": {code: func(o *orch) error {
			for range 22 {
				payFare.Start(o, "hangs")
			}
			return nil
		}, want: strings.Repeat(unknown+"; ", 20) + "2 more"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				rules := newRules
				if c.old {
					rules = oldRules
				}
				r, _ := marina(rules, func(o *orch, _ int) error { return errors.Join(c.code(o), o.WaitUntilCanceled()) })
				reprise.Bind(r, payFare, reprise.NoOutput(payingFare))
				cl, ctx := start(t, r).Client(), t.Context()
				if _, err := client.Run(ctx, cl, boatTrip, 0, client.WithID("trip")); err != nil {
					t.Fatal(err)
				}
				if time.Sleep(time.Second); c.suspended { // simulated; the run takes its first turn
					if err := cl.Suspend(ctx, "trip", ""); err != nil {
						t.Fatal(err)
					}
				}
				time.Sleep(time.Minute + 4*time.Second) // simulated; the activity reaches the state of its case
				if err := cl.Terminate(ctx, "trip", nil); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute) // simulated; a function that still runs returns
				in, err := cl.Status(ctx, "trip")
				if got := history.DescribeSteps(in.ToCheck); err != nil || got != c.want {
					t.Fatalf("got %q, %v; want %q", got, err, c.want)
				}
				if len(in.ToCheck) == 1 && ((stepsAtEnd(t, cl)[0].Key == "") != c.keyless || !in.KeptForCheck) {
					t.Errorf("the run is kept: %t; its step is %+v", in.KeptForCheck, in.ToCheck[0])
				}
			})
		})
	}
}

func TestPanicInASectionIsListed(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r, _ := marina(newRules, func(o *reprise.Orchestration, _ int) error {
			return reprise.Critical(o, reprise.Lock(fareTill), func(*reprise.Section) error {
				if _, err := payFare.Call(o, "paid"); err != nil {
					return err
				}
				panic("a bug")
			})
		})
		reprise.Bind(r, payFare, reprise.NoOutput(payingFare))
		cl, ctx := start(t, r, reprisetest.MayPark()).Client(), t.Context()
		if _, err := client.Run(ctx, cl, boatTrip, 0, client.WithID("trip")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // simulated; the run parks
		if err := cl.LetFail(ctx, "trip"); err != nil {
			t.Fatal(err)
		}
		if got := history.DescribeSteps(stepsAtEnd(t, cl)); got != sectionCutShort {
			t.Errorf("got %q; want %q", got, sectionCutShort)
		}
	})
}
