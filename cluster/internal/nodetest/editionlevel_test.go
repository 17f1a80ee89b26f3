//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// Only one node has the code, so that leaders also get the reason from another process.
func TestEditionWaitsForTheUpgrade(t *testing.T) {
	modern := reprise.NewOrchestrator[int, int]("modern").Edition(2)
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, node string) {
			if node == "a" {
				reprise.Bind(r, modern, func(o *reprise.Orchestration, _ int) (int, error) { return o.Edition(), nil })
			}
		}
		for i, name := range []string{"a", "b", "c"} {
			w.release(history.EditionLevel - i/2)
			w.start(name, 3)
		}
		w.ready()
		w.upgrade("c", history.EditionLevel)
		a, ids := w.nodes["a"], strings.Split("stuvwxyz", "")
		for _, id := range ids {
			w.mustStart(startOf(modern.Name(), id, 0))
		}
		pass(5 * time.Second)
		for _, id := range ids {
			answer, err := a.Why(w.within(time.Minute), refOf(id))
			if err != nil || chainOf(answer) != id+":capacity/needs-upgrade" || !strings.Contains(fmt.Sprint(answer), "edition 2 needs a newer format level") {
				t.Errorf("%v: %v", err, answer)
			}
		}
		if _, err := a.UpgradeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
		}
		for _, id := range ids {
			w.untilStatus(id, history.Completed)
		}
	})
}
