//go:build long

package reprisetest_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

func (q queueTest) change(c history.QueueChange) {
	q.Helper()
	_, err := q.c.Queues().Change(q.Context(), c)
	q.must(err)
}

func TestMaxWaitingOfAnOperator(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b")
		q.want("a=working b=queued")
		q.change(history.QueueChange{Queue: onePerKey.Name(), MaxWaiting: new(1)})
		h, err := client.Run(q.Context(), q.c, obedient, reprise.None{}, client.InQueue(onePerKey, "acme"), client.WithID("c"), client.WithStartAt(time.Now().Add(time.Second)))
		q.must(err)
		_, failed := h.Result(q.Context())
		for _, err := range []error{failed, q.try("c", client.InQueue(onePerKey, "acme"), client.ReplaceExisting(history.Failed))} {
			if !errors.Is(err, reprise.ErrQueueFull) {
				q.Errorf("a start beyond the limit: %v", err)
			}
		}
		q.want("c=Failed")
		q.wantCounts(onePerKey, 1, 1)
		q.must(q.c.Rewind(q.Context(), "c", ""))
		q.tell("a", "end")
		q.tell("b", "end")
		q.want("c=working")
	})
}

// crossing calls a child in the queue with a name, when it is told how.
var crossing = reprise.NewOrchestrator[string, reprise.None]("crossing")

func bindCrossing(r *reprise.Registry) {
	reprise.Bind(r, crossing, func(o *reprise.Orchestration, queue string) (none reprise.None, err error) {
		how, err := instruction.Await(o)
		if err != nil {
			return none, err
		}
		var child reprise.Future[reprise.None]
		start := func() {
			child = obedient.Start(o, none, reprise.InQueue(reprise.NewQueue(queue, reprise.PerKey(1)), "acme"), reprise.ChildID(o.InstanceID()+"-child"))
		}
		if how == "without place" {
			o.WithoutPlace(start)
		} else {
			start()
		}
		return child.Await(o)
	})
}

// An operator could set a limit for all keys, and the parent could take its place back.
func TestChildIsRefusedInTheQueueOfItsParent(t *testing.T) {
	withQueues(t, func(q queueTest) {
		for key, how := range map[string]string{"other": "at once", "acme": "without place"} {
			h, err := client.Run(q.Context(), q.c, crossing, onePerKey.Name(), client.InQueue(onePerKey, key))
			q.must(err)
			q.tell(h.ID(), how)
			if _, err := h.Result(q.Context()); !errors.Is(err, reprise.ErrOwnPlace) {
				q.Errorf("key %s, %s: %v", key, how, err)
			}
			q.must(q.c.Rewind(q.Context(), h.ID(), ""))
			if _, err := h.Result(q.Context()); !errors.Is(err, reprise.ErrOwnPlace) {
				q.Errorf("key %s, %s, after a rewind: %v", key, how, err)
			}
		}
	}, bindCrossing)
}

func TestDeadlockOfTwoQueuesIsNamed(t *testing.T) {
	withQueues(t, func(q queueTest) {
		for own, other := range map[string]string{"x": "y", "y": "x"} {
			_, err := client.Run(q.Context(), q.c, crossing, other, client.InQueue(reprise.NewQueue(own, reprise.PerKey(1)), "acme"), client.WithID(history.InstanceID(own)))
			q.must(err)
		}
		q.want("x=Running y=Running")
		q.tell("x", "at once")
		q.tell("y", "at once")
		q.want("x-child=queued y-child=queued")
		for _, id := range []history.InstanceID{"x", "y-child"} {
			a, err := q.c.Why(q.Context(), id)
			if err != nil || !a.Cycle || !strings.Contains(a.String(), "deadlock") || !slices.Contains(a.Advice[0].Command, "--per-key") {
				q.Errorf("why %s: %+v, %v", id, a, err)
			}
		}
		q.change(history.QueueChange{Queue: "y", PerKey: new(2)})
		q.want("x-child=working")
	}, bindCrossing)
}

// The run that is replaced does not count.
func TestReplaceARunInAFullKey(t *testing.T) {
	newest := reprise.NewQueue("newest", reprise.PerKey(2), reprise.CancelOldest())
	withQueues(t, func(q queueTest) {
		q.start(refusing, "a")
		q.start(newest, "x", "y")
		q.want("a=working x=working y=working")
		q.must(q.try("a", client.InQueue(refusing, "acme"), client.ReplaceExisting(history.Running)))
		q.must(q.try("y", client.InQueueNamed("newest", "acme"), client.ReplaceExisting(history.Running)))
		q.want("a=working x=working y=working")
		q.wantCounts(refusing, 1, 0)
		q.wantCounts(newest, 2, 0)
	})
}

// Neither a scheduled start nor the child of a fork brings its limits back. They count only after a deletion.
func TestOldLimitsOfAQueue(t *testing.T) {
	wide := reprise.NewQueue(onePerKey.Name(), reprise.PerKey(100))
	withQueues(t, func(q queueTest) {
		q.must(q.try("later", client.InQueue(wide, "acme"), client.WithStartAt(time.Now().Add(time.Minute))))
		q.start(onePerKey, "a", "b")
		time.Sleep(time.Minute + time.Second) // until the start time is over, and the queue has the ticket
		q.wantCounts(onePerKey, 1, 2)

		_, err := client.Run(q.Context(), q.c, crossing, "x", client.WithID("parent"))
		q.must(err)
		q.tell("parent", "at once")
		q.want("parent-child=working")
		q.change(history.QueueChange{Queue: "x", Declared: &history.QueueLimits{PerKey: 7}})
		in, err := q.c.Status(q.Context(), "parent")
		q.must(err)
		_, err = q.c.ForkWith(q.Context(), "parent", int(in.HistoryEvents), forkAs("fork"))
		q.must(err)
		q.want("fork=Running")
		if d, err := q.c.Queues().Get(q.Context(), history.QueueQuery{Queue: "x"}); err != nil || d.Limits.PerKey != 7 || d.Holding != 2 {
			q.Errorf("after the fork: %+v, %v", d, err)
		}

		q.start(refusing, "away")
		q.tell("away", "rest")
		q.want("away=resting")
		q.change(history.QueueChange{Queue: refusing.Name(), Delete: true})
		q.tell("away", "wake")
		q.want("away=working")
	}, bindCrossing)
}

// Only a run whose refusal nobody else hears of stays, as a failed instance.
func TestRefusalOfADetachedRun(t *testing.T) {
	var (
		starter = reprise.NewEntity[string]("starter")
		begin   = reprise.NewOperation[reprise.None, reprise.None](starter, "begin")
		ended   = reprise.NewOperation[reprise.Outcome, reprise.None](starter, "ended")
	)
	withQueues(t, func(q queueTest) {
		q.start(refusing, "a")
		q.must(client.Signal(q.Context(), q.c, starter.Key("x"), begin, reprise.None{}))
		q.want("told=none untold=Failed")
		if heard, _, err := client.ReadEntity(q.Context(), q.c, starter.Key("x")); err != nil || heard != "told Failed queue-full" {
			q.Errorf("the entity has heard %q, %v", heard, err)
		}
	}, func(r *reprise.Registry) {
		reprise.Bind(r, begin, func(e *reprise.EntityContext, _ *string, none reprise.None) (reprise.None, error) {
			_, told := obedient.StartDetached(e, none, reprise.InQueue(refusing, "acme"), reprise.ChildID("told"), reprise.TellEndTo(ended))
			_, untold := obedient.StartDetached(e, none, reprise.InQueue(refusing, "acme"), reprise.ChildID("untold"))
			return none, errors.Join(told, untold)
		})
		reprise.Bind(r, ended, func(_ *reprise.EntityContext, heard *string, o reprise.Outcome) (reprise.None, error) {
			*heard += fmt.Sprintf("%s %s %s", o.Instance, o.Status, o.Failure.Type)
			return reprise.None{}, nil
		})
	})
}

// The queue has one place, so a second ask would be refused.
func TestStartsWithOneIDAskOnce(t *testing.T) {
	withQueues(t, func(q queueTest) {
		all := func(id history.InstanceID, opts ...client.StartOption) (errs [8]error) {
			var starts sync.WaitGroup
			for i := range errs {
				starts.Go(func() { errs[i] = q.try(id, append(slices.Clip(opts), client.InQueue(refusing, "acme"))...) })
			}
			starts.Wait()
			return errs
		}
		count := func(errs [8]error, want error) int {
			return len(slices.DeleteFunc(errs[:], func(err error) bool { return !errors.Is(err, want) }))
		}
		if errs := all("a"); count(errs, nil) != 1 || count(errs, client.ErrExists) != 7 {
			q.Errorf("starts with one ID: %v", errs)
		}
		if errs := all("b", client.StartOnce("b")); count(errs, reprise.ErrQueueFull) != 8 {
			q.Errorf("starts in a full queue: %v", errs)
		}
		q.tell("a", "end")
		q.want("a=Completed b=none")
		if errs := all("b", client.StartOnce("b")); count(errs, nil) != 8 {
			q.Errorf("starts that use the existing instance: %v", errs)
		}
		q.want("b=working")
		q.wantCounts(refusing, 1, 0)
	})
}

// A suspended run keeps its number, and gets its place.
func TestSuspendedRunInAQueue(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b")
		q.want("b=queued")
		q.start(onePerKey, "c")
		q.must(q.c.Suspend(q.Context(), "b", ""))
		q.must(q.c.Suspend(q.Context(), "c", ""))
		q.must(q.c.Resume(q.Context(), "c", ""))
		q.want("a=working b=queued c=queued")
		q.tell("b", "end")
		q.tell("a", "end")
		q.want("b=Suspended c=queued")
		q.wantCounts(onePerKey, 1, 1)
		q.must(q.c.Resume(q.Context(), "b", ""))
		q.want("b=Completed c=working")
	})
}

func TestListRunsThatWaitForAPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		wantListed := func(waitsFor string, want ...history.InstanceID) {
			q.Helper()
			time.Sleep(2 * time.Minute) // simulated; the lists know the waits then
			var got []history.InstanceID
			for in, err := range q.c.List(q.Context(), client.Filter{WaitsFor: waitsFor}) {
				q.must(err)
				got = append(got, in.ID)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				q.Errorf("%v wait for %s, want %v", got, waitsFor, want)
			}
		}
		q.start(onePerKey, "a", "b", "c")
		wantListed("queue:one-per-key", "b", "c")
		wantListed("queue:refusing")
		q.tell("a", "rest")
		q.want("a=resting b=working")
		wantListed("queue:one-per-key", "c")
		q.tell("a", "wake")
		wantListed("queue:one-per-key", "a", "c")
	})
}
