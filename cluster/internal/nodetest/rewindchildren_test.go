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
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/leader"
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
	for _, c := range []struct {
		name       string
		scripts    []string // the code at first, and at each rewind
		oldLevel   bool
		inputBytes int
		children   int // all of them must complete
		left       int // after a recursive purge
	}{
		{name: "completed and failed", scripts: []string{"coded completes fails", "coded completes fails"}, children: 2},
		{name: "running", scripts: []string{"slow bug", "step slow"}, children: 1},
		{name: "detached", scripts: []string{"detach bug", "step detach+tell"}, children: 1, left: 1},
		{name: "equal", scripts: []string{"completes completes bug", "step completes completes completes"}, children: 3},
		{name: "number taken", scripts: []string{"completes bug", "slow completes bug", "step completes slow"}, children: 2},
		{name: "second rewind", scripts: []string{"completes bug", "bug", "step completes"}, children: 1},
		{name: "dropped", scripts: []string{"completes detach+tell bug", "step"}, children: 2, left: 1},
		{name: "large input", scripts: []string{"completes bug", "step completes"}, inputBytes: 9 << 20, children: 1},
		{name: "old level", scripts: []string{"completes bug", "step completes"}, oldLevel: true, children: 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, tc *testCluster) {
				w := &rehearsal{testCluster: tc, ran: map[string]bool{}}
				var release atomic.Int32
				w.bind = func(r *reprise.Registry, node string) {
					w.bindScenes(r, node)
					reprise.Bind(r, shifting, func(o *reprise.Orchestration, _ string) (int, error) {
						//reprisevet:ignore the test changes the code before each rewind
						return runSteps(o, c.scripts[release.Load()])
					})
				}
				if c.oldLevel {
					w.configure = func(c *cluster.Config) { c.FormatLevel = layout.KeptChildLevel - 1 }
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
					if !c.oldLevel {
						if p, err := n.Preview(w.within(time.Minute), refOf("root"), history.Change{Action: history.Rewind}); err != nil || p.Incomplete {
							t.Errorf("preview: %+v, %v", p, err)
						}
					}
					w.must(w.do("root", history.Rewind))
				}
				time.Sleep(10 * time.Second)
				w.wantCompleted(1 + c.children)
				purged, err := n.Purge(w.within(time.Minute), leader.PurgeRequest{Instance: refOf("root"), Identity: requestNow(history.Purge, "root")}, true)
				if err != nil || int(purged) != 1+c.children-c.left {
					t.Errorf("%d were purged, %v", purged, err)
				}
				w.wantCompleted(c.left)
				w.mu.Lock()
				defer w.mu.Unlock()
				if slices.ContainsFunc(w.ranAgain, func(s string) bool { return strings.HasSuffix(s, " good") }) {
					t.Errorf("these ran again: %q", w.ranAgain)
				}
			})
		})
	}
}

// wantCompleted checks the number of instances, and that all have completed.
func (w *rehearsal) wantCompleted(want int) {
	w.t.Helper()
	list, err := w.nodes["a"].Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: "default"})
	w.must(err)
	if len(list.Instances) != want {
		w.t.Errorf("%d instances, want %d", len(list.Instances), want)
	}
	for _, in := range list.Instances {
		if in.Status != history.Completed {
			w.t.Errorf("%s is %s", in.Ref.ID, in.Status)
		}
	}
}
