//go:build long

package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// copyFiles copies a directory of a running node file by file, as tar does. between is called
// before each file, so that files do not fit each other.
func copyFiles(t *testing.T, from, to vfs.FS, dir string, between func()) {
	t.Helper()
	names, err := from.List(dir)
	if err == nil {
		err = to.MkdirAll(dir, 0o755)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		path := from.PathJoin(dir, name)
		info, err := from.Stat(path)
		switch {
		case err != nil:
			continue // deleted meanwhile
		case info.IsDir():
			copyFiles(t, from, to, path, between)
			continue
		}
		between()
		f, err := from.Open(path)
		if err != nil {
			continue
		}
		content, err := io.ReadAll(f)
		if err == nil {
			err = f.Close()
		}
		if err == nil {
			err = writeFile(to, path, content)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func writeFile(fs vfs.FS, path string, content []byte) error {
	f, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}

// cutFile removes bytes from the end of a file. The zeros after the last record of a log do not count.
func cutFile(t *testing.T, fs vfs.FS, path string, count int) {
	t.Helper()
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	content, err := io.ReadAll(f)
	if err == nil {
		content = bytes.TrimRight(content, "\x00")
		err = errors.Join(f.Close(), fs.Remove(path), writeFile(fs, path, content[:max(len(content)-count, 0)]))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// healAll starts the nodes on their disks, recovers what does not work by itself, as a person would
// do it, and returns how many groups were recovered.
func healAll(w *testCluster, names ...string) (recovered int) {
	w.t.Helper()
	for _, name := range names {
		w.start(name, 0)
	}
	time.Sleep(20 * time.Second) // enough for elections and for the replacement of replicas
	var down []uint32
	d, err := w.nodes["a"].Describe(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	for _, p := range d.Partitions {
		if p.Leader == "" {
			down = append(down, p.ID)
		}
	}
	if len(down) > 0 {
		if said := w.logged(); !strings.Contains(said, "GROUPS HAVE NO LEADER") || !strings.Contains(said, "reprise recover --help") {
			w.t.Errorf("the log does not say what to do:\n%s", said)
		}
		reports := make(map[string]cluster.StoppedNode)
		for _, name := range names {
			w.crash(name)
		}
		for _, name := range names {
			reports[name] = w.inspect(name)
		}
		for _, name := range names {
			cfg := w.recovering(name)
			for other, report := range reports {
				if other != name {
					cfg.Reports = append(cfg.Reports, report)
				}
			}
			r, err := cluster.Recover(cfg)
			if err != nil && !errors.Is(err, cluster.ErrRecoveryRefused) {
				w.t.Fatal(err)
			}
			for _, g := range r.Groups {
				if g.Identity != "" && g.Missing != "" {
					w.t.Errorf("group %d was recovered without consent: %s", g.Group, g.Missing)
				}
			}
			cfg.AcceptDamaged = true
			more, err := cluster.Recover(cfg)
			if err != nil && !errors.Is(err, cluster.ErrRecoveryRefused) {
				w.t.Fatal(err)
			}
			for _, g := range append(r.Groups, more.Groups...) {
				if g.Identity != "" {
					recovered++
				}
			}
		}
		if recovered != len(down) {
			w.t.Errorf("%d groups were down, and %d were recovered", len(down), recovered)
		}
		for _, name := range names {
			w.start(name, 0)
		}
	}
	w.ready()
	w.eventually(w.nodes["a"], "all three vote again", func(d api.Cluster) bool { return allVote(d, 3) })
	return recovered
}

// missing returns how many of the instances x0 to x<count-1> do not exist.
func (w *testCluster) missing(count int) (missing int) {
	w.t.Helper()
	for i := range count {
		req := api.StatusRequest{Instance: startOf("chain", fmt.Sprint("x", i), 0).Instance}
		switch _, err := w.nodes["b"].Status(w.within(time.Minute), req); {
		case errors.Is(err, api.ErrNotFound):
			missing++
		case err != nil:
			w.t.Fatal(err)
		}
	}
	return missing
}

// TestCopiesOfLiveNodes copies the data directories of three running nodes file by file, one node
// after the other, and starts the copies elsewhere. Almost everything must be there.
func TestCopiesOfLiveNodes(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		const count = 40
		w.written(count)
		copies := make(map[string]*vfs.MemFS)
		more := 0
		for _, name := range []string{"a", "b", "c"} {
			copies[name] = vfs.NewMem()
			files := 0
			copyFiles(t, w.disks[name], copies[name], "/data", func() {
				time.Sleep(200 * time.Millisecond) // copying takes time
				if files++; files%3 == 0 {
					w.run(w.nodes["a"], w.nodes["b"], startOf("chain", fmt.Sprint("more", more), 1))
					more++
				}
			})
		}
		for _, name := range []string{"a", "b", "c"} {
			w.crash(name)
		}
		w.disks = copies
		recovered := healAll(w, "a", "b", "c")
		if lost := w.missing(count); lost > 0 {
			t.Errorf("%d of %d instances are gone; they had ended before the copies were made", lost, count)
		}
		t.Logf("%d of 5 groups were recovered", recovered)
	})
}

// TestLogsCutOnAllNodes removes the end of the log store on all nodes at once, as a power failure
// does if the disks lie about what they have written.
func TestLogsCutOnAllNodes(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		const count = 40
		w.written(count)
		copies := make(map[string]*vfs.MemFS)
		for name, disk := range w.disks {
			copies[name] = vfs.NewMem()
			copyFiles(t, disk, copies[name], "/data", func() {})
		}
		for _, name := range []string{"a", "b", "c"} {
			w.network.Crash(peer.NodeID(name))
			w.crash(name)
			w.disks[name] = copies[name]
			logs, err := copies[name].List("/data/raft/log")
			if err != nil {
				t.Fatal(err)
			}
			for _, file := range logs {
				if strings.HasSuffix(file, ".log") {
					cutFile(t, copies[name], "/data/raft/log/"+file, 1500)
				}
			}
		}
		if recovered := healAll(w, "a", "b", "c"); recovered == 0 {
			t.Error("no group had to be recovered: the test is void")
		}
		if lost := w.missing(count); lost > 4 {
			t.Errorf("%d of %d instances are gone", lost, count)
		}
	})
}

// TestRestoredDisk gives a node a copy of its disk from before most of the work. The node must not
// vote for a leader without that work, and must become a full member again by itself.
func TestRestoredDisk(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(4)
		time.Sleep(5 * time.Second) // until the others know how old the disk is
		old := vfs.NewMem()
		copyFiles(t, w.disks["c"], old, "/data", func() {})
		for i := 4; i < 20; i++ {
			w.run(w.nodes["a"], w.nodes["b"], startOf("chain", fmt.Sprint("x", i), 2))
		}
		time.Sleep(5 * time.Second) // until the others know that it is older now
		before := w.nodes["c"].groups()
		w.crash("c")
		w.disks["c"] = old
		c := w.start("c", 0)
		w.eventually(c, "all replicas of the old disk are replaced and vote", func(d api.Cluster) bool {
			for g, group := range c.groups() {
				if group.Server() == before[g].Server() && g != 0 {
					return false
				}
			}
			return allVote(d, 3)
		})
		w.crash("a") // what c has counts now
		w.ready()
		if lost := w.missing(20); lost > 0 {
			t.Errorf("%d of 20 instances are gone", lost)
		}
	})
}

// TestLateDrop: a group removes a replica and adds it again. The message about the removal arrives
// only then. It must not delete the replica.
func TestLateDrop(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.written(1)
		d, err := w.nodes["a"].Describe(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		leads := w.nodes[d.Partitions[1].Leader]
		g := d.Partitions[1].ID
		group := leads.groups()[g]
		follower := w.nodes["a"]
		if follower == leads {
			follower = w.nodes["b"]
		}
		id := follower.groups()[g].Server()
		if err := group.RemoveServer(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		drop := local.ReplicaRequest{Cluster: d.ID, Group: g, Server: id, After: group.Stats().LastIndex}
		w.eventually(leads, "it votes again", func(d api.Cluster) bool { return allVote(d, 3) })
		if _, err := local.MethodDrop.Call(t.Context(), leads.RPC, follower.self, drop); err != nil {
			t.Fatal(err)
		}
		if r := follower.groups()[g]; r == nil || r.Server() != id {
			t.Fatalf("the replica was deleted: %v", r)
		}
		drop.After = group.Stats().LastIndex
		if _, err := local.MethodDrop.Call(t.Context(), leads.RPC, follower.self, drop); err != nil {
			t.Fatal(err)
		}
		if r := follower.groups()[g]; r != nil {
			t.Fatalf("a replica that was removed is still there: %s", r.Server())
		}
	})
}
