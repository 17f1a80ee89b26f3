//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Ready returns when a node says that it leads the system group, and the caller may then change settings at once.
// The delay of the links stretches the first commit of that leader.
func TestLeaderOfTheSystemGroupTakesChangesAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		const delay = 10 * time.Millisecond
		w.network.SetUsual(peer.Fault{MinDelay: delay, MaxDelay: delay})
		for _, name := range []string{"a", "b", "c"} {
			w.start(name, 3)
		}
		for ctx := w.within(time.Minute); ctx.Err() == nil; time.Sleep(delay / 4) {
			for name, n := range w.nodes {
				if !n.Replicas.Leads(layout.SystemGroup) {
					continue
				}
				if _, err := n.Control.System.Change(ctx, func(l *layout.Layout) *layout.Layout { return l }); err != nil {
					t.Errorf("%s says that it leads, but: %v", name, err)
				}
				return
			}
		}
		t.Error("no node leads the system group")
	})
}
