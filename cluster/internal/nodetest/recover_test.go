//go:build long

package nodetest

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/raftlog"
)

// recovering is the configuration of a recovery from a node's disk.
func (w *testCluster) recovering(name string, lost ...string) cluster.RecoverConfig {
	return cluster.RecoverConfig{DataDirs: []string{"/data"}, Lost: lost, FS: w.disks[name]}
}

// inspect looks at the disk of a node.
func (w *testCluster) inspect(name string) cluster.StoppedNode {
	w.t.Helper()
	nodes, err := cluster.Inspect(w.recovering(name))
	if err != nil {
		w.t.Fatalf("inspect %s: %v", name, err)
	}
	return nodes[0]
}

// allVote says whether every group has so many voters, all there, and a leader.
func allVote(d api.Cluster, voters int) bool {
	return everyGroup(func(p api.Partition) bool {
		_, there := countVoters(p)
		return there == voters && len(p.Replicas) == voters && p.Leader != ""
	})(d)
}

// level says whether all replicas have applied the same.
func level(d api.Cluster) bool {
	for _, p := range d.Partitions {
		for _, r := range p.Replicas {
			if !r.Reachable || r.Applied != p.Replicas[0].Applied {
				return false
			}
		}
	}
	return true
}

// written makes a cluster of a, b and c with ended instances, the same on all three.
func (w *testCluster) written(count int) {
	w.t.Helper()
	a, b, c := w.start("a", 3), w.start("b", 3), w.start("c", 3)
	w.ready()
	for i := range count {
		w.run(a, b, startOf("chain", fmt.Sprint("x", i), 2))
	}
	w.eventually(c, "all three vote", func(d api.Cluster) bool { return allVote(d, 3) })
	w.eventually(c, "all three have the same", level)
}

// complete checks that the instances of written are there.
func (w *testCluster) complete(by *testNode, count int) {
	w.t.Helper()
	for i := range count {
		in, err := by.Status(w.within(time.Minute), api.StatusRequest{Instance: api.InstanceRef{Hub: "default", ID: history.InstanceID(fmt.Sprint("x", i))}})
		if err != nil || in.Status != history.Completed {
			w.t.Fatalf("x%d: %+v, %v", i, in, err)
		}
	}
}

// TestRecoverGoesOnFromTheSurvivor loses the disks of two nodes for ever.
func TestRecoverGoesOnFromTheSurvivor(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(8)
		for _, name := range []string{"b", "c"} {
			w.crash(name)
			delete(w.disks, name)
		}
		if _, err := cluster.Recover(w.recovering("a", "b", "c")); !errors.Is(err, cluster.ErrLocked) {
			t.Fatalf("while the node runs: %v", err)
		}
		w.crash("a")
		if r, err := cluster.PlanRecovery(w.recovering("a", "b", "c")); err != nil || len(r.Groups) != 5 || !r.Groups[0].Chosen {
			t.Fatalf("plan %+v: %v", r, err)
		}
		r, err := cluster.Recover(w.recovering("a", "b", "c"))
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range r.Groups {
			if g.Identity == "" || g.Identity.Lineage().Generation() != 1 {
				t.Errorf("group %d: %+v", g.Group, g)
			}
		}
		a := w.start("a", 3)
		w.ready()
		w.complete(a, 8)
		w.run(a, a, startOf("chain", "alone", 2))
		b, c := w.start("b", 0), w.start("c", 0)
		w.eventually(a, "all three vote again", func(d api.Cluster) bool { return allVote(d, 3) })
		w.ready()
		w.crash("a")
		w.complete(b, 8)
		w.run(b, c, startOf("chain", "without a", 2))
		if l := c.Layouts.Current(); l.Recovered != 1 || l.Version < 1<<20 {
			t.Errorf("layout %d of recovery %d", l.Version, l.Recovered)
		}
	})
}

// TestOldMajorityStops brings the lost nodes back with their disks, after the third
// one was recovered and has gone on. They must not serve beside it, but take part anew. What
// only their old replicas had is set aside.
func TestOldMajorityStops(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(4)
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		if _, err := cluster.Recover(w.recovering("a", "b", "c")); err != nil {
			t.Fatal(err)
		}
		a := w.start("a", 3)
		w.ready()
		w.run(a, a, startOf("chain", "after", 2))
		old := w.inspect("b")
		b, c := w.start("b", 3), w.start("c", 3)
		w.eventually(a, "all three vote again", func(d api.Cluster) bool { return allVote(d, 3) })
		w.complete(b, 4)
		w.run(c, b, startOf("chain", "by way of c", 2))
		for _, r := range old.Replicas {
			if s := b.groups()[uint32(r.Group)].Stats(); s.Server == r.Server || s.Server.Lineage() == "" {
				t.Errorf("group %d: the old replica %s is %s", r.Group, r.Server, s.Server)
			}
			id, _, _ := strings.Cut(string(r.Server), "@")
			dir := fmt.Sprintf("/data/raft/aside/%d-%s", r.Group, id)
			s, err := raftlog.OpenStopped(raftlog.StoppedConfig{Self: "b", Dir: dir, FS: w.disks["b"]})
			if err != nil {
				t.Fatal(err)
			}
			if aside := s.Replicas(); len(aside) != 1 || aside[0].Server != r.Server || aside[0].LastIndex < r.LastIndex {
				t.Errorf("%s has %+v, want %+v", dir, aside, r)
			}
			if err := s.Close(); err != nil {
				t.Error(err)
			}
		}
	})
}

// TestRecoverOnTwoNodes loses two of four nodes. Some groups have lost their majority
// and are recovered, each on the node that is left of it; the others elect as ever.
func TestRecoverOnTwoNodes(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		nodes := []string{"a", "b", "c", "d"}
		for _, name := range nodes {
			w.start(name, 4)
		}
		w.ready()
		for i := range 8 {
			w.run(w.nodes["a"], w.nodes["d"], startOf("chain", fmt.Sprint("x", i), 2))
		}
		w.eventually(w.nodes["a"], "all vote", func(d api.Cluster) bool { return allVote(d, 3) && level(d) })
		// On d there is a blank replica of each group that is elsewhere, as if a node
		// had been asked to make it and its group had thought better of it.
		l := w.nodes["d"].Layouts.Current()
		var stray []uint32
		for _, g := range l.Groups() {
			if p, _ := l.Group(g); !slices.Contains(p.Replicas, "d") {
				if _, err := local.MethodEnsure.Call(t.Context(), w.nodes["d"].RPC, "d", local.ReplicaRequest{Cluster: l.Cluster, Group: g}); err != nil {
					t.Fatal(err)
				}
				stray = append(stray, g)
			}
		}
		for _, name := range nodes {
			w.crash(name)
		}
		a, d := w.inspect("a"), w.inspect("d")
		recovered := map[uint32]string{}
		for name, report := range map[string]cluster.StoppedNode{"a": d, "d": a} {
			cfg := w.recovering(name, "b", "c")
			cfg.Reports = []cluster.StoppedNode{report}
			r, err := cluster.Recover(cfg)
			if err != nil && !errors.Is(err, cluster.ErrRecoveryRefused) {
				t.Fatal(err)
			}
			for _, g := range r.Groups {
				if g.Identity != "" {
					recovered[uint32(g.Group)] += name
				}
			}
		}
		for _, g := range l.Groups() {
			want, left := "", []string{}
			p, _ := l.Group(g)
			for _, name := range p.Replicas {
				if name == "a" || name == "d" {
					left = append(left, string(name))
				}
			}
			if len(left) == 1 {
				want = left[0]
			}
			if recovered[g] != want {
				t.Errorf("group %d with replicas on %v was recovered on %q, want %q", g, p.Replicas, recovered[g], want)
			}
		}
		if len(recovered) == 0 || len(recovered) == len(l.Groups()) || len(stray) == 0 {
			t.Fatalf("%d of %d groups recovered, %d stray replicas: the test is void", len(recovered), len(l.Groups()), len(stray))
		}
		delete(w.disks, "b")
		delete(w.disks, "c")
		w.start("a", 0)
		w.start("d", 0)
		w.ready()
		w.complete(w.nodes["d"], 8)
		w.eventually(w.nodes["a"], "stray replicas are gone where a group was recovered", func(api.Cluster) bool {
			groups := w.nodes["d"].groups()
			for _, g := range stray {
				if recovered[g] != "" && groups[g] != nil {
					return false
				}
			}
			return true
		})
		w.start("b", 0)
		w.start("c", 0)
		w.eventually(w.nodes["a"], "all vote again", func(d api.Cluster) bool { return allVote(d, 3) })
		w.complete(w.nodes["b"], 8)
		w.run(w.nodes["b"], w.nodes["c"], startOf("chain", "after", 2))
	})
}

// TestRecoveredTwice recovers the groups on two nodes separately. Nobody can tell who
// is right: both say so, and neither takes the other in or stops it.
func TestRecoveredTwice(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(2)
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		for name, lost := range map[string][]string{"a": {"b", "c"}, "b": {"a", "c"}} {
			if _, err := cluster.Recover(w.recovering(name, lost...)); err != nil {
				t.Fatal(err)
			}
		}
		log := &safeBuffer{}
		w.log = log
		a, b := w.start("a", 0), w.start("b", 0)
		time.Sleep(30 * time.Second) // elections, and several rounds of reconciliation
		for _, n := range []*testNode{a, b} {
			for g, group := range n.groups() {
				if s := group.Stats(); s.Role != "leader" || len(s.Servers) != 1 {
					t.Errorf("%s, group %d: %+v", n.self, g, s)
				}
			}
		}
		for _, said := range []string{"node=a group=0", "node=b group=0", "node=b group=4"} {
			if !slices.ContainsFunc(strings.Split(log.String(), "\n"), func(line string) bool {
				return strings.Contains(line, "A GROUP WAS RECOVERED TWICE") && strings.Contains(line, said)
			}) {
				t.Errorf("the log does not say it for %q:\n%s", said, log)
			}
		}
		if r, err := cluster.PlanRecovery(cluster.RecoverConfig{DataDirs: []string{"/data"}, FS: w.disks["c"], Lost: []string{"a", "b"}}); err != nil || !r.Groups[0].Chosen {
			t.Errorf("c alone: %+v, %v", r, err)
		}
	})
}

// safeBuffer is a buffer for several goroutines.
type safeBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *safeBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *safeBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// TestRecoveryIsRefused asks for what must not be done.
func TestRecoveryIsRefused(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(4)
		w.crash("c") // c's log ends here
		for i := range 4 {
			w.run(w.nodes["a"], w.nodes["b"], startOf("chain", fmt.Sprint("later", i), 4))
		}
		w.crash("a")
		w.crash("b")
		a, b, c := w.inspect("a"), w.inspect("b"), w.inspect("c")
		var carried []cluster.StoppedNode
		if err := json.Unmarshal(route.MustJSON([]cluster.StoppedNode{b, c}), &carried); err != nil {
			t.Fatal(err)
		}
		b, c = carried[0], carried[1]
		foreign, newer := b, b
		foreign.Cluster, newer.Format = "another", newer.Format+1
		with := func(cfg cluster.RecoverConfig, reports ...cluster.StoppedNode) cluster.RecoverConfig {
			cfg.Reports = reports
			return cfg
		}
		only := func(cfg cluster.RecoverConfig, groups ...uint32) cluster.RecoverConfig {
			cfg.Groups = groups
			return cfg
		}
		for name, c := range map[string]struct {
			cfg  cluster.RecoverConfig
			is   error
			says string
		}{
			"nothing is called lost":    {w.recovering("a"), cluster.ErrRecoveryRefused, "with b, c"},
			"one is called lost":        {w.recovering("a", "b"), cluster.ErrRecoveryRefused, "groups 0-4: it may have a majority with c"},
			"a majority is shown":       {with(w.recovering("a", "c"), b), cluster.ErrRecoveryRefused, "a majority of its voters is intact"},
			"lost and shown":            {w.recovering("a", "a", "b", "c"), cluster.ErrRecoveryRefused, "a is called lost, and is shown"},
			"a group that is not there": {only(w.recovering("a", "b", "c"), 9), cluster.ErrRecoveryRefused, "group 9"},
			"a node that is not there":  {w.recovering("a", "b", "d"), cluster.ErrConfig, `lost node "d"`},
			"shown twice":               {with(w.recovering("a", "b", "c"), a), cluster.ErrConfig, "shown twice"},
			"another cluster":           {with(w.recovering("a", "c"), foreign), cluster.ErrOtherCluster, "another"},
			"a newer report":            {with(w.recovering("a", "c"), newer), cluster.ErrConfig, "format 2"},
			"no directory":              {cluster.RecoverConfig{Lost: []string{"b"}}, cluster.ErrConfig, "no data directory"},
			"not a data directory":      {cluster.RecoverConfig{DataDirs: []string{"/"}, FS: w.disks["a"]}, cluster.ErrConfig, `no file "node"`},
		} {
			if _, err := cluster.Recover(c.cfg); !errors.Is(err, c.is) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: %v\nwant %v: %s", name, err, c.is, c.says)
			}
		}
		if after := w.inspect("a"); string(route.MustJSON(after.Replicas)) != string(route.MustJSON(a.Replicas)) {
			t.Errorf("a refused recovery changed\n%s\ninto\n%s", route.MustJSON(a.Replicas), route.MustJSON(after.Replicas))
		}
		longestElsewhere(t, w, a, c)
	})
}

// longestElsewhere gives the groups a fourth voter d and calls it and b lost: of a and
// c, which are no majority then, only the one with the longer log can be recovered.
func longestElsewhere(t *testing.T, w *testCluster, a, c cluster.StoppedNode) {
	widen := func(n cluster.StoppedNode) cluster.StoppedNode {
		var out cluster.StoppedNode
		if err := json.Unmarshal(route.MustJSON(n), &out); err != nil {
			t.Fatal(err)
		}
		for i := range out.Replicas {
			out.Replicas[i].Servers = append(out.Replicas[i].Servers, raftlog.Server{ID: "d@d", Voter: true})
		}
		return out
	}
	cfg := w.recovering("c", "b", "d")
	cfg.Reports = []cluster.StoppedNode{widen(a)}
	var longer uint32
	for i, r := range a.Replicas {
		if r.LastIndex > c.Replicas[i].LastIndex {
			longer = uint32(r.Group)
		}
	}
	if longer == 0 {
		t.Fatal("a's logs are no longer than c's: the test is void")
	}
	cfg.Groups = []uint32{longer}
	if _, err := cluster.Recover(cfg); !errors.Is(err, cluster.ErrRecoveryRefused) || !strings.Contains(err.Error(), "a has the longest log of those shown") {
		t.Errorf("from the shorter log: %v", err)
	}
	if before := w.inspect("c"); string(route.MustJSON(before.Replicas)) != string(route.MustJSON(c.Replicas)) {
		t.Error("a refused recovery changed something")
	}
}

// TestInspectChangesNothing looks where there is nothing to recover.
func TestInspectChangesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.start("a", 3) // it waits for others
		w.crash("a")
		n := w.inspect("a")
		if n.Cluster != "" || n.Name != "a" || len(n.Replicas) != 0 {
			t.Errorf("a blank node: %+v", n)
		}
		if _, err := cluster.Recover(w.recovering("a")); !errors.Is(err, cluster.ErrRecoveryRefused) || !strings.Contains(err.Error(), "have no replicas") {
			t.Errorf("recover a blank node: %v", err)
		}
		empty := vfs.NewMem()
		if err := empty.MkdirAll("/data", 0o755); err != nil {
			t.Fatal(err)
		}
		if _, err := cluster.Inspect(cluster.RecoverConfig{DataDirs: []string{"/data"}, FS: empty}); !errors.Is(err, cluster.ErrConfig) {
			t.Errorf("an empty directory: %v", err)
		}
		if names, _ := empty.List("/data"); len(names) > 0 {
			t.Errorf("looking made %v", names)
		}
	})
}
