//go:build long

package nodetest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

// The orchestration calls the activities "first" and "second" in turn. Each case begins a freeze, and returns the
// worker that is connected afterwards. The test takes every item, so an activity that runs once too often fails it.
func TestFreezeWaitsForWorkers(t *testing.T) {
	first, second := taskAction(1, "first", "1"), taskAction(2, "second", "2")
	const activityRuns, stepRuns = `activity "first"`, "the code of"
	for name, c := range map[string]struct {
		freeze    func(*testCluster, *puppet) *puppet
		afterThaw []string
	}{
		"in an activity": {func(w *testCluster, p *puppet) *puppet {
			p.decide(p.next(), first)
			it := p.next()
			freezeMustWaitFor(w, activityRuns)
			p.finish(it, "1")
			p.decide(p.next(), second)
			return p
		}, []string{"second"}},
		"in a step": {func(w *testCluster, p *puppet) *puppet {
			it := p.next()
			freezeMustWaitFor(w, stepRuns)
			p.decide(it, first)
			return p
		}, []string{"first", "second"}},
		"it disconnects in a step": {func(w *testCluster, p *puppet) *puppet {
			p.next()
			freezeMustWaitFor(w, stepRuns)
			p.leave()
			p.must(p.node.FreezeCluster(w.within(time.Minute)))
			return w.puppet("n3", workers.Hello{})
		}, []string{"first", "second"}},
		"it disconnects and finishes its activity": {func(w *testCluster, p *puppet) *puppet {
			p.decide(p.next(), first)
			it := p.next()
			freezeMustWaitFor(w, activityRuns)
			p.leave()
			freezeMustWaitFor(w, activityRuns)
			p.finish(it, "1")
			p.must(p.node.FreezeCluster(w.within(time.Minute)))
			return w.puppet("n3", workers.Hello{})
		}, []string{"second"}},
		// The attempt is lost. The other worker must not get it before the thaw.
		"it dies in an activity": {func(w *testCluster, p *puppet) *puppet {
			p.decide(p.next(), first)
			p.next()
			other := w.puppet("n1", workers.Hello{})
			freezeMustWaitFor(w, activityRuns)
			p.leave()
			return other
		}, []string{"first", "second"}},
	} {
		t.Run(name, func(t *testing.T) {
			withThreeNodes(t, func(t *testing.T, w *testCluster) {
				p := w.puppet("n1", workers.Hello{})
				ref := w.submit(startOf("script", w.idLedBy("n2", "a"), 0))
				p = c.freeze(w, p)
				p.must(p.node.FreezeCluster(w.within(time.Minute)))
				p.getsNothing()
				p.must(p.node.ThawCluster(w.within(time.Minute)))

				var ran []string
				script := []*dt.OrchestratorAction{first, second, endAction(history.Completed, "1")}
				for results := 0; results < 2; {
					it := p.next()
					if activity := it.GetActivityRequest(); activity != nil {
						ran = append(ran, activity.Name)
						p.finish(it, "1")
						continue
					}
					results = len(inputAndResults(it.GetOrchestratorRequest())) - 1
					p.decide(it, script[results])
				}
				w.endsAs(ref, history.Completed, "1")
				p.getsNothing()
				if !slices.Equal(ran, c.afterThaw) {
					t.Errorf("after the thaw, %q ran, want %q", ran, c.afterThaw)
				}
			})
		})
	}
}

// freezeMustWaitFor begins a freeze, and checks which work delays it.
func freezeMustWaitFor(w *testCluster, what string) {
	w.t.Helper()
	if err := w.nodes["n1"].FreezeCluster(w.within(3100 * time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), what) {
		w.t.Fatalf("the freeze does not wait for %s: %v", what, err)
	}
}
