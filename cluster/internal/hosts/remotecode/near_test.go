package remotecode

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/nearby"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

func TestExecutionsPreferNearWorkers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		joinAs := func(name string, near nearby.Nearness) *testWorker {
			w.Cluster.Nearness = func(peer.NodeID) nearby.Nearness { return near }
			worker := w.join(name, "1", bindJoins(), 0)
			w.hosts.mu.Lock()
			defer w.hosts.mu.Unlock()
			w.hosts.readHub("default") // asks for the nearness now
			return worker
		}
		for i := range 20 {
			joinAs(fmt.Sprint("far", i), nearby.Far)
		}
		zone, here := joinAs("zone", nearby.SameZone), joinAs("here", nearby.SameNode)
		var all []*instance
		for i := range 30 {
			all = append(all, w.start(fmt.Sprint(i)))
		}
		for _, in := range slices.Repeat(all, 3) {
			time.Sleep(minStay) // so that it could move to an emptier worker
			in.record(letters("a")...)
		}
		if here.Kept().Executions != len(all) || zone.Kept().Executions != 0 {
			t.Errorf("of %d executions, the worker of this node has %d", len(all), here.Kept().Executions)
		}

		// Steps that have not ended make a worker busy.
		step := func() string {
			return w.hosts.visit(t.Context(), &search{work: history.WorkOf("default", "joins", "")}).worker.Name
		}
		if got := []string{step(), step(), step()[:3]}; !slices.Equal(got, []string{"here", "zone", "far"}) {
			t.Errorf("steps at the same time went to %v", got)
		}
	})
}
