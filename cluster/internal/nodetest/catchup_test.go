//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/raftlog"
)

func TestReplacedNodeShowsItsProgress(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) {
			c.TuneRaft = func(c *raftlog.Config) { c.SnapshotRate, c.CompactAtOnce = 100, true }
		}
		for _, name := range []string{"n1", "n2"} {
			w.crash(name)
			w.start(name, 0)
			w.ready()
			if _, err := w.nodes[name].CompactNode(w.within(time.Minute), name); err != nil {
				t.Fatal(err)
			}
		}
		w.crash("n3")
		delete(w.disks, "n3")
		w.start("n3", 0)
		w.eventually(w.nodes["n1"], "n3 gets a snapshot", func(d api.Cluster) bool {
			return !everyGroup(func(p api.Partition) bool {
				return !slices.ContainsFunc(p.Replicas, func(r api.Replica) bool { return r.Node == "n3" && r.CatchUp.Stage == "snapshot" })
			})(d)
		})
		if m := "reprise_raft_followers_behind"; gathered(t, w.nodes["n1"])[m]+gathered(t, w.nodes["n2"])[m] == 0 {
			t.Errorf("%s is 0", m)
		}
		w.eventually(w.nodes["n1"], "all replicas vote", everyGroup(func(p api.Partition) bool {
			return len(p.Replicas) == 3 && !slices.ContainsFunc(p.Replicas, func(r api.Replica) bool {
				return !r.Voter || !r.Reachable || r.CatchUp.Stage != ""
			})
		}))
	})
}

// duringCopy runs a test while the replaced node c gets a snapshot of the only partition, which takes 100 seconds.
// Afterwards c must get its votes.
func duringCopy(t *testing.T, test func(w *theatre, sender, other string, fsyncDelay *atomic.Int64)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		delays := map[string]*atomic.Int64{"a": {}, "b": {}, "c": {}}
		w.configure = func(c *cluster.Config) {
			delay := delays[c.Name]
			c.Partitions = 1
			c.TuneRaft = func(c *raftlog.Config) {
				c.SnapshotRate, c.CompactAtOnce = 20_000, true
				observe := c.TimeFsync // an fsync that slept under a mutex would stop the simulated time
				c.TimeFsync = func(time.Duration) { observe(time.Millisecond + time.Duration(delay.Load())) }
			}
		}
		w.three()
		random, ballast := rand.NewChaCha8([32]byte{}), make([]byte, 150_000)
		for i := range 10 {
			_, _ = random.Read(ballast) // never fails
			w.launch(w.nodes["a"], startOf("chain", fmt.Sprint("ballast", i), ballast))
		}
		for _, name := range []string{"a", "b"} {
			if _, err := w.nodes[name].CompactNode(w.within(time.Minute), name); err != nil {
				t.Fatal(err)
			}
		}
		w.crash("c")
		delete(w.disks, "c")
		w.start("c", 0)
		d := w.eventually(w.nodes["a"], "the copy is under way", func(d api.Cluster) bool {
			return slices.ContainsFunc(d.Partitions[1].Replicas, func(r api.Replica) bool { return r.CatchUp.TimeLeft > 0 })
		})
		sender := d.Partitions[1].Leader
		other := map[string]string{"a": "b", "b": "a"}[sender]
		test(&theatre{testCluster: w, ports: map[string]theatrePort{}}, sender, other, delays[sender])
		time.Sleep(time.Minute) // a new snapshot takes almost as long as eventually waits
		w.eventually(w.nodes[other], "c votes", everyGroup(func(p api.Partition) bool {
			return slices.ContainsFunc(p.Replicas, func(r api.Replica) bool { return r.Node == "c" && r.Voter && r.Reachable })
		}))
	})
}

func TestCopyOutlastsTheSlowDiskThatItCauses(t *testing.T) {
	dose.FullOnly(t, "it simulates minutes of a cluster")
	duringCopy(t, func(w *theatre, sender, other string, fsyncDelay *atomic.Int64) {
		fsyncDelay.Store(int64(40 * time.Millisecond))
		for i := range 30 {
			w.run(w.nodes[other], w.nodes[other], startOf("chain", fmt.Sprint("chain", i), 1))
			time.Sleep(time.Second) // so that each check has fsyncs to measure
		}
		w.open(other)
		d, err := w.via(other).Cluster(w.t.Context())
		if err != nil || gathered(w.t, w.nodes[sender])["reprise_disk_slow"] != 1 {
			w.t.Fatalf("the disk does not count as slow, or %v", err)
		}
		if p := d.Partitions[1]; p.Leader != sender || !slices.ContainsFunc(p.Replicas, func(r client.Replica) bool {
			return r.CatchUp.Stage == "snapshot" && r.CatchUp.DoneBytes > 0 && r.CatchUp.LeftBytes > 0 && r.CatchUp.TimeLeft > 0
		}) {
			w.t.Errorf("want that %s goes on with its snapshot: %+v", sender, p)
		}
	})
}

func TestCopyDoesNotDelayAStop(t *testing.T) {
	dose.FullOnly(t, "it simulates minutes of a cluster")
	duringCopy(t, func(w *theatre, sender, _ string, _ *atomic.Int64) {
		for _, name := range []string{"c", sender} {
			if took := w.stopNodes(w.within(time.Minute), 0, name); took > 15*time.Second {
				w.t.Errorf("the stop of %s took %v", name, took)
			}
			w.start(name, 0)
			time.Sleep(20 * time.Second) // until the next snapshot is under way
		}
	})
}

func TestCopyDoesNotDelayADrain(t *testing.T) {
	dose.FullOnly(t, "it simulates minutes of a cluster")
	duringCopy(t, func(w *theatre, sender, other string, _ *atomic.Int64) { w.drain(other, sender) })
}

func TestCompactionOfANodeThatIsDownIsUnavailable(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		w.crash("n3")
		if _, err := w.nodes["n1"].CompactNode(w.within(time.Minute), "n3"); !errors.Is(err, cluster.ErrUnavailable) {
			t.Errorf("got %v, want ErrUnavailable", err)
		}
	})
}
