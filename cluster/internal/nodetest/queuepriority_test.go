//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

var (
	desks = reprise.NewQueue("desks", reprise.PerKey(1), reprise.FreeWhileWaiting())
	// clerk works for a second. If its input says so, it then waits for a signature, and works again.
	clerk     = reprise.NewOrchestrator[bool, []stay]("clerk")
	signature = reprise.NewEvent[reprise.None]("signature")
	// chief runs a clerk as its child, with a priority.
	chief = reprise.NewOrchestrator[int32, []stay]("chief")
)

func bindClerks(r *reprise.Registry, _ string) {
	reprise.DeclareQueue(r, desks)
	reprise.Bind(r, clerk, func(o *reprise.Orchestration, asks bool) ([]stay, error) {
		first := o.Now()
		err := o.Sleep(time.Second)
		stays := []stay{{first, o.Now()}}
		if err != nil || !asks {
			return stays, err
		}
		_, err = signature.Await(o)
		second := o.Now()
		err = errors.Join(err, o.Sleep(time.Second))
		return append(stays, stay{second, o.Now()}), err
	})
	reprise.Bind(r, chief, func(o *reprise.Orchestration, priority int32) ([]stay, error) {
		return clerk.Call(o, false, reprise.InQueue(desks, ""), reprise.Priority(priority), reprise.ChildID(o.InstanceID()+"-clerk"))
	})
}

func clerkStart(id string, asks bool, priority int) api.StartRequest {
	req := startOf(clerk.Name(), id, asks)
	req.Queue = &history.QueueEntry{Queue: desks.Name(), Limits: new(desks.Limits()), Priority: priority}
	return req
}

// staysOf waits for the end of a run, and returns its output.
func (w *testCluster) staysOf(n *testNode, id string) (stays []stay) {
	w.t.Helper()
	in, err := n.Wait(w.within(5*time.Minute), api.WaitRequest{Instance: clerkStart(id, false, 0).Instance, Ended: true, Payloads: true})
	if err != nil || in.Status != history.Completed || reprise.JSON.Decode(in.Output, &stays) != nil {
		w.t.Fatalf("%s is %v: %v, %v", id, in.Status, in.Failure, err)
	}
	return stays
}

// reboot kills a node, and starts it again when the others have taken over.
func (w *testCluster) reboot(name string) {
	w.crash(name)
	time.Sleep(2 * testDeathDelay)
	w.start(name, 0)
	w.ready()
}

func TestPrioritiesThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindClerks
		w.three()
		w.changeQueue("a", history.QueueChange{Queue: desks.Name(), Declared: new(desks.Limits()), Paused: new(true)})
		w.mustStart(clerkStart("low", false, -1))
		w.mustStart(clerkStart("plain", false, 0))
		tagged := startOf(clerk.Name(), "tagged", false)
		tagged.Tags = map[string]string{history.QueueTag: desks.Name(), history.QueuePriorityTag: "5"}
		w.mustStart(tagged)
		w.mustStart(startOf(chief.Name(), "chief", 7))
		for i := range 4 {
			w.mustStart(clerkStart(fmt.Sprint("urgent", i), false, 100))
		}
		w.until("the child is number 5", func() bool {
			in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: clerkStart("chief-clerk", false, 0).Instance})
			d, _ := w.nodes["a"].Queue(w.within(time.Minute), history.DefaultTaskHub, history.QueueQuery{Queue: desks.Name(), Key: new("")})
			return err == nil && in.Queue.Priority == 7 && len(d.Waiters) == 8 && d.Waiters[4].Instance == "chief-clerk"
		})
		w.changeQueue("a", history.QueueChange{Queue: desks.Name(), Paused: new(false)})
		for _, victim := range []string{"a", "b", "c"} {
			time.Sleep(time.Second) // so that the crashes meet different runs
			w.reboot(victim)
		}
		var before stay
		for _, id := range strings.Fields("urgent0 urgent1 urgent2 urgent3 chief tagged plain low") {
			now := w.staysOf(w.nodes["a"], id)[0]
			if now.From.Before(before.To) {
				t.Errorf("%s has begun at %v, before the end of the run ahead at %v", id, now.From, before.To)
			}
			before = now
		}
	})
}

func TestFreedPlacesThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindClerks
		w.three()
		const runs = 12
		id := func(i int) string { return fmt.Sprint("clerk", i) }
		for i := range runs {
			w.mustStart(clerkStart(id(i), true, 0))
		}
		w.reboot("a")
		for i := range runs {
			w.until(id(i)+" waits without a place", func() bool {
				return slices.Contains(w.status(w.nodes["a"], clerkStart(id(i), true, 0).Instance).Waiting, `event "signature", without a place in its queue`)
			})
		}
		for i := range runs {
			if err := w.nodes["a"].Raise(w.within(time.Minute), api.RaiseRequest{Instance: clerkStart(id(i), true, 0).Instance, Name: signature.Name()}); err != nil {
				t.Fatal(err)
			}
			if i%6 == 4 { // while these ask for their places
				w.reboot([]string{"b", "c"}[i/6])
			}
		}
		var stays []stay
		for i := range runs {
			stays = append(stays, w.staysOf(w.nodes["a"], id(i))...)
		}
		if most := mostAtOnce(stays); most != 1 || len(stays) != 2*runs {
			t.Errorf("%d of %d stays were at the same time", most, len(stays))
		}
	})
}

func TestBadPriorityIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindClerks
		w.three()
		n := w.nodes["a"]
		for _, tag := range []string{"high", "101", "1.5", ""} {
			start := startOf(clerk.Name(), "a", false)
			start.Tags = map[string]string{history.QueueTag: desks.Name(), history.QueuePriorityTag: tag}
			if _, err := n.StartInstance(w.within(time.Minute), start); !errors.Is(err, api.ErrInvalid) || !strings.Contains(err.Error(), "from -100 to 100") {
				t.Errorf("priority %q: %v", tag, err)
			}
		}
		ref := w.launch(n, startOf(chief.Name(), "chief", -101))
		in, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true, Payloads: true})
		if err != nil || in.Failure == nil || !strings.Contains(in.Failure.Message, "from -100 to 100") {
			t.Errorf("the parent has ended with %v, %v", in.Failure, err)
		}
	})
}

// Nodes of release 0.6 get neither a priority nor FreeWhileWaiting.
func TestPrioritiesNeedTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindClerks
		first, _ := threeAtLevel(w, history.PriorityLevel-1)
		n, ctx, ranked := w.nodes[first], w.within(time.Minute), startOf(clerk.Name(), "ranked", false)
		ranked.Tags = map[string]string{history.QueueTag: desks.Name(), history.QueuePriorityTag: "1"}
		_, withPriority := n.StartInstance(ctx, ranked)
		_, withLimits := n.StartInstance(ctx, clerkStart("frees", false, 0))
		_, declared := n.ChangeQueue(ctx, history.DefaultTaskHub, history.QueueChange{Queue: "other", Declared: new(desks.Limits())}, api.RequestIdentity{})
		spec := &schedule.Spec{Name: "n", Cron: "0 9 * * *", Target: schedule.Target{Orchestration: clerk.Name()}, Tags: ranked.Tags}
		_, scheduled := w.schedule(n, schedule.Command{Action: schedule.Replace, Spec: spec}, "n")
		for i, err := range []error{withPriority, withLimits, declared, scheduled} {
			if !errors.Is(err, cluster.ErrNeedsUpgrade) {
				t.Errorf("request %d: %v", i, err)
			}
		}
		ref := w.launch(n, startOf(chief.Name(), "chief", 1))
		w.until("the parent waits for the upgrade", func() bool {
			return slices.ContainsFunc(w.status(n, ref).Causes, func(c history.Cause) bool { return c.State == history.NeedsUpgrade })
		})
		w.configure = func(c *cluster.Config) { c.FormatLevel, c.UpgradeAfter = newer, time.Minute } // when the leaders have parked it again
		for _, name := range []string{"a", "b", "c"} {
			w.reboot(name)
		}
		w.staysOf(w.nodes["a"], "chief")
	})
}
