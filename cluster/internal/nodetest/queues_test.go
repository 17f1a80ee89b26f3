//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
)

// TestLongQueueKeepsItsOrder: activities wait on the disk until a node binds them. They begin in their order
// after the leader has died, and in a cluster that was restored.
func TestLongQueueKeepsItsOrder(t *testing.T) {
	send := reprise.NewActivity[string, reprise.None]("send")
	mails := reprise.NewOrchestrator[string, reprise.None]("mails")
	const each = 4
	for name, bindIt := range map[string]func(*testCluster){
		"kills": func(w *testCluster) {
			for _, node := range []string{"a", "b", "c"} { // only c binds it
				// A new leader gives each key a fresh turn, so no hand-over may be due when the work begins.
				w.eventually(w.nodes[node], "leaders are spread", spreadAsPreferred)
				w.crash(node)
				time.Sleep(3 * time.Second) // of simulated time, until another node leads
				w.start(node, 3)
				w.ready()
			}
		},
		"restore": func(w *testCluster) {
			backup, _, _ := w.backUp(w.nodes["a"])
			for _, node := range []string{"a", "b", "c"} {
				w.crash(node)
			}
			time.Sleep(2 * testDeathDelay) // until nobody remembers them
			w.restore("d", backup)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var mu sync.Mutex // guards began
				var began []string
				bound := false
				w.configure = func(c *cluster.Config) { c.Partitions, c.Limits.Attempts = 1, 3 }
				w.bind = func(r *reprise.Registry, node string) {
					reprise.Bind(r, mails, func(o *reprise.Orchestration, batch string) (reprise.None, error) {
						var all []reprise.Future[reprise.None]
						for i := range each {
							all = append(all, send.Start(o, fmt.Sprint(batch, "-", i), reprise.FairnessKey(batch[:1])))
						}
						_, err := reprise.All(o, all...)
						return reprise.None{}, err
					})
					if !bound || node < "c" {
						return
					}
					reprise.Bind(r, send, func(_ context.Context, mail string) (reprise.None, error) {
						mu.Lock()
						began = append(began, mail)
						mu.Unlock()
						time.Sleep(50 * time.Millisecond) // the work
						return reprise.None{}, nil
					})
					reprise.LimitActivity(r, send, reprise.ActivityLimits{AtOnce: 1})
				}
				w.three()
				for _, batch := range []string{"x1", "x2", "x3", "y1"} {
					w.launch(w.nodes["a"], startOf("mails", batch, batch))
					time.Sleep(time.Second) // so that they differ in age
				}
				bound = true
				bindIt(w)
				w.until("all have begun", func() bool {
					mu.Lock()
					defer mu.Unlock()
					return len(began) == 4*each
				})
				mu.Lock()
				defer mu.Unlock()
				want := []string{"x1-0", "y1-0", "x1-1", "y1-1", "x1-2", "y1-2", "x1-3", "y1-3", "x2-0", "x2-1", "x2-2", "x2-3", "x3-0", "x3-1", "x3-2", "x3-3"}
				if !slices.Equal(began, want) {
					t.Errorf("began %v, want %v", began, want)
				}
			})
		})
	}
}
