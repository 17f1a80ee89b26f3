//go:build long

package reprisetest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// acquirer honors idempotency keys, and refunds a charge only by its key.
type acquirer struct {
	t        *testing.T
	declines atomic.Bool // the activity keyedShip

	mu      sync.Mutex // guards the fields below
	charges map[string]int
	book    []string
}

var (
	keyedOrder    = reprise.NewOrchestrator[reprise.None, reprise.None]("order")
	keyedChild    = reprise.NewOrchestrator[int, reprise.None]("payment")
	keyedCharge   = reprise.NewActivity[int, reprise.None]("charge")
	keyedRefund   = reprise.NewActivity[int, reprise.None]("refund")
	keyedShip     = reprise.NewActivity[time.Duration, reprise.None]("ship")
	errKeyedStock = reprise.NewError("stepkeys.no-stock", "no stock")
)

func newAcquirer(t *testing.T, r *reprise.Registry, order func(*reprise.Orchestration) error) *acquirer {
	a := &acquirer{t: t, charges: map[string]int{}}
	a.declines.Store(true)
	reprise.Bind(r, keyedOrder, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) { return none, order(o) })
	reprise.Bind(r, keyedCharge, func(ctx context.Context, cents int) (none reprise.None, _ error) {
		attempt := reprise.Attempt(ctx)
		a.mu.Lock()
		defer a.mu.Unlock()
		if known, ok := a.charges[attempt.Key]; !ok {
			a.charges[attempt.Key], a.book = cents, append(a.book, fmt.Sprint("+", cents))
		} else if known != cents || attempt.StepKey != "" {
			t.Errorf("the charge of %d has the key of that of %d, or the step key %q", cents, known, attempt.StepKey)
		}
		if cents == 13 {
			return none, fmt.Errorf("the connection broke: %w", reprise.ErrOutcomeUnknown)
		}
		return none, nil
	})
	reprise.Bind(r, keyedRefund, func(ctx context.Context, _ int) (none reprise.None, _ error) {
		attempt := reprise.Attempt(ctx)
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.book = append(a.book, fmt.Sprint("-", a.charges[attempt.StepKey])); attempt.Key == attempt.StepKey || len(attempt.Tags) > 0 {
			t.Errorf("the refund has the key %q of its step, or the tags %v", attempt.Key, attempt.Tags)
		}
		return none, nil
	})
	reprise.Bind(r, keyedShip, func(_ context.Context, takes time.Duration) (none reprise.None, _ error) {
		if time.Sleep(takes); a.declines.Load() {
			return none, errKeyedStock
		}
		return none, nil
	})
	return a
}

func (a *acquirer) has(want string) {
	a.t.Helper()
	time.Sleep(time.Hour)
	a.mu.Lock()
	defer a.mu.Unlock()
	if got := strings.Join(a.book, " "); got != want {
		a.t.Fatalf("the book has %q, want %q", got, want)
	}
}

func (a *acquirer) ok(errs ...error) {
	a.t.Helper()
	for _, err := range errs {
		if err != nil {
			a.t.Fatal(err)
		}
	}
}

func keyedErr[T any](_ T, err error) error { return err }

// allKeys runs a test for both kinds of keys, and for steps and undos that are local or not.
func allKeys(t *testing.T, test func(t *testing.T, start starter, r *reprise.Registry, do, undo []reprise.ActivityOption)) {
	local := []reprise.ActivityOption{reprise.Local()}
	for rules, options := range map[string][]reprise.RegistryOption{"derived": nil, "places": {oldrules.Option()}} {
		for where, steps := range map[string][2][]reprise.ActivityOption{"remote": {}, "local step": {local, nil}, "local undo": {nil, local}} {
			t.Run(rules+"/"+where, func(t *testing.T) {
				bothWays(t, func(t *testing.T, start starter) { test(t, start, reprise.NewRegistry(options...), steps[0], steps[1]) })
			})
		}
	}
}

func TestUndoReadsTheKeyOfItsStep(t *testing.T) {
	allKeys(t, func(t *testing.T, start starter, r *reprise.Registry, do, undo []reprise.ActivityOption) {
		twice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Minute, c.Attempt < 2 })
		a := newAcquirer(t, r, func(o *reprise.Orchestration) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			for _, cents := range []int{5, 5, 7, 13} { // the answers for the last one are lost
				if _, err := reprise.Step(o, &saga, keyedCharge.With(append(slices.Clip(do), twice)...), keyedRefund.With(undo...), cents).Await(o); err != nil {
					return err
				}
			}
			return nil
		})
		n := start(t, r)
		a.ok(keyedErr(client.Run(t.Context(), n.Client(), keyedOrder, reprise.None{}, client.WithID("order"))))
		time.Sleep(30 * time.Second)
		n.killCode()
		a.has("+5 +5 +7 +13 -13 -7 -5 -5")
	})
}

func TestRedoneStepGetsANewKey(t *testing.T) {
	allKeys(t, func(t *testing.T, start starter, r *reprise.Registry, do, undo []reprise.ActivityOption) {
		a := newAcquirer(t, r, func(o *reprise.Orchestration) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			if _, err := reprise.Step(o, &saga, keyedCharge.With(do...), keyedRefund.With(undo...), 5).Await(o); err != nil {
				return err
			}
			return keyedErr(keyedShip.Call(o, time.Minute))
		})
		n := start(t, r)
		a.ok(keyedErr(client.Run(t.Context(), n.Client(), keyedOrder, reprise.None{}, client.WithID("order"))))
		a.has("+5 -5")
		for _, want := range []string{"+5 -5 +5 -5", "+5 -5 +5 -5 +5 -5"} {
			a.ok(n.Client().RewindWith(t.Context(), "order", client.RewindOptions{Undone: history.RedoUndone}))
			time.Sleep(30 * time.Second)
			n.killCode()
			a.has(want)
		}
	})
}

// The rewind takes the charge out of the history, and the code asks for it again: with the same input, or with another.
func TestUndoReadsTheKeyFromBeforeARewind(t *testing.T) {
	for _, second := range []int{5, 6} {
		t.Run(fmt.Sprint(second), func(t *testing.T) {
			allKeys(t, func(t *testing.T, start starter, r *reprise.Registry, do, undo []reprise.ActivityOption) {
				var cents atomic.Int64
				cents.Store(5)
				a := newAcquirer(t, r, func(o *reprise.Orchestration) (err error) {
					var saga reprise.Saga
					shipped := keyedErr(keyedShip.Call(o, 0))
					if _, err := reprise.Step(o, &saga, keyedCharge.With(do...), keyedRefund.With(undo...), int(cents.Load())).Await(o); err != nil || shipped != nil {
						return shipped
					}
					defer saga.Compensate(o, &err)
					if err := o.Sleep(time.Minute); err != nil {
						return err
					}
					return errKeyedStock
				})
				n := start(t, r)
				a.ok(keyedErr(client.Run(t.Context(), n.Client(), keyedOrder, reprise.None{}, client.WithID("order"))))
				a.has("+5")
				a.declines.Store(false)
				cents.Store(int64(second))
				guard := &history.Guard{From: "ship", Decisions: []history.Decision{{Choice: history.RunAgain, Step: "ship"}}}
				if second != 5 {
					guard.Decisions = append(guard.Decisions, history.Decision{Choice: history.KeepResult, Step: "charge"})
				}
				a.ok(n.Client().RewindWith(t.Context(), "order", client.RewindOptions{Guard: guard}))
				time.Sleep(30 * time.Second)
				n.killCode()
				a.has("+5 -5")
			})
		})
	}
}

// The fork begins while the second charge is open. It repeats that, and shares the first one.
func TestForkHasItsOwnKeys(t *testing.T) {
	allKeys(t, func(t *testing.T, start starter, r *reprise.Registry, do, undo []reprise.ActivityOption) {
		a := newAcquirer(t, r, func(o *reprise.Orchestration) (err error) {
			var saga reprise.Saga
			defer saga.Compensate(o, &err)
			for i, where := range [][]reprise.ActivityOption{do, nil, do} {
				if _, err := reprise.Step(o, &saga, keyedCharge.With(where...), keyedRefund.With(undo...), i+1).Await(o); err != nil {
					return err
				}
			}
			return errKeyedStock
		})
		c := start(t, r).Client()
		a.ok(keyedErr(client.Run(t.Context(), c, keyedOrder, reprise.None{}, client.WithID("order"))))
		want, position, at := "+1 +2 +3 -3 -2 -1", 0, 0
		a.has(want)
		for e, err := range c.History(t.Context(), "order", "") {
			a.ok(err)
			if position++; at == 0 && e.Body.Kind() == history.KindTaskScheduled && string(history.PayloadOf(e.Body)) == "2" {
				at = position
			}
		}
		for range 2 { // the second fork has the ID of the first
			a.ok(keyedErr(c.ForkWith(t.Context(), "order", at, client.ForkOptions{ID: "fork", Undone: history.KeepUndone.AllowRepeats()})))
			want += " +2 +3 -3 -2 -1"
			a.has(want)
			a.ok(keyedErr(c.Purge(t.Context(), "fork")))
		}
	})
}

func TestRetriedChildHasItsOwnKeys(t *testing.T) {
	for name, options := range map[string][]reprise.ChildOption{"generated ID": nil, "chosen ID": {reprise.ChildID("payment")}} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, start starter) {
				r := reprise.NewRegistry()
				thrice := reprise.RetryWith(func(c reprise.RetryContext) (time.Duration, bool) { return time.Minute, c.Attempt < 3 })
				a := newAcquirer(t, r, func(o *reprise.Orchestration) error {
					return keyedErr(keyedChild.Call(o, 5, append(slices.Clip(options), thrice)...))
				})
				reprise.Bind(r, keyedChild, func(o *reprise.Orchestration, cents int) (none reprise.None, err error) {
					var saga reprise.Saga
					defer saga.Compensate(o, &err)
					if _, err := reprise.Step(o, &saga, keyedCharge, keyedRefund, cents).Await(o); err != nil {
						return none, err
					}
					return keyedShip.Call(o, 0)
				})
				n := start(t, r)
				a.ok(keyedErr(client.Run(t.Context(), n.Client(), keyedOrder, reprise.None{}, client.WithID("order"))))
				time.Sleep(30 * time.Second)
				n.killCode()
				a.has("+5 -5 +5 -5 +5 -5")
			})
		})
	}
}

// The count goes on after a replay, and activities share it with local ones.
func TestEqualStepsKeepTheirCountAfterAReplay(t *testing.T) {
	bothWays(t, func(t *testing.T, start starter) {
		r := reprise.NewRegistry()
		a := newAcquirer(t, r, func(o *reprise.Orchestration) error {
			for i := range 100 {
				where := []reprise.ActivityOption{reprise.Local()}[:i%2]
				if _, err := keyedCharge.Call(o, 5, where...); err != nil {
					return err
				}
				if err := o.Sleep(time.Second); err != nil {
					return err
				}
			}
			return nil
		})
		n := start(t, r)
		a.ok(keyedErr(client.Run(t.Context(), n.Client(), keyedOrder, reprise.None{}, client.WithID("order"))))
		for range 2 {
			time.Sleep(25 * time.Second)
			n.killCode()
		}
		a.has(strings.TrimSpace(strings.Repeat("+5 ", 100)))
		for e, err := range n.Client().History(t.Context(), "order", "") {
			if a.ok(err); e.Body.Kind() == history.KindExecutionStarted && len(e.Extra) > 0 {
				t.Errorf("a client can read the seed of the keys: %x", e.Extra)
			}
		}
	})
}
