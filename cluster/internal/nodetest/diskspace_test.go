//go:build long

package nodetest

import (
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

const (
	diskSize = 100 << 30
	diskFine = 50 << 30
	diskLow  = 1 << 30
	diskNone = 100 << 20

	diskPause = 2 * time.Second // how often a node looks at its disk
)

// setFree changes the free space on the disks of nodes, and waits until everybody knows.
func (w *testCluster) setFree(free uint64, nodes ...string) {
	for _, name := range nodes {
		w.disks[name].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: free, TotalBytes: diskSize, UsedBytes: diskSize - free})
	}
	time.Sleep(2*diskPause + 2*time.Second) // the leaders ask once a second
}

// withDisks gives nodes disks that know their space.
func (w *testCluster) withDisks(nodes ...string) {
	for _, name := range nodes {
		w.disks[name] = vfs.NewMem()
	}
	w.setFree(diskFine, nodes...)
}

// All disks get full together. Then nothing new starts, what exists goes on, and callers learn
// why. If nearly nothing is left, everything waits, and continues when there is space.
func TestFullDisks(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		names := []string{"a", "b", "c"}
		w.withDisks(names...)
		for _, name := range names {
			w.start(name, 3)
		}
		w.ready()
		a := w.nodes["a"]
		waits := startOf("list", "waits", collection{Want: 1})
		if _, err := a.StartInstance(t.Context(), waits); err != nil {
			t.Fatal(err)
		}
		w.serving("a")
		if status, text := asked(a, "/readyz"); status != http.StatusOK || text != "ok\n" {
			t.Errorf("with enough space: %d %s", status, text)
		}

		// One full disk is like one dead node.
		w.setFree(diskNone, "b")
		w.run(a, a, startOf("chain", "one full disk", 1))

		w.setFree(diskLow, "a")
		if _, err := a.StartInstance(t.Context(), startOf("chain", "refused", 1)); !errors.Is(err, api.ErrNoSpace) {
			t.Errorf("a start with two full disks: %v", err)
		}
		if _, err := a.StartInstance(t.Context(), waits); err != nil {
			t.Errorf("the repetition of a start that was done: %v", err)
		}
		w.serving("a")
		if status, text := asked(a, "/readyz"); status != http.StatusOK || text != "ok\nthe disk is nearly full: make space\n" {
			t.Errorf("with little space: %d %s", status, text)
		}
		if text := w.logged(); !strings.Contains(text, "disk is nearly full") || !strings.Contains(text, "DISK IS FULL") {
			t.Error("nobody logged that disks are full")
		}
		if d, err := a.Describe(t.Context()); err != nil || !d.Nodes[0].DiskLow || d.Nodes[0].DiskFull || !d.Nodes[1].DiskFull || d.Nodes[2].DiskLow || d.Nodes[2].DiskFree != diskFine {
			t.Errorf("%v, %s", err, route.MustJSON(d.Nodes))
		}
		want := []string{"the disk of node a is nearly full", "the disk of node b is full"}
		if o, err := a.Overview(t.Context(), history.DefaultTaskHub); err != nil || !slices.Equal(o.NodeProblems, want) {
			t.Errorf("the overview has %q: %v", o.NodeProblems, err)
		}

		// What exists can end.
		raise := func(id string) error {
			return a.Raise(t.Context(), api.RaiseRequest{Instance: waits.Instance, Name: "item", Data: history.Payload("1"), Identity: api.RequestIdentity{ID: id, Sent: time.Now()}})
		}
		w.setFree(diskNone, "a", "c")
		if err := raise("full"); !errors.Is(err, api.ErrNoSpace) {
			t.Errorf("an event with full disks: %v", err)
		}
		w.setFree(diskLow, names...)
		if err := raise("low"); err != nil {
			t.Errorf("an event with little space: %v", err)
		}
		in, err := a.Wait(w.within(time.Minute), api.WaitRequest{Instance: waits.Instance, Ended: true, Payloads: true})
		if err != nil || string(in.Output) != "[1]" {
			t.Errorf("%v, %s", err, in.Output)
		}
		w.setFree(diskFine, names...)
		w.run(a, a, startOf("chain", "refused", 1))
	})
}
