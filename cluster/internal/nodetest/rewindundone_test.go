//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// The order has failed below the level of notes, after "pay", "mail" and "refund". So the history does not
// tell what was undone, and the operator must restore the payment by hand.
func TestRewindOfAnOldSaga(t *testing.T) {
	do, refund := reprise.NewActivity[string, string]("do"), reprise.NewActivity[string, string]("refund")
	refunding := reprise.NewOrchestrator[reprise.None, string]("refunding")
	bubble(t, func(t *testing.T, w *testCluster) {
		// The service knows the keys of the steps so far.
		key := fmt.Sprintf("default/order/%s/", startOf("refunding", "order", nil).Execution)
		keys, effects := map[string]bool{key + "0": true, key + "1": true, key + "3": true}, " pay mail refund" // guarded by mu
		act := func(ctx context.Context, what string) (string, error) {
			key := reprise.Attempt(ctx).Key
			w.mu.Lock()
			defer w.mu.Unlock()
			if !keys[key] {
				keys[key], effects = true, effects+" "+what
			}
			return what, nil
		}
		var changed atomic.Bool // the code does not fit the history
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, do, act)
			reprise.Bind(r, refund, func(ctx context.Context, _ string) (string, error) { return act(ctx, "refund") })
			reprise.Bind(r, refunding, func(o *reprise.Orchestration, _ reprise.None) (_ string, err error) {
				if changed.Load() {
					return refund.Call(o, "other")
				}
				var saga reprise.Saga
				defer saga.Compensate(o, &err)
				if _, err := reprise.Step(o, &saga, do, refund, "pay").Await(o); err != nil {
					return "", err
				}
				if _, err := do.Call(o, "mail", reprise.Local()); err != nil {
					return "", err
				}
				return do.Call(o, "ship")
			})
		}
		w.restoreOld("level5-saga", "a", "b", "c")
		ref := api.InstanceRef{Hub: "default", ID: "order"}
		ends := func(want history.Status) {
			if got, err := w.nodes["a"].Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true}); err != nil || got.Status != want {
				t.Fatalf("%v, %v", got.Status, err)
			}
		}
		var guard *history.Guard
		rewind := func(choice history.Undone, want error) {
			if err := w.nodes["a"].Rewind(w.within(time.Minute), api.RewindRequest{Instance: ref, Undone: choice, Guard: guard}); !errors.Is(err, want) {
				t.Fatalf("rewind with %q: %v, want %v", choice, err, want)
			}
		}
		ends(history.Failed)
		changed.Store(true)
		fork := cluster.AnewRequest{Instance: ref, Event: 7, As: "try", Execution: "0f", Identity: requestNow("f")}
		rewind("", api.ErrNotRewindable)
		rewind(history.RedoUndone, api.ErrNotRewindable)
		if _, err := w.nodes["a"].Fork(w.within(time.Minute), fork); !errors.Is(err, api.ErrNotForkable) {
			t.Errorf("fork without fitting code: %v", err)
		}
		if p, err := w.nodes["a"].Preview(w.within(time.Minute), ref, history.Change{Action: history.Rewind, Undone: history.KeepUndone, Guard: decide(history.RunAgain, do.Name())}); err != nil || p.Refusal != "" {
			t.Errorf("keep without fitting code: %+v, %v", p, err)
		}
		changed.Store(false)
		if _, err := w.nodes["a"].Fork(w.within(time.Minute), fork); !errors.Is(err, api.ErrNotForkable) {
			t.Errorf("fork: %v", err)
		}
		rewind("", api.ErrNotRewindable)
		rewind("again", api.ErrInvalid)
		guard = decide(history.RunAgain, do.Name()).With(history.Decision{Choice: history.Ignore, Step: refund.Name()})
		rewind(history.RedoUndone, api.ErrNotRewindable)
		w.mu.Lock()
		effects += " pay" // by hand
		w.mu.Unlock()
		rewind(history.KeepUndone, nil)
		w.crash("b")
		ends(history.Completed)
		w.mu.Lock()
		defer w.mu.Unlock()
		if effects != " pay mail refund pay ship" {
			t.Errorf("the effects are%s", effects)
		}
	})
}

// Below the level of notes, the reply to a canceled call was dropped.
func TestRewindAfterADroppedReply(t *testing.T) {
	till := reprise.NewEntity[int]("till")
	pay := reprise.NewOperation[int, int](till, "pay")
	paying := reprise.NewOrchestrator[reprise.None, int]("paying")
	bubble(t, func(t *testing.T, w *testCluster) {
		var paid atomic.Int32
		paid.Store(1) // as in the backup
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, pay, func(_ *reprise.EntityContext, sum *int, n int) (int, error) {
				*sum += n
				paid.Store(int32(*sum))
				return *sum, nil
			})
			reprise.Bind(r, paying, func(o *reprise.Orchestration, _ reprise.None) (int, error) {
				pay.Start(o, till.Key("a"), 1).Cancel(o)
				return 0, errors.New("sorry")
			})
		}
		w.restoreOld("level5-dropped-reply", "a", "b", "c")
		rewind := func(choice history.Undone, want error, sum int32) {
			err := w.nodes["a"].Rewind(w.within(time.Minute), api.RewindRequest{Instance: api.InstanceRef{Hub: "default", ID: "order"}, Undone: choice})
			if time.Sleep(time.Second); !errors.Is(err, want) || paid.Load() != sum { // of simulated time, until the steps so far have ended
				t.Fatalf("rewind with %q: %v and the sum %d, want %v and %d", choice, err, paid.Load(), want, sum)
			}
		}
		rewind(history.KeepUndone, api.ErrNotRewindable, 1)
		rewind(history.Undone("").AllowRepeats(), nil, 2)
	})
}
