package nodetest

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
)

// create asks a node for a cluster, which must then exist.
func create(w *testCluster, by string, nodes int) api.Creation {
	w.t.Helper()
	c, err := w.nodes[by].CreateCluster(w.within(time.Minute), nodes)
	if err != nil {
		w.t.Fatal(err)
	}
	return c
}

// createsNone asks a node for a cluster, and expects that no node gets one, not even later.
func createsNone(w *testCluster, by string, nodes int, why string) {
	w.t.Helper()
	c, err := w.nodes[by].CreateCluster(w.within(5*time.Second), nodes)
	if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(c.WaitsFor, why) {
		w.t.Errorf("create: %+v, %v; want it to wait because %s", c, err, why)
	}
	haveNoCluster(w)
}

func haveNoCluster(w *testCluster) {
	w.t.Helper()
	time.Sleep(10 * time.Second) // in which the nodes could create one
	for name, n := range w.nodes {
		if id := n.ClusterID(); id != "" || n.Serving(w.t.Context()) == nil {
			w.t.Fatalf("%s is ready, or has a cluster: %q", name, id)
		}
	}
}

func haveCluster(w *testCluster, id string) {
	w.t.Helper()
	w.ready()
	for name, n := range w.nodes {
		if n.ClusterID() != id {
			w.t.Errorf("%s has cluster %q, want %q", name, n.ClusterID(), id)
		}
	}
}

// TestCreateOnRequest follows the pods of a StatefulSet, which always start with the same settings.
func TestCreateOnRequest(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 0)
		w.start("b", 0)
		createsNone(w, "b", 3, "b sees 2 of 3 nodes: [a b]")
		w.start("c", 0)
		haveNoCluster(w) // the request has ended
		first := create(w, "c", 3)
		haveCluster(w, first.ClusterID)
		if again := create(w, "a", 5); !first.Created || again != (api.Creation{ClusterID: first.ClusterID}) {
			t.Errorf("first %+v, then %+v", first, again)
		}

		// Most lose their disks while the rest is down.
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		time.Sleep(time.Minute) // until gossip has forgotten them
		delete(w.disks, "a")
		delete(w.disks, "b")
		w.start("a", 0)
		w.start("b", 0)
		createsNone(w, "a", 3, "sees 2 of 3 nodes")
		w.start("c", 0)
		if again := create(w, "a", 3); again != (api.Creation{ClusterID: first.ClusterID}) {
			t.Errorf("first %+v, then %+v", first, again)
		}
	})
}

// Requests at all nodes at the same time make one cluster, even if each would be content with one node.
func TestCreateAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		nodes := []*testNode{w.start("a", 0), w.start("b", 0), w.start("c", 0)}
		haveNoCluster(w)
		var wg sync.WaitGroup
		results, ctx := make([]api.Creation, len(nodes)), w.within(time.Minute)
		for i, n := range nodes {
			wg.Go(func() {
				var err error
				if results[i], err = n.CreateCluster(ctx, 1); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
		for _, c := range results {
			haveCluster(w, c.ClusterID)
		}
	})
}

func TestCreateWaits(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 0)
		w.start("b", 0)
		w.start("c", 3)
		createsNone(w, "a", 2, "c has bootstrap-expect 3")
		w.crash("c")
		w.network.Isolate([]peer.NodeID{"a", "b"}, []peer.NodeID{"c"})
		w.start("c", 0)
		createsNone(w, "a", 3, "ask c")
		w.network.Heal()
		haveCluster(w, create(w, "b", 3).ClusterID)
	})
}

// The proposer dies during the creation. With or without its disk, the same request finishes it.
func TestCreateThroughCrash(t *testing.T) {
	for _, loseDisk := range []bool{false, true} {
		bubble(t, func(t *testing.T, w *testCluster) {
			a, b := w.start("a", 0), w.start("b", 0)
			w.start("c", 0)
			w.until("a proposes", func() bool { return a.Control.Bootstrap.Create(t.Context(), 3) == nil })
			w.crash("c")
			w.until("b has accepted", func() bool { return b.Data.Record().Bootstrap != nil })
			w.crash("a")
			if loseDisk {
				delete(w.disks, "a")
			}
			w.start("a", 0)
			w.start("c", 0)
			haveCluster(w, create(w, "b", 3).ClusterID)
		})
	}
}

// A node is removed for good before it has accepted. The answer says how to get out, and that works.
func TestCreateThatCannotFinish(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 0)
		w.start("b", 0)
		w.start("c", 0)
		w.until("a proposes", func() bool { return a.Control.Bootstrap.Create(t.Context(), 3) == nil })
		w.crash("c")
		time.Sleep(time.Minute) // until gossip has forgotten it
		for _, nodes := range []int{2, 3} {
			createsNone(w, "a", nodes, "start the others again with empty data directories")
		}
		for _, name := range []string{"a", "b"} {
			w.crash(name)
			delete(w.disks, name)
		}
		w.start("a", 0)
		w.start("b", 0)
		haveCluster(w, create(w, "b", 2).ClusterID)
	})
}
