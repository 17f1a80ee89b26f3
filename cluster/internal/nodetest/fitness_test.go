//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/leader"
)

// failingLog refuses all proposals, like a node that cannot work with the data of its group.
type failingLog struct{ leader.Log }

func (failingLog) Propose([]byte) (uint64, error) { return 0, errors.New("this program is too old") }

// leaderships returns how often the replicas of a node have led.
func (n *testNode) leaderships() (sum uint64) {
	for _, r := range n.Replicas.All() {
		sum += r.Group.Stats().Leaderships
	}
	return sum
}

// TestFailingLeaderGivesWay: a node fails to lead, again and again and at once. The others lead in
// its place, and it leads again when it works.
func TestFailingLeaderGivesWay(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	bubble(t, func(t *testing.T, w *testCluster) {
		broken := make(map[string]*atomic.Bool)
		w.configure = func(c *cluster.Config) {
			sick := &atomic.Bool{}
			broken[c.Name] = sick
			c.TuneLeader = func(l *leader.Config) {
				if sick.Load() {
					l.Log = failingLog{l.Log}
				}
			}
		}
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["b"], "leaders are spread", spreadAsPreferred)
		led := func(during func()) map[string]uint64 {
			count := make(map[string]uint64)
			for name, n := range w.nodes {
				count[name] -= n.leaderships()
			}
			during()
			for name, n := range w.nodes {
				count[name] += n.leaderships()
			}
			return count
		}
		broken["a"].Store(true)
		w.nodes["a"].HandOver(t.Context()) // it soon leads again, with the log that fails
		count := led(func() {
			for i := range 15 {
				w.run(w.nodes["b"], w.nodes["c"], startOf("chain", fmt.Sprint("chain", i), 2))
				time.Sleep(time.Minute) // 15 of them are a quarter of an hour
			}
		})
		if count["a"] > 30 {
			t.Errorf("the broken node has led %d times in a quarter of an hour", count["a"])
		}
		d := w.eventually(w.nodes["b"], "others lead", func(d api.Cluster) bool { return leads(d)[""] == 0 })
		if problems := strings.Join(d.Nodes[0].Problems, "\n"); !strings.Contains(problems, "failed to lead") || !strings.Contains(problems, "too old") {
			t.Errorf("the status of the node says %q", problems)
		}

		// Where no node can lead, all try again, but seldom.
		for _, b := range broken {
			b.Store(true)
		}
		for _, n := range w.nodes {
			n.HandOver(t.Context())
		}
		count = led(func() {
			if _, err := w.nodes["a"].StartInstance(w.within(15*time.Minute), startOf("fan", "early", 3)); err == nil {
				t.Error("an orchestration was started, though no node can lead")
			}
		})
		for name, n := range count {
			if n > 4*60 {
				t.Errorf("%s has led %d times in a quarter of an hour", name, n)
			}
		}
		for _, b := range broken {
			b.Store(false)
		}
		w.run(w.nodes["a"], w.nodes["c"], startOf("fan", "late", 3))
		time.Sleep(maxLeadPause) // until no failure counts any more
		w.eventually(w.nodes["b"], "leaders are spread again", spreadAsPreferred)
	})
}

// TestSlowDiskLeadsNothing: a node whose disk is much slower than the others gives its leaderships
// away, and gets them back when the disk has recovered.
func TestSlowDiskLeadsNothing(t *testing.T) {
	dose.FullOnly(t, "it simulates many minutes of a cluster")
	for _, fsync := range []time.Duration{100 * time.Millisecond, 3 * time.Second} {
		t.Run(fsync.String(), func(t *testing.T) { testSlowDiskLeadsNothing(t, fsync) })
	}
}

func testSlowDiskLeadsNothing(t *testing.T, fsync time.Duration) {
	bubble(t, func(t *testing.T, w *testCluster) {
		disks := make(map[string]*slowDisk)
		w.configure = func(c *cluster.Config) {
			disks[c.Name] = &slowDisk{FS: c.FS}
			c.FS = disks[c.Name]
		}
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["b"], "leaders are spread", spreadAsPreferred)
		// Pebble holds a mutex while it begins a new WAL, so a slow fsync at that moment would stop the bubble's time.
		// Its first WALs are short. These inputs fill them, and leave one with room for the rest of the test. Each is too
		// short for a file of values.
		for i := range 128 {
			filler := startOf("chain", fmt.Sprint("filler", i), 0)
			filler.Input = append(filler.Input, strings.Repeat(" ", 16<<10)...)
			w.run(w.nodes["b"], w.nodes["c"], filler)
		}
		for _, d := range disks {
			d.fsync.Store(int64(time.Millisecond))
			defer d.fsync.Store(0)
		}
		count := 0
		work := func(what string, until func(api.Cluster) bool) api.Cluster {
			t.Helper()
			for range 400 {
				d, err := w.nodes["b"].Describe(t.Context())
				if err == nil && until(d) {
					return d
				}
				count++
				w.run(w.nodes["b"], w.nodes["c"], startOf("chain", fmt.Sprint("chain", count), 1))
				time.Sleep(time.Second) // one orchestration a second, so that there is some fsync to measure
			}
			t.Fatalf("%s does not become true", what)
			return api.Cluster{}
		}
		disks["a"].fsync.Store(int64(fsync))
		d := work("a leads nothing", func(d api.Cluster) bool { return leads(d)["a"] == 0 && leads(d)[""] == 0 })
		if problems := strings.Join(d.Nodes[0].Problems, "\n"); !strings.Contains(problems, "disk is slow") {
			t.Errorf("the status of the node says %q", problems)
		}
		end := time.Now().Add(3 * time.Minute)
		work("three minutes pass", func(d api.Cluster) bool {
			if leads(d)["a"] > 0 {
				t.Errorf("a leads with a slow disk: %v", leads(d))
			}
			return time.Now().After(end)
		})
		idle := func() api.Cluster {
			time.Sleep(2 * time.Minute) // enough to recover
			d, err := w.nodes["b"].Describe(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return d
		}
		if d := idle(); leads(d)["a"] > 0 {
			t.Errorf("a leads an idle cluster with a slow disk: %v", leads(d))
		}
		disks["a"].fsync.Store(int64(time.Millisecond))
		if problems := idle().Nodes[0].Problems; len(problems) > 0 {
			t.Errorf("an idle node with a fast disk says %q", problems)
		}
		w.eventually(w.nodes["b"], "leaders are spread again", spreadAsPreferred)
	})
}
