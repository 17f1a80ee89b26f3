//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/oldruns"
)

// graceBank is a saga of one step, with a list of what has happened outside. The input of the charge says what each attempt does.
type graceBank struct {
	mu   sync.Mutex
	done []string
}

var (
	graceCharge = reprise.NewActivity[string, int]("charge", reprise.Retry(1, 0))
	graceRefund = reprise.NewActivity[string, int]("refund")
	graceChild  = reprise.NewOrchestrator[string, int]("child")
	graceIdle   = reprise.NewOrchestrator[string, int]("idle")
	graceOrder  = reprise.NewOrchestrator[string, int]("order")
	gracePurse  = reprise.NewEntity[int]("purse")
	graceTake   = reprise.NewOperation[string, int](gracePurse, "take")
	graceQueue  = reprise.NewQueue("counter", reprise.InAll(1))
	graceLimit  = reprise.NewLimiter("bank", reprise.AtMost(1, time.Hour))
)

func (b *graceBank) note(what string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.done = append(b.done, what)
}

func (b *graceBank) read() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.done)
}

func (b *graceBank) charge(ctx context.Context, in string) (int, error) {
	attempt := strings.Count(strings.Join(b.read(), " "), "begin")
	b.note("begin")
	switch strings.Fields(in)[attempt] {
	case "slow":
		time.Sleep(5 * time.Second)
		b.note("end")
	case "unknown":
		return 0, reprise.ErrOutcomeUnknown
	case "abandons": // the bank goes on with a request that its caller has given up on
		time.AfterFunc(20*time.Second, func() { b.note("end") })
		<-ctx.Done()
		return 0, ctx.Err()
	case "disconnects":
		time.AfterFunc(20*time.Second, func() { b.note("end") })
		return 0, errors.New("connection reset")
	case "declined":
		return 0, reprise.NewError("refused", "declined")
	}
	return 1, nil
}

func (b *graceBank) registry(rules rules, order func(*reprise.Orchestration, string) (int, error), opts ...reprise.RegistryOption) *reprise.Registry {
	r := rules.registry(opts...)
	reprise.Bind(r, graceCharge, b.charge)
	reprise.Bind(r, graceTake, func(_ *reprise.EntityContext, _ *int, in string) (int, error) {
		return b.charge(context.Background(), in)
	})
	reprise.Bind(r, graceRefund, func(context.Context, string) (int, error) { b.note("refund"); return 0, nil })
	reprise.Bind(r, graceIdle, func(o *reprise.Orchestration, _ string) (int, error) { return 0, o.Sleep(time.Minute) })
	reprise.Bind(r, graceChild, func(o *reprise.Orchestration, in string) (int, error) {
		if _, err := graceCharge.Call(o, in); err != nil {
			return 0, err
		}
		return graceCharge.Call(o, in, reprise.OnNodes("no=node"), reprise.ScheduleToStart(time.Second))
	})
	reprise.DeclareQueue(r, graceQueue)
	reprise.Bind(r, graceOrder, order)
	return r
}

// localGrace shortens the wait of a call for a local activity that ignores its timeout. It outlasts a slow charge.
var localGrace = reprise.WithGrace(6 * time.Second)

func TestSagaUndoesWhatMayHaveActed(t *testing.T) {
	const second = time.Second
	nowhere, limited, timeout := reprise.OnNodes("no=node"), reprise.Uses(graceLimit), reprise.Timeout(second)
	retry := reprise.Retry(2, 0)
	again := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return 0, c.Attempt < 2 })
	later := reprise.RetryWith(func(reprise.RetryContext) (time.Duration, bool) { return time.Hour, true })
	usePermit := func(o *reprise.Orchestration) { _, _ = graceCharge.Call(o, "ok", limited) }
	fillQueue := func(o *reprise.Orchestration) {
		graceIdle.Start(o, "", reprise.InQueue(graceQueue, ""))
		_ = o.Sleep(second)
	}
	// A step is canceled after two seconds, or at once.
	for name, c := range map[string]struct {
		step     reprise.Doer[string, int]
		before   func(*reprise.Orchestration)
		in, want string
		is       error
		grace    time.Duration
		atOnce   bool
	}{
		"canceled without a node":     {step: graceCharge.With(nowhere)},
		"canceled at once":            {step: graceCharge, atOnce: true},
		"canceled behind a limiter":   {step: graceCharge.With(limited, reprise.AtMostOnce()), before: usePermit, want: "begin"},
		"too late behind a limiter":   {step: graceCharge.With(limited, reprise.ScheduleToStart(second)), before: usePermit, want: "begin", is: reprise.ErrNotBegun},
		"never closed":                {step: graceCharge.With(nowhere, reprise.ScheduleToClose(second)), is: reprise.ErrNotBegun},
		"canceled in a back-off":      {step: graceCharge.With(reprise.Retry(2, time.Hour)), in: "declined", want: "begin"},
		"canceled in the code's wait": {step: graceCharge.With(later), in: "declined", want: "begin"},
		"unknown before a back-off":   {step: graceCharge.With(reprise.Retry(2, time.Hour)), in: "unknown", want: "begin refund"},
		"unknown before a wait":       {step: graceCharge.With(later), in: "unknown", want: "begin refund"},
		"unknown, then not begun":     {step: graceCharge.With(again, limited, reprise.ScheduleToStart(second)), in: "unknown", want: "begin refund", is: reprise.ErrOutcomeUnknown},
		"child in a queue":            {step: graceChild.With(reprise.InQueue(graceQueue, "")), before: fillQueue, is: reprise.ErrNotBegun},
		"child passes the error on":   {step: graceChild, in: "ok", want: "begin refund", is: reprise.ErrTimeout},
		"canceled operation fails":    {step: graceTake.On(gracePurse.Key("a")), atOnce: true, in: "declined", want: "begin"},
		"canceled operation succeeds": {step: graceTake.On(gracePurse.Key("a")), atOnce: true, in: "ok", want: "begin refund"},

		"runs on after a cancellation": {step: graceCharge, in: "slow", want: "begin end refund"},
		"runs on after a timeout":      {step: graceCharge.With(timeout), in: "slow", want: "begin end refund", is: reprise.ErrTimeout},
		"runs on beside a retry":       {step: graceCharge.With(timeout, retry), in: "slow ok", want: "begin begin end refund"},
		"runs on beside RetryWith":     {step: graceCharge.With(timeout, again), in: "slow ok", want: "begin begin end refund"},
		"runs on in a child":           {step: graceChild, in: "slow", want: "begin end refund"},
		"runs on locally":              {step: graceCharge.With(timeout, reprise.Local()), grace: 6 * second, in: "slow", want: "begin end refund"},
		"long local timeout":           {step: graceCharge.With(reprise.Timeout(4*second), reprise.Local()), grace: 2 * second, in: "slow", want: "begin end refund"},
		"outlasts the grace":           {step: graceCharge, grace: second, in: "slow", want: "begin refund end"},

		"RetryWith":      {step: graceCharge.With(again), in: "unknown declined", want: "begin begin refund", is: reprise.ErrOutcomeUnknown},
		"local retry":    {step: graceCharge.With(retry, reprise.Local()), in: "unknown declined", want: "begin begin refund", is: reprise.ErrOutcomeUnknown},
		"retried child":  {step: graceChild.With(retry), in: "unknown declined", want: "begin begin refund", is: reprise.ErrOutcomeUnknown},
		"declined twice": {step: graceCharge.With(again), in: "declined declined", want: "begin begin"},
	} {
		t.Run(name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, start starter, rules rules) {
				var b graceBank
				n := start(t, b.registry(rules, func(o *reprise.Orchestration, in string) (_ int, err error) {
					saga := reprise.Saga{Grace: c.grace}
					defer saga.Compensate(o, &err)
					if c.before != nil {
						c.before(o)
					}
					return 0, o.Within(2*second, func(o *reprise.Orchestration) error {
						f := reprise.Step(o, &saga, c.step, graceRefund, in)
						if c.atOnce {
							f.Cancel(o)
						}
						_, err := f.Await(o)
						return errors.Join(err, errors.New("sold out"))
					})
				}, localGrace))
				began := time.Now()
				_, err := client.Execute(t.Context(), n.Client(), graceOrder, c.in)
				limit := reprise.DefaultGrace
				if errors.Is(err, reprise.ErrOutcomeUnknown) { // its request may be under way
					limit += 10 * second
				}
				if took := time.Since(began); took >= limit {
					t.Errorf("the saga took %v of simulated time", took)
				}
				if c.is != nil && !errors.Is(err, c.is) || c.is != reprise.ErrNotBegun && errors.Is(err, reprise.ErrNotBegun) {
					t.Errorf("error %q, want %v", err, c.is)
				}
				time.Sleep(5 * second)
				if got := strings.Join(b.read(), " "); got != c.want {
					t.Errorf("got %q, want %q; error: %v", got, c.want, err)
				}
			})
		})
	}
}

func TestUndoWaitsForARequestThatItsStepHasGivenUp(t *testing.T) {
	for name, c := range map[string]struct {
		step reprise.Doer[string, int]
		in   string
	}{
		"canceled":       {graceCharge, "abandons"},
		"timed out":      {graceCharge.With(reprise.Timeout(time.Second)), "abandons"},
		"disconnected":   {graceCharge, "disconnects"},
		"in a back-off":  {graceCharge.With(reprise.Retry(2, time.Hour)), "disconnects"},
		"local activity": {graceCharge.With(reprise.Local()), "disconnects"},
		"in a child":     {graceChild, "abandons"},
		"OnFailure":      {nil, "abandons"},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var b graceBank
				n := start(t, b.registry(newRules, func(o *reprise.Orchestration, in string) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if c.step == nil {
						saga.OnFailure(o, "charge", func(o *reprise.Orchestration) error { _, err := graceRefund.Call(o, in); return err })
						return graceCharge.Call(o, in)
					}
					return reprise.Step(o, &saga, c.step, graceRefund, in).Await(o)
				}))
				_, err := client.Execute(t.Context(), n.Client(), graceOrder, c.in, client.WithTimeout(2*time.Second))
				time.Sleep(time.Minute) // simulated; the bank ends its work
				if got := strings.Join(b.read(), " "); got != "begin end refund" {
					t.Errorf("got %q; error: %v", got, err)
				}
			})
		})
	}
}

// The second failure is directly followed by the timer of its undo. A replay must still give the code the failure first.
func TestReplayOfAWaitForRequests(t *testing.T) {
	for name, step := range map[string]reprise.Doer[string, int]{"activity": graceCharge, "local activity": graceCharge.With(reprise.Local())} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				var b graceBank
				n := start(t, b.registry(newRules, func(o *reprise.Orchestration, in string) (_ int, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					for range 2 {
						charged := reprise.Step(o, &saga, step, graceRefund, in)
						if _, err := charged.Await(o); err != nil {
							o.Go(func(o *reprise.Orchestration) { o.Timer(time.Second) })
							if err := saga.Undo(o, charged); err != nil {
								return 0, err
							}
						}
					}
					return 1, o.Sleep(time.Hour)
				}))
				run, err := client.Run(t.Context(), n.Client(), graceOrder, "unknown unknown")
				mustSucceed(t, err)
				time.Sleep(10 * time.Minute) // simulated; both undos have ended
				n.killCode()
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Hour)
				defer cancel()
				if _, err := run.Result(ctx); err != nil || strings.Join(b.read(), " ") != "begin refund begin refund" {
					t.Errorf("got %q; error: %v", b.read(), err)
				}
			})
		})
	}
}

func TestAwaitEndUnderOldRules(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		var b graceBank
		n := start(t, b.registry(oldRules, func(o *reprise.Orchestration, in string) (refunds int, err error) {
			runs, waits := graceCharge.Start(o, in), graceCharge.Start(o, in, reprise.OnNodes("no=node"))
			_, _ = reprise.All(o, runs, waits)
			oldruns.AwaitEnd(o, time.Hour, runs, waits)
			for _, f := range []reprise.Future[int]{runs, waits} {
				if _, err := f.Await(o); !errors.Is(err, reprise.ErrCanceled) {
					return 0, err
				} else if !errors.Is(err, reprise.ErrNotBegun) {
					refunds++
				}
			}
			return refunds, nil
		}))
		h, err := client.Run(t.Context(), n.Client(), graceOrder, "slow", client.WithID("o"), client.WithTimeout(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		in, err := h.Status(t.Context())
		if err != nil || len(in.Causes) != 1 || in.Causes[0].State != history.StepRunsOn || in.Causes[0].Name != "charge" ||
			!strings.Contains(in.Waiting[0], "loss of its worker") {
			t.Errorf("it waits for %v; %v", in.Causes, err)
		}
		crashed := time.Now()
		n.Crash() // a worker's function runs on, and that of the node is lost
		refunds, err := h.Result(t.Context())
		if refunds != 1 || err != nil || time.Since(crashed) > time.Minute || n.host == "w1" && len(b.read()) != 2 {
			t.Errorf("%d refunds after %v and %v; %v", refunds, time.Since(crashed), b.read(), err)
		}
		time.Sleep(5 * time.Second)
	})
}

func TestRewindKnowsThatAStepNeverBegan(t *testing.T) {
	underEachRules(t, func(t *testing.T, start starter, rules rules) {
		var b graceBank
		limited := reprise.Uses(reprise.NewLimiter("slow", reprise.AtMost(1, 10*time.Second)))
		n := start(t, b.registry(rules, func(o *reprise.Orchestration, in string) (_ int, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			_, _ = graceCharge.Call(o, in, limited)
			_, _ = reprise.Step(o, &saga, graceCharge.With(limited), graceRefund, in).Await(o)
			return 0, errors.New("sold out")
		}))
		h, err := client.Run(t.Context(), n.Client(), graceOrder, "ok declined")
		time.Sleep(3 * time.Second)
		if err := errors.Join(err, h.Cancel(t.Context())); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(t.Context()); err == nil {
			t.Fatal("it has completed")
		}
		if err := n.Client().RewindWith(t.Context(), h.ID(), client.RewindOptions{Undone: history.Undone("").AllowRepeats()}); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(t.Context()); strings.Join(b.read(), " ") != "begin begin" {
			t.Errorf("got %q; %v", b.read(), err)
		}
	})
}
