//go:build long

package reprisetest_test

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/oldrules"
)

// When the run fails, it waits for an entity, for a child, and for a child that it has asked to end. Only under old
// rules can it end before that child.
func TestNothingOfARewoundRunGoesOnWithoutPlace(t *testing.T) {
	var (
		busy   = reprise.NewOrchestrator[reprise.None, reprise.None]("busy")
		helper = reprise.NewOrchestrator[string, reprise.None]("helper")
		desk   = reprise.NewEntity[int]("desk")
		serve  = reprise.NewOperation[string, reprise.None](desk, "serve")

		repaired atomic.Bool
		mu       sync.Mutex
		served   []string
	)
	withQueues(t, func(q queueTest) {
		wantServed := func(want ...string) {
			q.Helper()
			mu.Lock()
			defer mu.Unlock()
			if slices.Sort(served); !slices.Equal(served, want) {
				q.Fatalf("served %q, want %q", served, want)
			}
			served = nil
		}
		repaired.Store(false)
		_, err := client.Run(q.Context(), q.c, busy, reprise.None{}, client.InQueue(onePerKey, "acme"), client.WithID("a"))
		q.must(err)
		q.want("a=Failed child=Failed")
		q.start(onePerKey, "b")
		q.want("b=working")

		repaired.Store(true)
		q.must(q.c.RewindWith(q.Context(), "a", decide(history.RunAgain, helper.Name())))
		q.want("a=queued child=Failed asked=Failed")
		q.Crash()
		time.Sleep(time.Minute) // until the code has a host again
		wantServed()
		q.tell("b", "end")
		q.want("a=Completed child=Completed asked=Canceled")
		wantServed("child", "clean-up", "parent")
	}, oldrules.Option(), func(r *reprise.Registry) {
		reprise.Bind(r, serve, func(_ *reprise.EntityContext, _ *int, who string) (none reprise.None, err error) {
			if !repaired.Load() {
				return none, errors.New("closed")
			}
			mu.Lock()
			defer mu.Unlock()
			served = append(served, who)
			return none, nil
		})
		reprise.Bind(r, helper, func(o *reprise.Orchestration, who string) (none reprise.None, err error) {
			if who == "child" {
				return serve.Call(o, desk.Key("x"), who)
			}
			canceled := o.Sleep(time.Hour)
			err = o.Shielded(func(o *reprise.Orchestration) error {
				slept := o.Sleep(2 * time.Second) // its parent fails meanwhile
				_, err := serve.Call(o, desk.Key("x"), who)
				return errors.Join(slept, err)
			})
			if err != nil {
				return none, err
			}
			return none, canceled
		})
		reprise.Bind(r, busy, func(o *reprise.Orchestration, none reprise.None) (reprise.None, error) {
			asked := helper.Start(o, "clean-up", reprise.ChildID("asked"))
			if err := o.Sleep(time.Second); err != nil {
				return none, err
			}
			asked.Cancel(o)
			child := helper.Start(o, "child", reprise.ChildID("child"))
			_, err := serve.Call(o, desk.Key("x"), "parent")
			if _, failed := child.Await(o); err != nil || failed != nil {
				return none, errors.Join(err, failed)
			}
			return none, nil
		})
	})
}

// The run goes back to where it had no place, so it needs none before WithoutPlace returns.
func TestRewindIntoWithoutPlace(t *testing.T) {
	away := reprise.NewOrchestrator[reprise.None, reprise.None]("away")
	withQueues(t, func(q queueTest) {
		_, err := client.Run(q.Context(), q.c, away, reprise.None{}, client.InQueue(onePerKey, "acme"), client.WithID("a"))
		q.must(err)
		q.want("a=Failed")
		q.start(onePerKey, "b", "c")
		q.must(q.c.Rewind(q.Context(), "a", ""))
		q.want("a=repaired b=working c=queued")
		q.wantCounts(onePerKey, 1, 1)
		q.tell("a", "wake")
		q.want("a=queued")
		q.tell("b", "end")
		q.want("a=Completed c=working")
		q.wantCounts(onePerKey, 1, 0)
	}, func(r *reprise.Registry) {
		reprise.Bind(r, away, func(o *reprise.Orchestration, none reprise.None) (_ reprise.None, err error) {
			o.WithoutPlace(func() {
				if _, err = failsOnce.Call(o, none); err == nil {
					err = o.SetCustomStatus("repaired")
				}
				if err == nil {
					_, err = instruction.Await(o)
				}
			})
			return none, err
		})
	})
}
