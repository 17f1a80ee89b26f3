//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	counted    = reprise.NewStream[int]("counted")
	countAloud = reprise.NewActivity[bool, reprise.None]("count-aloud")
	countsUp   = reprise.NewOrchestrator[bool, reprise.None]("counts-up")
)

const countedItems = 200

// bindCountsUp binds code whose stream has the numbers from 0 to countedItems. The orchestrator publishes the first and
// the last. With the input true, the activity resumes from its heartbeats.
func bindCountsUp(r *reprise.Registry) {
	reprise.Bind(r, countsUp, reprise.NoOutput(func(o *reprise.Orchestration, resumes bool) error {
		first := counted.Publish(o, 0)
		_, err := countAloud.Call(o, resumes)
		return errors.Join(first, err, counted.Publish(o, countedItems))
	}))
	reprise.Bind(r, countAloud, reprise.NoOutput(func(ctx context.Context, resumes bool) error {
		done, err := reprise.Progress[int](ctx)
		for i := done + 1; i < countedItems && err == nil; i++ {
			if pass(20 * time.Millisecond); !resumes {
				err = counted.Write(ctx, i)
			} else if err = counted.KeepAtHeartbeats().Write(ctx, i); err == nil {
				err = reprise.Heartbeat(ctx, i)
			}
		}
		return err
	}))
}

// readCounted follows a stream to its end. It returns what is left after the retractions, and their number.
func readCounted(ctx context.Context, n *testNode, ref api.InstanceRef) (left []history.StreamItem, retractions int, _ error) {
	for req := (api.StreamRequest{Instance: ref, Stream: counted.Name(), Wait: true}); ; {
		page, err := n.ReadStream(ctx, req)
		if err != nil && ctx.Err() != nil {
			return nil, 0, err
		} else if err != nil {
			pass(100 * time.Millisecond)
			continue
		}
		for _, item := range page.Items {
			if !item.Retract {
				left = append(left, item)
				continue
			}
			retractions++
			left = slices.DeleteFunc(left, func(old history.StreamItem) bool { return old.Task == item.Task && old.Index >= item.Index })
		}
		if req.After, req.Epoch, req.Run = page.Next, page.Epoch, page.Run; page.Ended {
			return left, retractions, nil
		}
	}
}

// Only node c, or a worker at c, has the code. The partitions are led by all nodes.
func TestWritersOfStreamsThroughFaults(t *testing.T) {
	for name, c := range map[string]struct {
		onWorker, retracts bool
		fault              func(*testCluster, *testGoWorker)
	}{
		"leader killed":  {fault: func(w *testCluster, _ *testGoWorker) { w.crash("b") }},
		"writer stopped": {fault: func(w *testCluster, _ *testGoWorker) { w.stopNodes(w.t.Context(), 0, "c"); w.start("c", 3) }},
		"writer killed":  {retracts: true, fault: func(w *testCluster, _ *testGoWorker) { w.crash("c"); w.start("c", 3) }},
		"node of the worker killed": {onWorker: true, fault: func(w *testCluster, g *testGoWorker) {
			g.dialNext(w.nodes["b"])
			w.crash("c")
		}},
		"worker cut again and again": {onWorker: true, fault: func(w *testCluster, g *testGoWorker) {
			for i := range 30 {
				g.moveTo(w.nodes[[]string{"a", "b", "b", "c"}[i%4]])
				pass(time.Duration(i*17%150) * time.Millisecond)
			}
		}},
		"worker killed": {onWorker: true, retracts: true, fault: func(w *testCluster, g *testGoWorker) {
			g.moveTo(nil)
			r := reprise.NewRegistry()
			bindCountsUp(r)
			w.goWorker("w2", "b", r)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "node of the worker killed" {
				dose.FullOnly(t, "it runs a cluster for each fault")
			}
			bubble(t, func(t *testing.T, w *testCluster) {
				w.bind = func(r *reprise.Registry, node string) {
					if node == "c" && !c.onWorker {
						bindCountsUp(r)
					}
				}
				w.three()
				var g *testGoWorker
				if c.onWorker {
					r := reprise.NewRegistry()
					bindCountsUp(r)
					g = w.goWorker("w1", "c", r)
				}
				a, ctx := w.nodes["a"], w.within(5*time.Minute)
				var readers sync.WaitGroup
				for i := range 6 {
					req := startOf(countsUp.Name(), w.idLedBy([]string{"a", "b", "c"}[i%3], fmt.Sprint("count", i, "-")), i >= 3)
					if _, err := a.StartInstance(ctx, req); err != nil {
						t.Fatal(err)
					}
					readers.Go(func() {
						left, retractions, err := readCounted(ctx, a, req.Instance)
						if err != nil || len(left) != countedItems+1 || (retractions > 0) != c.retracts {
							t.Errorf("%s: %d items after %d retractions; %v", req.Instance.ID, len(left), retractions, err)
						}
						for i, item := range left {
							if string(item.Value) != fmt.Sprint(i) {
								t.Errorf("%s: item %d is %s", req.Instance.ID, i, item.Value)
								return
							}
						}
					})
				}
				pass(1500 * time.Millisecond)
				c.fault(w, g)
				readers.Wait()
			})
		})
	}
}
