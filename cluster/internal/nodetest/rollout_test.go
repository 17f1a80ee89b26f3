//go:build long

package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var repaired = reprise.NewOrchestrator[int, int]("repaired")

// rollout is a cluster in which an orchestrator blocks, until its nodes get a repaired program.
type rollout struct {
	*poison
	program map[string]string // of each node
	refs    []api.InstanceRef
}

func (r *rollout) bindRepaired(registry *reprise.Registry, node string) {
	blocks := r.program[node] == "old"
	reprise.Bind(registry, repaired, func(_ *reprise.Orchestration, n int) (int, error) {
		//reprisevet:ignore the old release blocks on purpose
		if blocks {
			r.mu.Lock()
			r.runs["blocked"]++
			r.mu.Unlock()
			<-r.over
		}
		return n, nil
	})
}

// begin starts instances, and waits until they are parked.
func (r *rollout) begin() {
	r.ready()
	r.eventually(r.nodes["a"], "leaders are spread", spreadAsPreferred) // or the next leader runs them, too
	for i := range 12 {
		r.refs = append(r.refs, r.launch(r.nodes["a"], startOf("repaired", fmt.Sprint("r", i), i)))
	}
	time.Sleep(2 * time.Minute) // of the bubble's time
}

// repair restarts a node with the repaired program.
func (r *rollout) repair(node string) {
	r.crash(node)
	r.program[node] = "new"
	r.start(node, 3)
	r.ready()
	time.Sleep(2 * time.Minute)
}

// check checks that all instances have continued, and that the old program ran them seldom.
func (r *rollout) check() {
	r.t.Helper()
	for _, ref := range r.refs {
		in, err := r.nodes["a"].Wait(r.within(time.Minute), api.WaitRequest{Instance: ref, Ended: true})
		if err != nil || in.Status != history.Completed {
			r.t.Errorf("%s: %v; %+v", ref.ID, err, r.status(r.nodes["a"], ref))
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	// Each leader that comes in between tries one of them again.
	if n := r.runs["blocked"]; n < len(r.refs) || n > 2*len(r.refs) {
		r.t.Errorf("the old program ran the %d instances %d times", len(r.refs), n)
	}
}

// People repair an orchestrator that blocks, and restart one node after the other. Its instances
// then continue, whoever leads them meanwhile.
func TestRepairedByRollingRestart(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		r := &rollout{poison: &poison{testCluster: w, over: make(chan struct{})}, program: map[string]string{"a": "old", "b": "old", "c": "old"}}
		defer close(r.over)
		w.configure = func(c *cluster.Config) { c.Program = r.program[c.Name] }
		w.bind = r.bindRepaired
		for _, name := range []string{"a", "b", "c"} {
			w.start(name, 3)
		}
		r.begin()
		for _, name := range []string{"b", "a", "c"} {
			r.repair(name)
		}
		r.check()
	})
}

// The same, but only one node has the code, and the leaders change before the repaired program comes.
func TestRepairedOnAWorker(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		r := &rollout{poison: &poison{testCluster: w, over: make(chan struct{})}, program: map[string]string{"d": "old"}}
		defer close(r.over)
		w.configure = func(c *cluster.Config) { c.Program = r.program[c.Name] }
		w.bind = func(registry *reprise.Registry, node string) {
			if node == "d" {
				r.bindRepaired(registry, node)
			}
		}
		for _, name := range []string{"a", "b", "c", "d"} {
			w.start(name, 3)
		}
		r.begin()
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
			w.start(name, 3)
			w.ready()
			time.Sleep(2 * time.Minute)
		}
		r.repair("d")
		r.check()
	})
}
