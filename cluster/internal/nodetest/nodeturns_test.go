//go:build long

package nodetest

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
)

// Only one node runs an activity. The backlog of its own partition must not keep the other partitions out.
func TestPartitionsOfOtherNodesGetRoom(t *testing.T) {
	const backlog, few = 100, 4
	for name, c := range map[string]struct {
		slots  int
		limits reprise.ActivityLimits
	}{
		"slots": {slots: 2},
		"limit": {limits: reprise.ActivityLimits{AtOnce: 1}},
		"rate":  {limits: reprise.ActivityLimits{Rate: reprise.Rate{Count: 1, Per: 300 * time.Millisecond}}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var began atomic.Int32
				w.configure = func(cfg *cluster.Config) { cfg.Activities = c.slots }
				w.bind = func(r *reprise.Registry, node string) {
					reprise.Bind(r, placed, func(o *reprise.Orchestration, inputs []string) ([]string, error) {
						var all []reprise.Future[string]
						for _, input := range inputs {
							all = append(all, job.Start(o, input))
						}
						return reprise.All(o, all...)
					})
					if node != "a" {
						return
					}
					reprise.Bind(r, job, func(context.Context, string) (string, error) {
						began.Add(1)
						time.Sleep(300 * time.Millisecond) // the work
						return "", nil
					})
					reprise.LimitActivity(r, job, c.limits)
				}
				w.three()
				w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
				w.place(w.idLedBy("a", "backlog"), make([]string, backlog)...)
				ofB := w.place(w.idLedBy("b", "few"), make([]string, few)...)
				ofC := w.place(w.idLedBy("c", "few"), make([]string, few)...)
				w.endsSoon(ofB)
				w.endsSoon(ofC)
				if n := began.Load(); n > backlog/2 {
					t.Errorf("%d attempts began before the %d of the other partitions had ended", n, 2*few)
				}
			})
		})
	}
}
