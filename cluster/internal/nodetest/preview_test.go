//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/history"
)

var (
	scene = reprise.NewOrchestrator[string, int]("scene")
	// The input of these activities is how many seconds they take.
	cueGood  = reprise.NewActivity[int, int]("good")
	cueLocal = reprise.NewActivity[int, int]("local", reprise.Local())
	cueBad   = reprise.NewActivity[int, int]("bad")
	cueLater = reprise.NewActivity[int, int]("bad-later", reprise.Retry(3, time.Hour))
	cueCoded = reprise.NewActivity[int, int]("bad-coded", reprise.RetryWith(func(r reprise.RetryContext) (time.Duration, bool) {
		return time.Second, r.Attempt < 3
	}))
)

// rehearsal is a cluster of three nodes in which previews are compared with what then happens.
type rehearsal struct {
	*testCluster
	repaired bool            // guarded by mu, like the others; until then, the bad activities fail
	ran      map[string]bool // before the repair
	ranAgain []string
}

func rehearse(t *testing.T, f func(*testing.T, *rehearsal, *testNode)) {
	bubble(t, func(t *testing.T, c *testCluster) {
		w := &rehearsal{testCluster: c, ran: map[string]bool{}}
		c.bind = w.bindScenes
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		f(t, w, w.nodes["a"])
	})
}

func (w *rehearsal) bindScenes(r *reprise.Registry, _ string) {
	reprise.Bind(r, scene, runScene)
	for _, a := range []reprise.Activity[int, int]{cueGood, cueLocal, cueBad, cueLater, cueCoded} {
		reprise.Bind(r, a, func(ctx context.Context, seconds int) (int, error) {
			if w.note(fmt.Sprint(reprise.Attempt(ctx).Instance, " ", a.Name()), seconds) {
				return 0, nil
			}
			select {
			case <-time.After(time.Duration(seconds) * time.Second):
			case <-ctx.Done():
			}
			if strings.HasPrefix(a.Name(), "bad") {
				return 0, reprise.NewError("refused", "no "+a.Name())
			}
			return 0, nil
		})
	}
}

func (w *rehearsal) note(step string, input int) (repaired bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if key := fmt.Sprint(step, input); !w.repaired {
		w.ran[key] = true
	} else if w.ran[key] {
		w.ranAgain = append(w.ranAgain, step)
	}
	return w.repaired
}

func runScene(o *reprise.Orchestration, plot string) (int, error) {
	switch plot {
	case "fails":
		if _, err := cueGood.Call(o, 0); err != nil {
			return 0, err
		}
		return cueBad.Call(o, 0)
	case "coded":
		return cueCoded.Call(o, 0)
	case "back-off":
		return cueLater.Call(o, 0)
	case "fallback":
		if _, err := cueBad.Call(o, 0); err == nil {
			return 0, nil
		}
		return cueCoded.Call(o, 0)
	case "abandons":
		slow := cueGood.Start(o, 100)
		if _, err := cueBad.Call(o, 1); err != nil {
			return 0, err
		}
		return slow.Await(o)
	case "goes on":
		first := cueBad.Start(o, 0)
		_, a := cueGood.Call(o, 1)
		_, b := cueLocal.Call(o, 0)
		_, c := cueGood.Call(o, 0)
		_, d := cueCoded.Call(o, 0)
		_, e := scene.Call(o, "fails", reprise.ChildID("kid"))
		_, f := first.Await(o)
		return 0, errors.Join(a, b, c, d, e, f)
	case "slow":
		return cueGood.Call(o, 9)
	case "completes":
		return cueGood.Call(o, 0)
	case "parent":
		return scene.Call(o, "fails")
	case "grandparent":
		return scene.Call(o, "parent")
	case "waiting parent":
		return scene.Call(o, "waits")
	case "waits":
		return item.Await(o)
	case "calls":
		return add.Call(o, tally.Key("stage"), 7)
	case "locks":
		return 0, reprise.Critical(o, reprise.Lock(tally.Key("stage")), func(*reprise.Section) error {
			_, err := item.Await(o)
			return err
		})
	case "fails locked":
		return 0, reprise.Critical(o, reprise.Lock(tally.Key("prop")), func(*reprise.Section) error {
			_, err := cueBad.Call(o, 0)
			return err
		})
	case "parent of locked":
		return scene.Call(o, "fails locked")
	}
	return 0, nil
}

// play starts an instance for each plot, with the plot as its ID, and lets them get as far as they can.
func (w *rehearsal) play(plots ...string) {
	for _, plot := range plots {
		w.launch(w.nodes["a"], startOf(scene.Name(), plot, plot))
	}
	time.Sleep(6 * time.Second) // of the bubble's time, as all waits in this file
}

func (w *rehearsal) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// preview asks two nodes, so that at least one forwards the request. The preview must contain the texts.
func (w *rehearsal) preview(id string, c history.Change, texts ...string) history.Preview {
	w.t.Helper()
	p, err := w.nodes["a"].Preview(w.within(time.Minute), refOf(id), c)
	w.must(err)
	if other, err := w.nodes["b"].Preview(w.within(time.Minute), refOf(id), c); err != nil || !reflect.DeepEqual(p, other) {
		w.t.Errorf("%s %s: one node says %+v, another %+v, %v", c.Action, id, p, other, err)
	}
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(p), text) {
			w.t.Errorf("%s %s: %+v lacks %q", c.Action, id, p, text)
		}
	}
	return p
}

func (w *rehearsal) do(id string, action history.Action) error {
	_, err := w.nodes["a"].Changer.Apply(w.within(time.Minute), history.Change{Action: action}, refOf(id), requestNow(action, id))
	return err
}

func TestPreviewListsWhatARewindRunsAgain(t *testing.T) {
	rehearse(t, func(t *testing.T, w *rehearsal, n *testNode) {
		want := map[string]string{ // !: it may have acted; ?: it is conditional
			"fails": "bad", "coded": "bad-coded", "fallback": "bad-coded", "abandons": "bad", "grandparent": "bad",
			"goes on": "bad bad-coded? bad?",
		}
		plots := slices.Sorted(maps.Keys(want))
		w.play(plots...)
		w.mu.Lock()
		w.repaired = true
		w.mu.Unlock()
		plan := map[string]int{}
		for _, s := range w.preview("grandparent", history.Change{Action: history.Rewind}).Plan.Steps {
			plan[fmt.Sprint(s.Fate, " ", s.Reason)]++
		}
		if want := map[string]int{"run same-key": 1, "keep result-kept": 1, "run rewound": 2}; !maps.Equal(plan, want) {
			t.Errorf("the plan has %v, want %v", plan, want)
		}
		var promised []string
		for _, id := range plots {
			var got []string
			rewind := history.Change{Action: history.Rewind}
			if id == "goes on" { // its later steps replace none of those that have failed
				rewind.Guard = decide(history.RunAgain, cueBad.Name(), cueCoded.Name(), scene.Name())
			}
			for _, r := range w.preview(id, rewind).RunsAgain {
				promised = append(promised, fmt.Sprint(r.Instance, " ", r.Activity))
				if r.MayHaveActed {
					r.Activity += "!"
				}
				if r.Conditional {
					r.Activity += "?"
				}
				got = append(got, r.Activity)
			}
			if strings.Join(got, " ") != want[id] {
				t.Errorf("%s: %q run again, want %s", id, got, want[id])
			}
			_, err := n.Changer.Apply(w.within(time.Minute), rewind, refOf(id), requestNow("rewind", id))
			w.must(err)
			if in, err := n.Wait(w.within(time.Minute), api.WaitRequest{Instance: refOf(id), Ended: true}); err != nil || in.Status != history.Completed {
				t.Fatalf("%s: %v, %v", id, in.Status, err)
			}
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		slices.Sort(promised)
		if slices.Sort(w.ranAgain); !slices.Equal(promised, w.ranAgain) {
			t.Errorf("the previews list %q\nbut these ran again: %q", promised, w.ranAgain)
		}
	})
}

func TestPreviewOfChildrenThatAreNotRewound(t *testing.T) {
	rehearse(t, func(t *testing.T, w *rehearsal, n *testNode) {
		rewind := history.Change{Action: history.Rewind}
		w.play("parent", "fails locked", "parent of locked")
		if p, err := w.preview("fails locked", rewind), w.do("fails locked", history.Rewind); err == nil || p.Refusal != preview.Sentences(err.Error()) {
			t.Errorf("the preview says %+v, and the rewind %v", p, err)
		}
		w.preview("parent of locked", rewind, "fails again", "critical section")
		child := string(w.preview("parent", rewind).RunsAgain[0].Instance)
		w.preview(child, rewind, `a part of "parent"`)
		w.preview(child, history.Change{Action: history.Rewind, Guard: decide(history.RunAgain, scene.Name())}, `parent "parent" does not get`)
		w.must(w.do(child, history.Purge))
		w.preview("parent", rewind, "does not exist", "--allow-repeats")
		rewind.Undone = allowRepeats
		if p := w.preview("parent", rewind, "starts from the beginning"); !p.Incomplete {
			t.Errorf("complete without the child: %+v", p)
		}
		w.launch(n, startOf(scene.Name(), child, "waits"))
		w.preview("parent", rewind, "Another instance has its ID")
	})
}

// An action is refused exactly if it would leave the instance as it is.
func TestPreviewRefusesWhatChangesNothing(t *testing.T) {
	rehearse(t, func(t *testing.T, w *rehearsal, n *testNode) {
		each := func(f func(id, plot string, c history.Change)) {
			for i, plot := range []string{"waits", "waits", "fails", "completes"} {
				for _, action := range history.JobActions() {
					if action == history.RetryNow || action == history.Resolve || action == history.Fork { // they are for activities, or change no instance
						continue
					}
					c := history.Change{Action: action}
					if action == history.Restart { // the status alone decides then
						c.Undone = allowRepeats
					}
					if action == history.Raise {
						c.Event, c.Data = "item", history.JSONPayload("1")
					}
					f(fmt.Sprint(i, "-", action), plot, c)
				}
			}
			time.Sleep(2 * time.Second)
		}
		status := func(id string) string {
			in, err := n.Status(w.within(time.Minute), api.StatusRequest{Instance: refOf(id)})
			if in.Status.Ended() {
				in.Untaken = nil // it only lists an event that a job has raised too late
			}
			return fmt.Sprint(in.Status, in.Execution, in.CancelRequested.IsZero(), len(in.Untaken), err)
		}
		each(func(id, plot string, _ history.Change) { w.launch(n, startOf(scene.Name(), id, plot)) })
		each(func(id, _ string, c history.Change) {
			if id[0] == '0' {
				w.must(n.Suspend(w.within(time.Minute), api.SuspendRequest{Instance: refOf(id)}))
			}
			before := status(id)
			p := w.preview(id, c)
			refusals, err := n.Refusals(w.within(time.Minute), refOf(id))
			if err != nil || refusals[c.Action] != p.Refusal || (p.Refusal == "") == (p.Consequences == nil) || status(id) != before {
				t.Errorf("%s: preview %+v, refusals %v, %v", id, p, refusals, err)
			}
			_, err = n.Changer.Apply(w.within(time.Minute), c, refOf(id), requestNow(id))
			time.Sleep(100 * time.Millisecond)
			if after := status(id); (after == before) != (p.Refusal != "") {
				t.Errorf("%s: refusal %q, but it went from %s to %s: %v", id, p.Refusal, before, after, err)
			}
		})
		w.preview("0-cancel", history.Change{Action: history.Cancel}, "asked to end already")
	})
}

func TestPreviewConsequences(t *testing.T) {
	rehearse(t, func(t *testing.T, w *rehearsal, n *testNode) {
		w.play("locks", "back-off", "waiting parent", "grandparent")
		ctx := w.within(time.Minute)
		w.preview("locks", history.Change{Action: history.Terminate}, "locks are released")
		w.preview("locks", history.Change{Action: history.Suspend}, "keeps its locks")
		w.preview("locks", history.Change{Action: history.Raise}, `It waits for the event "item"`)
		w.preview("locks", history.Change{Action: history.Raise, Event: "Item"}, "and gets it")
		w.preview("locks", history.Change{Action: history.Raise, Event: "itme"}, "does not wait")
		w.preview("locks", history.Change{Action: history.Restart, NewIDs: true, Undone: allowRepeats}, "both do the same work")
		w.preview("back-off", history.Change{Action: history.Cancel}, "1 pending activity is canceled")
		w.preview("waiting parent", history.Change{Action: history.Terminate}, "1 sub-orchestration runs on")
		w.preview("waiting parent", history.Change{Action: history.Terminate, Recursive: true}, "1 sub-orchestration is terminated")
		w.must(w.do("waiting parent", history.Terminate))
		purge := history.Change{Action: history.Purge, Recursive: true}
		w.preview("waiting parent", purge, "1 sub-orchestration has not ended")
		w.preview("grandparent", purge, "2 sub-orchestrations are deleted")
		if purged, err := n.Purge(ctx, api.PurgeRequest{Instance: refOf("grandparent")}, true); purged != 3 {
			t.Errorf("purged %d, %v", purged, err)
		}
		if _, err := n.Preview(ctx, refOf("grandparent"), purge); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("after the purge: %v", err)
		}

		w.must(w.do("back-off", history.Suspend)) // so the attempt stays due
		for _, c := range []struct {
			task int32
			want string
		}{{9, "not a pending activity"}, {1, `Attempt 2 of "bad-later" begins when`}, {1, "not in a back-off"}} {
			p, err := n.PreviewRetry(ctx, refOf("back-off"), c.task)
			w.must(err)
			err = n.RetryNow(ctx, api.RetryNowRequest{Activity: api.PendingActivity{Instance: refOf("back-off"), TaskID: c.task}})
			if !strings.Contains(fmt.Sprint(p), c.want) || (err == nil) != (p.Refusal == "") {
				t.Errorf("preview %+v, want %q; the retry: %v", p, c.want, err)
			}
		}
	})
}

func TestDescribeEntity(t *testing.T) {
	rehearse(t, func(t *testing.T, w *rehearsal, n *testNode) {
		stage, began, ctx := refOf(string(tally.Key("stage").ID())), time.Now(), w.within(time.Minute)
		w.play("locks")
		locked := time.Now()
		w.play("calls")
		w.launch(n, startOf(scene.Name(), "second", "locks"))
		time.Sleep(time.Second)
		for i := range 60 {
			signal := api.SignalRequest{Entity: stage, Operation: "add", Input: history.Payload(strings.Repeat(" ", 1000) + "1")}
			w.must(n.Signal(ctx, signal))
			signal.Input, signal.ScheduledTime = history.Payload(fmt.Sprint(i)), began.Add(time.Duration(60-i)*time.Hour)
			w.must(n.Signal(ctx, signal))
		}
		for _, n := range w.nodes {
			d, err := n.DescribeEntity(ctx, stage)
			if err != nil || d.Exists || d.Incomplete || d.LockedBy != "locks" || d.LockedSince.Before(began) || !d.LockedSince.Before(locked) ||
				d.QueueLength != 62 || d.ScheduledCount != 60 || len(d.Queue) != 50 || len(d.Scheduled) != 50 {
				t.Fatalf("%+v, %v", d, err)
			}
			if q := d.Queue; q[0].From != "calls" || q[0].Input != "7" || q[0].Time.Before(locked) || q[1].From != "second" || q[1].Operation != "" || !strings.HasSuffix(q[2].Input, "…") {
				t.Errorf("the queue begins with %+v", q[:3])
			}
			if first := d.Scheduled[0]; first.Input != "59" || !first.Time.Equal(began.Add(time.Hour)) {
				t.Errorf("due first: %+v", first)
			}
		}
		w.preview(string(stage.ID), history.Change{Action: history.Purge}, `locked by "locks"`)
		w.must(errors.Join(w.do("locks", history.Terminate), w.do("second", history.Terminate)))
		time.Sleep(time.Second)
		if d, err := n.DescribeEntity(ctx, stage); err != nil || string(d.State) != "67" || !d.LockedSince.IsZero() || len(d.Queue) != 0 {
			t.Errorf("after the locks: %+v, %v", d, err)
		}
		w.preview(string(stage.ID), history.Change{Action: history.Purge}, "Operations wait")
	})
}
