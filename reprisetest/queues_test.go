//go:build long

package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/reprisetest"
)

var (
	onePerKey = reprise.NewQueue("one-per-key", reprise.PerKey(1))
	refusing  = reprise.NewQueue("refusing", reprise.PerKey(1), reprise.RefuseWhenFull())

	// obedient does what its events say, until one says "end" or "fail".
	obedient    = reprise.NewOrchestrator[reprise.None, reprise.None]("obedient")
	instruction = reprise.NewEvent[string]("instruction")
	// failsOnce fails the first time.
	failsOnce = reprise.NewActivity[reprise.None, reprise.None]("failsOnce")
	// delegator runs a child in the queue with a name, and returns what has refused it.
	delegator = reprise.NewOrchestrator[string, string]("delegator")
)

// obey shows what it does in the custom status.
func obey(o *reprise.Orchestration, _ reprise.None) (none reprise.None, err error) {
	for err == nil {
		var next string
		if err = o.SetCustomStatus("working"); err == nil {
			next, err = instruction.Await(o)
		}
		switch next {
		case "end":
			return none, nil
		case "fail":
			_, err = failsOnce.Call(o, none)
		case "continue":
			return none, obedient.ContinueAsNew(o, none)
		case "rest":
			if err = o.SetCustomStatus("resting"); err == nil {
				o.WithoutPlace(func() { _, err = instruction.Await(o) })
			}
		}
	}
	return none, err
}

func delegate(o *reprise.Orchestration, queue string) (string, error) {
	option := reprise.ChildTags(map[string]string{history.QueueTag: queue})
	for _, q := range []reprise.Queue{onePerKey, refusing} {
		if q.Name() == queue {
			option = reprise.InQueue(q, "acme")
		}
	}
	_, err := obedient.Call(o, reprise.None{}, option, reprise.ChildID("child"))
	for _, refusal := range []error{reprise.ErrQueueFull, reprise.ErrNoQueue, reprise.ErrOwnPlace} {
		if errors.Is(err, refusal) {
			return refusal.Error(), nil
		}
	}
	return "ran", err
}

func obedientRegistry() *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, obedient, obey)
	reprise.Bind(r, delegator, delegate)
	var failed sync.Once
	reprise.Bind(r, failsOnce, func(context.Context, reprise.None) (_ reprise.None, err error) {
		failed.Do(func() { err = reprise.NewError("refused", "not this time") })
		return reprise.None{}, err
	})
	return r
}

// queueTest drives runs of [obedient].
type queueTest struct {
	*testing.T
	*site
	c *client.Client
}

func withQueues(t *testing.T, test func(q queueTest), declare ...func(*reprise.Registry)) {
	bothWays(t, func(t *testing.T, start starter) {
		r := obedientRegistry()
		for _, f := range declare {
			f(r)
		}
		s := start(t, r, reprisetest.Patience(time.Minute))
		test(queueTest{t, s, s.Client()})
	})
}

func (q queueTest) must(err error) {
	q.Helper()
	if err != nil {
		q.Fatal(err)
	}
}

func (q queueTest) try(id history.InstanceID, opts ...client.StartOption) error {
	_, err := client.Run(q.Context(), q.c, obedient, reprise.None{}, append(opts, client.WithID(id))...)
	return err
}

// start starts runs for the key acme.
func (q queueTest) start(queue reprise.Queue, ids ...history.InstanceID) {
	q.Helper()
	for _, id := range ids {
		q.must(q.try(id, client.InQueue(queue, "acme")))
	}
}

func (q queueTest) tell(id history.InstanceID, what string) {
	q.Helper()
	q.must(client.Raise(q.Context(), q.c, id, instruction, what))
}

// want checks the states of instances when all is quiet: "a=working b=queued c=Failed d=none".
func (q queueTest) want(states string) {
	q.Helper()
	time.Sleep(5 * time.Second) // simulated; what can happen has happened then
	for one := range strings.FieldsSeq(states) {
		id, want, _ := strings.Cut(one, "=")
		if got := q.state(history.InstanceID(id)); got != want {
			q.Fatalf("%s is %s; want %s", id, got, states)
		}
	}
}

func (q queueTest) state(id history.InstanceID) string {
	in, err := q.c.Status(q.Context(), id)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return "none"
	case err != nil:
		return err.Error()
	case slices.ContainsFunc(in.Causes, func(c history.Cause) bool { return c.Kind == history.WaitsForQueue }):
		return "queued"
	case in.Status == history.Running && in.CustomStatus != nil:
		return strings.Trim(string(in.CustomStatus), `"`)
	}
	return in.Status.String()
}

func (q queueTest) wantCounts(queue reprise.Queue, holding, waiting int64) {
	q.Helper()
	d, err := q.c.Queues().Get(q.Context(), history.QueueQuery{Queue: queue.Name()})
	if err != nil || d.Holding != holding || d.Waiting != waiting {
		q.Errorf("%d hold and %d wait, want %d and %d: %v", d.Holding, d.Waiting, holding, waiting, err)
	}
}

func TestQueuedInstanceExists(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b", "c")
		q.must(q.try("other", client.InQueue(onePerKey, "other")))
		q.must(q.try("b", client.InQueue(onePerKey, "acme"), client.StartOnce("b")))
		q.tell("b", "end")
		q.want("a=working b=queued c=queued other=working")
		q.wantCounts(onePerKey, 2, 2)
		if in, err := q.c.Status(q.Context(), "c"); err != nil || in.Status != history.Pending || in.Queue != onePerKey.Name() || in.QueueKey != "acme" {
			q.Errorf("%+v, %v", in, err)
		}
		q.Crash()
		q.want("a=working b=queued c=queued")
		q.tell("a", "end")
		q.want("a=Completed b=Completed c=working")
	})
}

func TestEachEndFreesThePlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b", "c", "d", "e", "f", "g")
		q.must(client.Cancel(q.Context(), q.c, "b"))
		q.must(q.c.Terminate(q.Context(), "c", nil))
		q.tell("a", "continue")
		q.want("a=working b=Canceled c=Terminated d=queued")
		q.tell("a", "fail")
		q.want("a=Failed d=working e=queued")
		q.must(client.Cancel(q.Context(), q.c, "d"))
		q.want("d=Canceled e=working f=queued")
		q.must(q.c.Terminate(q.Context(), "e", nil))
		q.want("f=working g=queued")
		q.must(q.try("f", client.InQueue(onePerKey, "acme"), client.ReplaceExisting(history.Running), client.WithTimeout(time.Minute)))
		q.want("f=queued g=working")
		time.Sleep(time.Minute) // the timeout
		q.want("f=Canceled g=working")
		q.wantCounts(onePerKey, 1, 0)
	})
}

// These continue a history in which the run gave its place up and got it back.
func TestRewindRestartAndForkWaitForAPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b", "c")
		q.tell("b", "end")
		q.tell("a", "rest")
		q.want("a=resting b=Completed c=working")
		in, err := q.c.Status(q.Context(), "a")
		q.must(err)
		_, err = q.c.ForkWith(q.Context(), "a", int(in.HistoryEvents), forkAs("fork"))
		q.must(err)
		q.tell("fork", "wake")
		q.tell("a", "wake")
		q.tell("a", "fail")
		q.want("a=queued c=working fork=queued")
		q.must(q.c.Terminate(q.Context(), "fork", nil))
		q.tell("c", "rest")
		q.want("a=Failed c=resting")
		q.tell("c", "wake")
		q.want("c=working")

		q.must(q.c.Rewind(q.Context(), "a", ""))
		q.want("a=queued")
		_, err = q.c.Restart(q.Context(), "b", client.AllowRepeats())
		q.must(err)
		q.want("a=queued b=queued c=working")
		q.tell("c", "end")
		q.want("a=working b=queued")
		q.tell("a", "end")
		q.want("a=Completed b=working")
		q.wantCounts(onePerKey, 1, 0)
	})
}

// The code of such a fork believes that it has no place, and asks for one.
func TestForkOfARunWithoutPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a")
		q.tell("a", "rest")
		q.want("a=resting")
		in, err := q.c.Status(q.Context(), "a")
		q.must(err)
		_, err = q.c.ForkWith(q.Context(), "a", int(in.HistoryEvents), forkAs("fork"))
		q.must(err)
		q.want("a=resting")
		q.tell("fork", "wake")
		q.want("fork=working")
		q.tell("a", "wake")
		q.want("a=queued fork=working")
		q.tell("fork", "end")
		q.want("a=working fork=Completed")
		q.wantCounts(onePerKey, 1, 0)
	})
}

func TestWithoutPlace(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b", "c")
		q.tell("a", "rest")
		q.want("a=resting b=working c=queued")
		q.killCode()
		q.tell("a", "wake")
		time.Sleep(time.Minute) // until the code has a new host
		q.want("a=queued b=working c=queued")
		q.tell("b", "rest")
		q.want("a=working b=resting c=queued")

		// A run cleans up only with a place.
		q.must(client.Cancel(q.Context(), q.c, "b"))
		q.want("a=working b=queued c=queued")
		q.tell("a", "end")
		q.want("b=Canceled c=working")

		q.tell("c", "rest")
		q.want("c=resting")
		q.must(q.c.Terminate(q.Context(), "c", nil))
		q.want("c=Terminated")
		q.wantCounts(onePerKey, 0, 0)
	})
}

func TestWhenAKeyIsFull(t *testing.T) {
	short := reprise.NewQueue("short", reprise.PerKey(1), reprise.MaxWaiting(1))
	newest := reprise.NewQueue("newest", reprise.PerKey(1), reprise.CancelOldest())
	withQueues(t, func(q queueTest) {
		q.start(refusing, "a")
		q.start(short, "b", "c")
		q.start(newest, "old")
		for _, full := range []client.StartOption{client.InQueue(refusing, "acme"), client.InQueue(short, "acme"), client.InQueueNamed("short", "acme")} {
			_, executed := client.Execute(q.Context(), q.c, obedient, reprise.None{}, full, client.WithID("refused"))
			for _, err := range []error{q.try("refused", full), executed} {
				if !errors.Is(err, reprise.ErrQueueFull) || !errors.Is(err, client.ErrRefused) {
					q.Errorf("a start in a full queue: %v", err)
				}
			}
		}
		q.must(q.try("a", client.InQueue(refusing, "acme"), client.StartOnce("a")))
		q.start(newest, "new")
		q.want("a=working b=working c=queued refused=none old=Canceled new=working")
	})
}

func TestParentLearnsOfARefusal(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(refusing, "a")
		for queue, want := range map[string]error{"refusing": reprise.ErrQueueFull, "unknown": reprise.ErrNoQueue, "one-per-key": reprise.ErrOwnPlace} {
			got, err := client.Execute(q.Context(), q.c, delegator, queue, client.InQueue(onePerKey, "acme"))
			if err != nil || got != want.Error() {
				q.Errorf("a child in %s: %q, %v", queue, got, err)
			}
			q.want("child=none")
		}
		q.start(onePerKey, "b")
		_, err := client.Run(q.Context(), q.c, delegator, "one-per-key", client.WithID("parent"))
		q.must(err)
		q.want("child=queued")
		q.tell("child", "end")
		q.tell("b", "end")
		q.want("child=Completed parent=Completed")
	})
}

func TestStartWithOnlyTheName(t *testing.T) {
	withQueues(t, func(q queueTest) {
		if q.host != "n1" {
			time.Sleep(time.Second) // a worker declares after it has connected; a node lets starts wait
		}
		tags := func(queue string) client.StartOption {
			return client.WithTags(map[string]string{history.QueueTag: queue, history.QueueKeyTag: "acme"})
		}
		q.must(q.try("a", client.InQueueNamed(onePerKey.Name(), "acme")))
		q.must(q.try("b", tags(onePerKey.Name())))
		for want, option := range map[error]client.StartOption{reprise.ErrNoQueue: tags("misspelt"), client.ErrInvalid: tags("")} {
			if err := q.try("c", option); !errors.Is(err, want) {
				q.Errorf("got %v, want %v", err, want)
			}
		}
		q.want("a=working b=queued c=none")
	}, func(r *reprise.Registry) { reprise.DeclareQueue(r, onePerKey) })
}

// A schedule must learn that its run was refused. Otherwise it would skip all later times.
func TestScheduleInQueue(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(refusing, "a")
		time.Sleep(150 * time.Second) // two times pass
		q.wantCounts(refusing, 1, 0)
		v, err := q.c.Schedules().Get(q.Context(), "minutely")
		if err != nil || v.Failed != 2 || !strings.Contains(v.Recent[0].Failure, "no free place") {
			q.Fatalf("%+v, %v", v, err)
		}
		q.want(string(v.Recent[0].Instance) + "=none")
		q.tell("a", "end")
		time.Sleep(time.Minute) // the next one
		d, err := q.c.Queues().Get(q.Context(), history.QueueQuery{Queue: refusing.Name(), Key: new("acme")})
		if err != nil || len(d.Holders) != 1 || !strings.HasPrefix(string(d.Holders[0].Instance), "minutely") {
			q.Errorf("%+v, %v", d, err)
		}
	}, func(r *reprise.Registry) {
		reprise.Schedule(r, "minutely", obedient, reprise.None{}, reprise.Every(time.Minute), reprise.ScheduleInQueue(r, refusing, "acme"))
	})
}

func TestQueueThroughFaults(t *testing.T) {
	napper := reprise.NewOrchestrator[int, [2]time.Time]("napper")
	doze := reprise.NewActivity[int, int]("doze")
	t.Setenv("REPRISETEST_SEED", cmp.Or(os.Getenv("REPRISETEST_SEED"), fmt.Sprint(dose.Seed(1))))
	reprisetest.Explore(t, func(t testing.TB) {
		r := reprise.NewRegistry()
		reprise.Bind(r, napper, func(o *reprise.Orchestration, _ int) ([2]time.Time, error) {
			began := o.Now()
			_, err := doze.Call(o, 0)
			err = errors.Join(err, o.Sleep(time.Second))
			return [2]time.Time{began, o.Now()}, err
		})
		reprise.Bind(r, doze, func(context.Context, int) (int, error) { return 0, nil })
		c := reprisetest.Start(t, r).Client()
		short := reprise.NewQueue("short", reprise.PerKey(1), reprise.MaxWaiting(5))
		var runs []client.Handle[[2]time.Time]
		for i := range 3 {
			h, err := client.Run(t.Context(), c, napper, i, client.InQueue(short, ""), client.WithID(history.InstanceID(fmt.Sprint("run-", i))))
			if err != nil {
				t.Fatal(err)
			}
			runs = append(runs, h)
		}
		var free time.Time
		for _, h := range runs {
			span, err := h.Result(t.Context())
			if err != nil || span[0].Before(free) {
				t.Fatalf("%s began at %v, and the run before ended at %v: %v", h.ID(), span[0], free, err)
			}
			free = span[1]
		}
	}, reprisetest.Runs(8))
}
