//go:build long

package nodetest

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var shifting = reprise.NewOrchestrator[string, int]("shifting")

// runSteps takes the steps in a script. Those that it does not know are plots of children.
func runSteps(o *reprise.Orchestration, script string) (int, error) {
	var started []reprise.Future[int]
	var errs []error
	for _, step := range strings.Fields(script) {
		switch step {
		case "coded": // it needs fewer attempts after the repair, so all later decisions get other numbers
			started = append(started, cueBad.Start(o, 0))
			_, err := cueCoded.Call(o, 0)
			errs = append(errs, err)
		case "step":
			started = append(started, cueGood.Start(o, 0))
		case "detach", "detach+tell":
			id, err := scene.StartDetached(o, "waits")
			if errs = append(errs, err); step == "detach+tell" {
				errs = append(errs, item.Send(o, id, 1))
			}
		case "bug":
			return 0, errors.New("a bug")
		default:
			started = append(started, scene.Start(o, step))
		}
	}
	for _, f := range started {
		_, err := f.Await(o)
		errs = append(errs, err)
	}
	return 0, errors.Join(errs...)
}

func TestRewindKeepsChildrenWithGeneratedIDs(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	again := decide(history.RunAgain, scene.Name())
	for _, c := range []struct {
		name       string
		scripts    []string // the code at first, and at each rewind
		guard      *history.Guard
		inputBytes int
		children   int // all of them must end
		left       int // after a recursive purge
		// Under new rules, a failure cancels the open children. So many stay canceled, because no rewind asks for them.
		canceled int
		// Under new rules, a child is canceled before it begins. A preview cannot tell it from one that was purged.
		neverBegins bool
	}{
		{name: "completed and failed", scripts: []string{"coded completes fails", "coded completes fails"}, guard: decide(history.RunAgain, cueCoded.Name(), cueBad.Name(), scene.Name()), children: 2},
		{name: "running", scripts: []string{"slow bug", "step slow"}, children: 1},
		{name: "detached", scripts: []string{"detach bug", "step detach+tell"}, children: 1, left: 1},
		{name: "equal", scripts: []string{"completes completes bug", "step completes completes completes"}, guard: again, children: 3},
		{name: "number taken", scripts: []string{"completes bug", "slow completes bug", "step completes slow"}, guard: again, neverBegins: true, children: 2},
		{name: "second rewind", scripts: []string{"completes bug", "bug", "step completes"}, children: 1},
		{name: "dropped", scripts: []string{"completes detach+tell bug", "step"}, guard: decide(history.Ignore, scene.Name(), item.Name()), canceled: 1, children: 2, left: 1},
		{name: "large input", scripts: []string{"completes bug", "step completes"}, inputBytes: 9 << 20, children: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			underEachRules(t, func(t *testing.T, rules rules) {
				bubble(t, func(t *testing.T, tc *testCluster) {
					w := &rehearsal{testCluster: tc, ran: map[string]bool{}}
					w.options = rules.options()
					var release atomic.Int32
					w.bind = func(r *reprise.Registry, node string) {
						w.bindScenes(r, node)
						reprise.Bind(r, shifting, func(o *reprise.Orchestration, _ string) (int, error) {
							//reprisevet:ignore the test changes the code before each rewind
							return runSteps(o, c.scripts[release.Load()])
						})
					}
					w.start("a", 1)
					w.ready()
					n := w.nodes["a"]
					w.launch(n, startOf(shifting.Name(), "root", strings.Repeat("x", c.inputBytes)))
					for range c.scripts[1:] {
						time.Sleep(6 * time.Second) // of the bubble's time
						w.mu.Lock()
						w.repaired = true
						w.mu.Unlock()
						release.Add(1)
						rewind := history.Change{Action: history.Rewind, Guard: c.guard}
						if p, err := n.Preview(w.within(time.Minute), refOf("root"), rewind); err != nil || p.Incomplete && !(c.neverBegins && rules == newRules) {
							t.Errorf("preview: %+v, %v", p, err)
						}
						_, err := n.Changer.Apply(w.within(time.Minute), rewind, refOf("root"), requestNow("rewind", release.Load()))
						w.must(err)
					}
					time.Sleep(10 * time.Second)
					canceled := 0
					if rules == newRules {
						canceled = c.canceled
					}
					w.wantEnded(1+c.children-canceled, canceled)
					purged, err := n.Purge(w.within(time.Minute), api.PurgeRequest{Instance: refOf("root"), Identity: requestNow(history.Purge, "root")}, true)
					if err != nil || int(purged) != 1+c.children-c.left {
						t.Errorf("%d were purged, %v", purged, err)
					}
					w.wantEnded(c.left, 0)
					w.mu.Lock()
					defer w.mu.Unlock()
					if slices.ContainsFunc(w.ranAgain, func(s string) bool { return strings.HasSuffix(s, " good") }) {
						t.Errorf("these ran again: %q", w.ranAgain)
					}
				})
			})
		})
	}
}

// wantEnded checks how many instances have completed and were canceled, and that there are no others.
func (w *rehearsal) wantEnded(completed, canceled int) {
	w.t.Helper()
	list, err := w.nodes["a"].Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: "default"})
	w.must(err)
	got := map[history.Status]int{}
	for _, in := range list.Instances {
		got[in.Status]++
	}
	if got[history.Completed] != completed || got[history.Canceled] != canceled || len(list.Instances) != completed+canceled {
		w.t.Errorf("the instances are %v, want %d completed and %d canceled", got, completed, canceled)
	}
}
