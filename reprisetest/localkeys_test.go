//go:build long

package reprisetest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// till is a service that honors idempotency keys. Its first payment hangs after its effect.
type till struct {
	hangs chan struct{} // closed at the first payment

	mu   sync.Mutex // guards the fields below
	keys []string
	paid []string
}

func (s *till) pay(ctx context.Context, key, payee string) error {
	s.mu.Lock()
	first := s.keys == nil
	if !slices.Contains(s.keys, key) {
		s.keys, s.paid = append(s.keys, key), append(s.paid, payee)
	}
	s.mu.Unlock()
	if first {
		close(s.hangs)
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestLocalKeyStandsForOneCall(t *testing.T) {
	var (
		flow    = reprise.NewOrchestrator[reprise.None, []string]("flow")
		pay     = reprise.NewActivity[string, string]("pay", reprise.Local())
		payByID = reprise.NewActivity[string, string]("pay.by-id", reprise.Local())
		draw    = reprise.NewActivity[reprise.None, string]("draw", reprise.Local())
		check   = reprise.NewActivity[string, string]("check")
	)
	one := func(payee string, err error) ([]string, error) { return []string{payee}, err }
	for name, code := range map[string]func(*reprise.Orchestration) ([]string, error){
		"first step":        func(o *reprise.Orchestration) ([]string, error) { return one(pay.Call(o, "a")) },
		"time in the input": func(o *reprise.Orchestration) ([]string, error) { return one(pay.Call(o, o.Now().UTC().String())) },
		"new ID as the key": func(o *reprise.Orchestration) ([]string, error) { return one(payByID.Call(o, o.NewID())) },
		"input from a local step": func(o *reprise.Orchestration) ([]string, error) {
			payee, err := draw.Call(o, reprise.None{})
			if err != nil {
				return nil, err
			}
			return one(pay.Call(o, payee))
		},
		"parallel checks": func(o *reprise.Orchestration) (paid []string, err error) {
			for _, payee := range []string{"a", "b"} {
				o.Go(func(o *reprise.Orchestration) {
					_, checked := check.Call(o, payee)
					got, failed := pay.Call(o, payee)
					paid, err = append(paid, got), errors.Join(err, checked, failed)
				})
			}
			slept := o.Sleep(time.Minute)
			return paid, errors.Join(err, slept)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r, s := reprise.NewRegistry(), &till{hangs: make(chan struct{})}
				var crashed atomic.Bool
				reprise.Bind(r, flow, func(o *reprise.Orchestration, _ reprise.None) ([]string, error) { return code(o) })
				reprise.Bind(r, pay, func(ctx context.Context, payee string) (string, error) {
					return payee, s.pay(ctx, reprise.Attempt(ctx).Key, payee)
				})
				reprise.Bind(r, payByID, func(ctx context.Context, id string) (string, error) { return id, s.pay(ctx, id, id) })
				reprise.Bind(r, draw, func(context.Context, reprise.None) (string, error) { return fmt.Sprint(crashed.Load()), nil })
				reprise.Bind(r, check, func(_ context.Context, payee string) (string, error) {
					if (payee == "a") == crashed.Load() {
						time.Sleep(time.Second) // the order changes with the crash
					}
					return payee, nil
				})
				n := start(t, r)
				var crash sync.WaitGroup
				crash.Go(func() { <-s.hangs; crashed.Store(true); n.Crash() })
				saw, err := client.Execute(t.Context(), n.Client(), flow, reprise.None{}, client.StartOnce("x"))
				crash.Wait()
				if err != nil || !slices.Equal(saw, s.paid) {
					t.Errorf("the code has paid %q (%v), the service %q", saw, err, s.paid)
				}
			})
		})
	}
}

func TestSagaKnowsOfALostLocalAttempt(t *testing.T) {
	flow := reprise.NewOrchestrator[reprise.None, reprise.None]("flow")
	charge := reprise.NewActivity[reprise.None, reprise.None]("charge", reprise.Local())
	refund := reprise.NewActivity[reprise.None, reprise.None]("refund")
	for _, lost := range []bool{false, true} {
		bothWays(t, func(t *testing.T, start starter) {
			r, s := reprise.NewRegistry(), &till{hangs: make(chan struct{})}
			var tried, refunded atomic.Bool
			reprise.Bind(r, flow, func(o *reprise.Orchestration, in reprise.None) (_ reprise.None, err error) {
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				return reprise.Step(o, &saga, charge, refund, in).Await(o)
			})
			reprise.Bind(r, charge, func(ctx context.Context, in reprise.None) (reprise.None, error) {
				if lost && !tried.Swap(true) {
					return in, s.pay(ctx, "", "")
				}
				return in, reprise.NewError("refused", "the bank is down")
			})
			reprise.Bind(r, refund, func(_ context.Context, in reprise.None) (reprise.None, error) { refunded.Store(true); return in, nil })
			n := start(t, r)
			var crash sync.WaitGroup
			if lost {
				crash.Go(func() { <-s.hangs; n.killCode() })
			}
			_, err := client.Execute(t.Context(), n.Client(), flow, reprise.None{})
			crash.Wait()
			if err == nil || refunded.Load() != lost {
				t.Errorf("charged: %t, refunded: %t, error: %v", lost, refunded.Load(), err)
			}
		})
	}
}

// The commit before a local activity must not let other coroutines, updates or queries see half of a step.
func TestCodeDoesNotNoticeTheCommitBeforeALocalActivity(t *testing.T) {
	var (
		flow  = reprise.NewOrchestrator[int, []int]("flow")
		keyed = reprise.NewActivity[int, int]("keyed", reprise.Local())
		plain = reprise.NewActivity[int, int]("plain", reprise.Local())
		item  = reprise.NewEvent[int]("item")
		add   = reprise.NewUpdate[int, int]("add")
		busy  = reprise.NewQuery[reprise.None, bool]("busy")
	)
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		var calls atomic.Int32
		reprise.Bind(r, keyed, func(ctx context.Context, n int) (int, error) {
			calls.Add(1)
			return n * reprise.Attempt(ctx).Number, nil
		})
		reprise.Bind(r, plain, func(ctx context.Context, n int) (int, error) { return n * reprise.AttemptWithoutKey(ctx).Number, nil })
		reprise.Bind(r, flow, func(o *reprise.Orchestration, items int) (got []int, _ error) {
			inStep := false
			step := func(n int) (int, error) {
				if inStep {
					panic("two steps overlap")
				}
				inStep = true
				defer func() { inStep = false }()
				n, err := plain.Call(o, n)
				if err != nil {
					return 0, err
				}
				return keyed.Call(o, n)
			}
			busy.Handle(o, func(reprise.None) (bool, error) { return inStep, nil })
			add.Handle(o, step)
			for range items {
				n, err := item.Await(o)
				if err == nil {
					n, err = step(n)
				}
				if got = append(got, n); err != nil {
					return got, err
				}
			}
			return got, o.Sleep(time.Second)
		})
		c, ctx := start(t, r).Client(), t.Context()
		h, err := client.Run(ctx, c, flow, 5, client.WithID("x"))
		err = errors.Join(err, c.Suspend(ctx, "x", "all messages are to arrive together"))
		var callers sync.WaitGroup
		for i := range 5 {
			err = errors.Join(err, client.Raise(ctx, c, "x", item, i))
			callers.Go(func() {
				if n, err := client.Update(ctx, c, "x", add, i); n != i || err != nil {
					t.Errorf("update %d: %d, %v", i, n, err)
				}
				if half, err := client.Query(ctx, c, "x", busy, reprise.None{}); half || err != nil {
					t.Errorf("a query saw half a step: %t, %v", half, err)
				}
			})
		}
		if err = errors.Join(err, c.Resume(ctx, "x", "")); err != nil {
			t.Fatal(err)
		}
		callers.Wait()
		if got, err := h.Result(ctx); err != nil || !slices.Equal(got, []int{0, 1, 2, 3, 4}) {
			t.Errorf("got %v, %v", got, err)
		}
		pauses := 0
		for e, err := range h.History(ctx) {
			if err != nil {
				t.Fatal(err)
			}
			if _, ok := history.BeginsLocal(e.Body); ok {
				pauses++
			}
		}
		if pauses != 10 || calls.Load() != 10 {
			t.Errorf("%d commits and %d calls for 10 steps with a key", pauses, calls.Load())
		}
	})
}

func TestRecordedLocalInputsAreSpreadOverEpisodes(t *testing.T) {
	flow, check := reprise.NewOrchestrator[int, int]("flow"), reprise.NewActivity[string, int]("check", reprise.Local())
	r := reprise.NewRegistry()
	reprise.Bind(r, check, func(context.Context, string) (int, error) { return 0, nil })
	reprise.Bind(r, flow, func(o *reprise.Orchestration, steps int) (n int, err error) {
		for ; n < steps && err == nil; n++ {
			_, err = check.Call(o, fmt.Sprintf("%2000d", n))
		}
		return n, err
	})
	bothWays(t, func(t *testing.T, start starter) {
		c, episodes := start(t, r).Client(), 0
		if _, err := client.Execute(t.Context(), c, flow, 1200, client.WithID("x")); err != nil {
			t.Fatal(err)
		}
		for e, err := range c.History(t.Context(), "x", "") {
			if err != nil {
				t.Fatal(err)
			}
			if e.Body.Kind() == history.KindOrchestratorStarted {
				episodes++
			}
		}
		if episodes != 3 {
			t.Errorf("2.4 MB of inputs are in %d episodes, want 3", episodes)
		}
	})
}

func TestSuspensionKeepsTheOutcomeOfALocalStep(t *testing.T) {
	decline := reprise.NewActivity[string, int]("decline", reprise.Local())
	bothWays(t, func(t *testing.T, start starter) {
		var b graceBank
		r := b.registry(newRules, func(o *reprise.Orchestration, in string) (_ int, err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			for range 10 {
				_, err = reprise.Step(o, &saga, decline, graceRefund, in).Await(o)
			}
			return 0, err
		})
		reprise.Bind(r, decline, func(context.Context, string) (int, error) {
			b.note("begin")
			time.Sleep(100 * time.Millisecond) // the suspension comes meanwhile
			return 0, reprise.NewError("refused", "declined")
		})
		h, err := client.Run(t.Context(), start(t, r).Client(), graceOrder, "")
		if err != nil {
			t.Fatal(err)
		}
		eventually(t, "the charge runs", func() bool { return len(b.read()) > 0 })
		if err := errors.Join(h.Suspend(t.Context(), ""), h.Resume(t.Context(), "")); err != nil {
			t.Fatal(err)
		}
		if _, err := h.Result(t.Context()); len(b.read()) != 10 {
			t.Errorf("got %q; %v", b.read(), err)
		}
	})
}
