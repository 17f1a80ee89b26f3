//go:build long

package nodetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// operator changes a cluster as a careful person does: one node at a time, and the next one
// when the status shows that all is well.
type operator struct {
	*testCluster
	rng   *rand.Rand
	alive []string
	dead  []string // with their disks
	next  int      // number of the next new node
	story string
}

func (o *operator) any() *testNode { return o.nodes[o.alive[o.rng.IntN(len(o.alive))]] }

// well waits until every group has a leader and as many voters as it can have, and all of them
// answer.
func (o *operator) well() {
	o.t.Helper()
	if len(o.dead) > 0 {
		time.Sleep(awayAfter) // until the others take over its replicas
	}
	o.eventually(o.nodes[o.alive[0]], o.story, func(d api.Cluster) bool {
		want := 3
		if len(d.Nodes) < 3 {
			want = 1
		}
		return len(d.Nodes) >= len(o.alive) && everyGroup(func(p api.Partition) bool {
			all, reachable := countVoters(p)
			return all == want && reachable == want && p.Leader != ""
		})(d)
	})
}

// begin starts a node, new or old.
func (o *operator) begin(name string) {
	o.start(name, 0)
	o.alive = append(o.alive, name)
}

// end ends a node, and the cluster goes on.
func (o *operator) end(name string) {
	o.crash(name)
	o.alive = slices.DeleteFunc(o.alive, func(n string) bool { return n == name })
	o.dead = append(o.dead, name)
}

// step does one thing.
func (o *operator) step() {
	name := o.alive[o.rng.IntN(len(o.alive))]
	switch what := o.rng.IntN(5); {
	case len(o.alive) < 3 || what == 0 && len(o.alive) < 6:
		name = fmt.Sprint("n", o.next)
		o.next++
		o.story += ", " + name + " joins"
		o.begin(name)
	case len(o.dead) > 0 && what == 1: // with its old disk
		name, o.dead = o.dead[0], o.dead[1:]
		o.story += ", " + name + " returns"
		o.begin(name)
	case len(o.dead) > 0 && what == 2:
		name, o.dead = o.dead[0], o.dead[1:]
		o.story += ", " + name + " is removed"
		if err := o.any().RemoveNode(o.t.Context(), name, false); err != nil {
			o.t.Fatalf("%s: %v", o.story, err)
		}
	case what == 3 && len(o.dead) == 0:
		o.story += ", " + name + " is removed alive"
		if err := o.any().RemoveNode(o.t.Context(), name, true); err != nil {
			o.t.Fatalf("%s: %v", o.story, err)
		}
		o.removed(name)
		o.alive = slices.DeleteFunc(o.alive, func(n string) bool { return n == name })
	case len(o.alive) > 3 || len(o.dead) == 0:
		o.story += ", " + name + " dies"
		o.end(name)
		time.Sleep(time.Duration(o.rng.IntN(600)) * time.Second)
	}
}

// TestCarefulOperator: whatever a careful person does with the nodes, everything has a leader
// all the time, and nothing is lost.
func TestCarefulOperator(t *testing.T) {
	steps := dose.Of(4, 15)
	for seed := range dose.Of(1, dose.Hunt[uint64](2, 3)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				o := &operator{testCluster: w, rng: rand.New(rand.NewPCG(seed, 0)), next: 2, story: "n1 starts"}
				w.start("n1", 1)
				o.alive = []string{"n1"}
				for i := range steps {
					if len(o.dead) == 0 || len(o.alive) > 3 {
						o.well()
					}
					o.step()
					if err := o.any().Ready(w.within(time.Minute)); err != nil {
						t.Fatalf("%s: %v", o.story, err)
					}
					w.run(o.any(), o.any(), startOf("chain", fmt.Sprint("x", i), 1))
				}
				for i := range steps {
					in, err := o.any().Status(w.within(time.Minute), api.StatusRequest{Instance: api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("x", i))}})
					if err != nil || in.Status != history.Completed {
						t.Fatalf("%s: x%d: %+v, %v", o.story, i, in, err)
					}
				}
				t.Log(o.story)
			})
		})
	}
}
