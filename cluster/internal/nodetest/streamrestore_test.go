//go:build long

package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// A Go worker outlives its cluster, and claims its attempts in the restored one. They have written items that the
// backup lacks, so they must not go on there.
func TestRestoreTakesNoAttemptOfAWorker(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		old := w.start("a", 1)
		w.ready()
		r := reprise.NewRegistry()
		bindCountsUp(r)
		g := w.goWorker("w1", "a", r)
		ids := []string{"starts-again", "resumes"}
		for _, id := range ids {
			w.launch(old, startOf(countsUp.Name(), id, id == "resumes"))
		}
		pass(1500 * time.Millisecond)
		backup, _, _ := w.backUp(old)
		pass(500 * time.Millisecond)
		w.crash("a")
		pass(2 * testDeathDelay) // until the new node cannot meet it

		w.disks["x"] = vfs.NewMem()
		if _, err := cluster.Restore(t.Context(), cluster.RestoreConfig{Name: "x", DataDir: "/data", FS: w.disks["x"], Resume: true, Logger: w.logger()}, backup); err != nil {
			t.Fatal(err)
		}
		x := w.start("x", 1)
		g.moveTo(x) // before the new leaders ask which attempts run
		w.ready()
		for _, id := range ids {
			left, _, err := readCounted(w.within(5*time.Minute), x, refOf(id))
			if in := w.status(x, refOf(id)); err != nil || in.Status != history.Completed || len(left) != countedItems+1 {
				t.Errorf("%s is %v with %d items: %v; %v", id, in.Status, len(left), in.Failure, err)
				continue
			}
			for i, item := range left {
				if string(item.Value) != fmt.Sprint(i) {
					t.Fatalf("%s: item %d is %s", id, i, item.Value)
				}
			}
		}
	})
}
