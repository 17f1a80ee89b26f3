//go:build long

package nodetest

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/raftlog"
)

// serving waits until a node is ready. A majority of the nodes must be alive.
func (w *testCluster) serving(name string) {
	w.t.Helper()
	var err error
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		if err = w.nodes[name].Serving(w.t.Context()); err == nil {
			return
		}
		if strings.Contains(err.Error(), "reprise recover") {
			w.t.Fatalf("%s asks for a recovery, and nothing is lost: %v", name, err)
		}
	}
	w.t.Fatalf("%s is not ready: %v", name, err)
}

// stoppable waits until a node can stop, by what any node says.
func (w *testCluster) stoppable(by *testNode, name string) {
	w.t.Helper()
	var cost api.StopCost
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		var err error
		if cost, err = by.SafeToStop(w.t.Context(), name); err == nil && len(cost.Reasons()) == 0 {
			return
		}
	}
	w.t.Fatalf("%s can never stop: %v", name, cost)
}

// starts starts instances by way of a node until stop is called, which returns those that the
// cluster has acknowledged.
func starts(w *testCluster, by func() *testNode) (stop func() []api.InstanceRef) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var wg sync.WaitGroup
	var started []api.InstanceRef
	wg.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			req := startOf("chain", fmt.Sprintf("load-%d", i), 1)
			if _, err := by().StartInstance(ctx, req); err == nil {
				started = append(started, req.Instance)
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	return func() []api.InstanceRef {
		cancel()
		wg.Wait()
		return started
	}
}

// All nodes get new disks, one after the other, while instances start and links are slow. Each
// time, the operator asks first. Nothing is lost.
func TestReplaceAllDisks(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.network.SetUsual(peer.Fault{MinDelay: time.Millisecond, MaxDelay: 5 * time.Millisecond, BytesPerSecond: 1 << 20})
		names := []string{"a", "b", "c"}
		for _, name := range names {
			w.start(name, 3)
		}
		w.ready()
		for i := range 40 { // several seconds of traffic
			if _, err := w.nodes["a"].StartInstance(t.Context(), startOf("nobody binds this", fmt.Sprint("large-", i), strings.Repeat("x", 200_000))); err != nil {
				t.Fatal(err)
			}
		}
		var mu sync.Mutex
		by := w.nodes["a"]
		stop := starts(w, func() *testNode {
			mu.Lock()
			defer mu.Unlock()
			return by
		})
		defer stop()
		for i, name := range names {
			next := w.nodes[names[(i+1)%len(names)]]
			w.stoppable(next, name)
			mu.Lock()
			by = next
			mu.Unlock()
			w.crash(name)
			delete(w.disks, name)
			w.start(name, 3)
			w.serving(name)
		}
		started := stop()
		lost := 0
		for _, ref := range started {
			if _, err := by.Status(w.within(time.Minute), api.StatusRequest{Instance: ref}); err != nil {
				lost++
			}
		}
		if lost > 0 || len(started) < 100 {
			t.Errorf("%d of %d acknowledged instances are gone", lost, len(started))
		}
	})
}

// While a replica is behind, no other node may stop. Neither may one that has the only copy of
// some code.
func TestSafeToStop(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		cost := func(name string) string {
			t.Helper()
			cost, err := w.nodes["a"].SafeToStop(w.t.Context(), name)
			if err != nil {
				t.Fatal(err)
			}
			return strings.Join(cost.Reasons(), "\n")
		}
		w.bind = bindSecretive
		w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3, "rare")
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		w.stoppable(w.nodes["a"], "a")
		w.stoppable(w.nodes["a"], "b")
		if got, want := cost("c"), "only c can run the orchestration rare\nonly c can run the entity scarce"; got != want {
			t.Errorf("c with rare code: %q, want %q", got, want)
		}
		if status, text := asked(w.nodes["c"], "/safe-to-stop"); status != http.StatusServiceUnavailable || !strings.HasPrefix(text, "only c can run") {
			t.Errorf("c: %d %s", status, text)
		}
		if status, text := asked(w.nodes["c"], "/safe-to-stop?ignore-code=false"); status != http.StatusServiceUnavailable {
			t.Errorf("c with ignore-code=false: %d %s", status, text)
		}
		if status, text := asked(w.nodes["c"], "/safe-to-stop?ignore-code"); status != http.StatusOK || text != "ok\n" {
			t.Errorf("c without its code: %d %s", status, text)
		}
		// C gets what the others send, but only slowly.
		w.network.SetLink("a", "c", peer.Fault{BytesPerSecond: 100_000})
		w.network.SetLink("b", "c", peer.Fault{BytesPerSecond: 100_000})
		w.launch(w.nodes["a"], startOf("keep", w.idLedBy("a", "large-"), randomText(1, 2_000_000)))
		if got := cost("a"); !strings.Contains(got, "c is behind") && !strings.Contains(got, "c does not follow") {
			t.Errorf("a while c is behind: %q", got)
		}
		w.network.Heal()
		w.stoppable(w.nodes["b"], "a")
		w.crash("b")
		const want = "groups 0-4 would stop working, with 1 of 3 copies left: b does not answer"
		for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) { // until all groups have leaders again
			got := cost("a")
			if strings.HasPrefix(got, want) {
				break
			}
			if got == "" || time.Now().After(deadline) {
				t.Fatalf("a without b: %q", got)
			}
		}
		if _, err := w.nodes["a"].SafeToStop(t.Context(), "d"); err == nil || !strings.Contains(err.Error(), `no such node: "d"; the cluster has [a b c]`) {
			t.Errorf("an unknown node: %v", err)
		}
	})
}

// A new replica that has only the beginning of its log knows the members of long ago, and not
// itself. If it loses contact, it must not tell people that its group has lost a majority.
func TestNewReplicaKnowsNothing(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, name := range []string{"a", "b", "c"} {
			w.start(name, 3)
		}
		w.ready()
		stop := starts(w, func() *testNode { return w.nodes["a"] })
		time.Sleep(5 * time.Second)
		stop()
		w.crash("c")
		delete(w.disks, "c")
		w.network.SetLink("a", "c", peer.Fault{BytesPerSecond: 20_000})
		w.network.SetLink("b", "c", peer.Fault{BytesPerSecond: 20_000})
		c := w.start("c", 3)
		learns := func() *raftlog.Group {
			for _, group := range c.groups() {
				if len(group.Configuration()) > 0 && !slices.ContainsFunc(group.Configuration(), func(s raftlog.Server) bool { return s.ID == group.Server() }) {
					return group
				}
			}
			return nil
		}
		for deadline := time.Now().Add(time.Minute); learns() == nil; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatal("no replica has only the beginning of its log: nothing is tested")
			}
		}
		group := learns()
		w.network.Isolate([]peer.NodeID{"c"}, []peer.NodeID{"a", "b"})
		time.Sleep(5 * time.Second)
		if leader, _ := group.Leader(); leader != "" || learns() == nil {
			t.Fatal("the replica still hears from its leader: nothing is tested")
		}
		if slices.Contains(c.Replicas.Leaderless(), group) {
			t.Errorf("a new replica judges its group: %v", c.Serving(t.Context()))
		}
		w.network.Heal()
		w.serving("c")
	})
}

// With two nodes, the one that only follows is ready without a vote, and can always stop.
func TestSafeToStopOneOfTwo(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 1)
		w.ready()
		w.start("b", 0)
		w.ready()
		w.serving("a")
		w.serving("b")
		w.stoppable(w.nodes["b"], "b")
		cost, err := w.nodes["b"].SafeToStop(t.Context(), "a")
		if err != nil || strings.Join(cost.Reasons(), "\n") != "groups 0-4 would stop working, with 0 of 1 copies left" {
			t.Errorf("the voter: %v, %q", err, cost)
		}
	})
}
