//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

var suspendedRuns = history.Filter{Status: []history.Status{history.Suspended}}

func suspendTree(w *testCluster, id string) {
	w.t.Helper()
	if err := w.nodes["a"].Suspend(w.within(time.Minute), api.SuspendRequest{Instance: refOf(id), Recurse: true}); err != nil {
		w.t.Fatal(err)
	}
}

func resumeTree(w *testCluster, id string) {
	w.t.Helper()
	if err := w.nodes["a"].Resume(w.within(time.Minute), api.ResumeRequest{Instance: refOf(id)}); err != nil {
		w.t.Fatal(err)
	}
}

// The start of a child hangs in a lane when its parent is suspended. After each answer, a leader on the way dies.
func TestSuspendTreeThroughCrashes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindAncestor
		w.three()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		root, child := w.idLedBy("b", "root"), w.idLedBy("c", "child")
		w.network.SetLink("b", "c", peer.Fault{MinDelay: 300 * time.Millisecond, MaxDelay: 300 * time.Millisecond})
		w.mustStart(startOf("ancestor", root, kin{Children: []kin{{ID: history.InstanceID(child)}, {ID: "free", Detached: true}}}))
		suspendTree(w, root)
		w.crash("b")
		w.network.Heal()
		time.Sleep(time.Minute) // of simulated time, as all pauses here
		w.expectListed(suspendedRuns, child+" "+root)

		w.start("b", 0)
		w.ready()
		resumeTree(w, root)
		w.crash("c")
		time.Sleep(time.Minute)
		w.expectListed(suspendedRuns, "")
		w.expectListed(stillOpen, child+" free "+root)
	})
}

// A child waits for the end of an older one with its ID. That ends while their parent is suspended, so the start is
// sent without a turn.
func TestSuspendTreeCoversAHeldChild(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.options = oldRules.options() // under today's rules, a run waits for its children before it continues as new
		w.bind = func(r *reprise.Registry, _ string) {
			slow, renewing := reprise.NewOrchestrator[int, int]("slow"), reprise.NewOrchestrator[bool, int]("renewing")
			reprise.Bind(r, slow, func(o *reprise.Orchestration, _ int) (n int, err error) {
				n, err = item.Await(o)
				if slept := o.Shielded(func(o *reprise.Orchestration) error { return o.Sleep(time.Minute) }); slept != nil {
					return 0, slept
				}
				return n, err
			})
			reprise.Bind(r, renewing, func(o *reprise.Orchestration, first bool) (int, error) {
				child := slow.Start(o, 0, reprise.ChildID("child"))
				if !first {
					return child.Await(o)
				}
				if err := o.Sleep(time.Second); err != nil {
					return 0, err
				}
				child.Cancel(o)
				return 0, renewing.ContinueAsNew(o, false)
			})
		}
		w.start("a", 1)
		w.ready()
		w.mustStart(startOf("renewing", "root", true))
		time.Sleep(10 * time.Second)
		suspendTree(w, "root")
		time.Sleep(10 * time.Second)
		w.expectListed(suspendedRuns, "root")
		time.Sleep(time.Minute)
		w.expectListed(suspendedRuns, "child root")
		resumeTree(w, "root")
		time.Sleep(10 * time.Second)
		w.expectListed(suspendedRuns, "")
	})
}

// Nodes of the previous release could not read the messages to the children.
func TestSuspendTreeNeedsItsLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindAncestor
		w.threeOlder()
		w.found("root", kin{Children: []kin{{ID: "c", Children: kids("g")}}})
		p, err := w.nodes["a"].Preview(w.within(time.Minute), refOf("root"), history.Change{Action: history.Suspend, Recursive: true})
		if err != nil || !slices.Contains(p.Consequences, "1 sub-orchestration runs on.") {
			t.Errorf("preview: %+v, %v", p, err)
		}
		suspendTree(w, "root")
		time.Sleep(10 * time.Second)
		w.expectListed(suspendedRuns, "root")

		for _, name := range []string{"a", "b", "c"} {
			w.upgrade(name, newer)
		}
		w.until(fmt.Sprint("the level is ", newer), func() bool {
			level, err := w.nodes["a"].UpgradeCluster(w.within(time.Minute))
			return err == nil && level == newer
		})
		suspendTree(w, "root")
		time.Sleep(10 * time.Second)
		w.expectListed(suspendedRuns, "c g root")
	})
}
