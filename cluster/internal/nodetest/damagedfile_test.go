//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
)

// spoilState damages the first block of a node's state, lets the node find that, and returns the file.
func (w *testCluster) spoilState(name string) string {
	w.t.Helper()
	// A majority needs no third node, so this one may have applied nothing yet, and then has no table.
	w.eventually(w.nodes[name], name+" has applied all entries", everyGroup(func(p api.Partition) bool {
		var own, newest uint64
		for _, r := range p.Replicas {
			newest = max(newest, r.Applied)
			if r.Node == name {
				own = r.Applied
			}
		}
		return own > 0 && own == newest
	}))
	db := w.nodes[name].State().(*pebble.DB)
	flushed := db.Flush()
	levels, err := db.SSTables()
	if err := errors.Join(flushed, err); err != nil {
		w.t.Fatal(err)
	}
	path := fmt.Sprintf("/data/raft/state/%s.sst", slices.Concat(levels...)[0].BackingSSTNum)
	f, err := w.disks[name].OpenReadWrite(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		w.t.Fatal(err)
	}
	_, err = f.WriteAt([]byte("spoiled"), 10)
	if err := errors.Join(err, f.Close(), w.nodes[name].Scrub(w.t.Context())); err != nil {
		w.t.Fatal(err)
	}
	return path
}

func TestDamagedFileIsShown(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const step = "reprise cluster replace b"
		a, b, _ := w.start("a", 3), w.start("b", 3), w.start("c", 3)
		w.ready()
		w.run(a, a, startOf("chain", "before", 2))
		w.eventually(a, "b leads", func(d api.Cluster) bool {
			return slices.ContainsFunc(d.Partitions, func(p api.Partition) bool { return p.Leader == "b" })
		})
		path := w.spoilState("b")
		check := func(when string, wantStatus int) {
			t.Helper()
			time.Sleep(15 * time.Second) // simulated, so that the nodes can react to the damage
			d := w.eventually(a, "others lead", everyGroup(func(p api.Partition) bool { return p.Leader == "a" || p.Leader == "c" }))
			if n := d.Nodes[1]; !slices.Equal(n.DamagedFiles, []string{path}) || !strings.Contains(fmt.Sprint(n.Problems), step) || gathered(t, b)["reprise_damaged_files"] != 1 {
				t.Errorf("%s: %+v", when, n)
			}
			if status, body := asked(b, "/readyz"); status != wantStatus || !strings.Contains(body, path) || strings.Count(body, step) != 1 || b.Alive() != nil {
				t.Errorf("%s: ready: %d %s; alive: %v", when, status, body, b.Alive())
			}
			w.run(b, b, startOf("chain", when, 2))
		}
		check("found", 200)
		w.crash("b")
		b = w.start("b", 3) // a start needs that block
		check("restarted", 503)
		if _, err := a.CompactNode(t.Context(), "b"); errors.Is(err, cluster.ErrUnavailable) || !strings.Contains(fmt.Sprint(err), step) {
			t.Errorf("a compaction: %v", err)
		}
		if said := w.logged(); !strings.Contains(said, "file="+path) || strings.Contains(said, "stack trace") {
			t.Errorf("the log:\n%s", said)
		}
	})
}

// Nodes have their damage in different places, so one may be able to lead what another cannot.
func TestDamagedNodeStandsIn(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a, _, _ := w.start("a", 3), w.start("b", 3), w.start("c", 3)
		w.ready()
		for i := range 40 { // so that the last partition has blocks of its own
			w.run(a, a, startOf("chain", fmt.Sprint("run", i), 1))
		}
		for name := range w.nodes {
			w.spoilState(name)
		}
		time.Sleep(15 * time.Second) // simulated, so that the nodes can react to the damage
		last := w.eventually(a, "it has a leader", func(d api.Cluster) bool { return d.Partitions[4].Leader != "" }).Partitions[4]
		for range 5 {
			w.nodes[last.Leader].Replicas.Leading.Failed(last.ID, errors.New("a read has failed"))
		}
		w.eventually(a, "another node leads", func(d api.Cluster) bool {
			return d.Partitions[4].Leader != "" && d.Partitions[4].Leader != last.Leader
		})
	})
}
