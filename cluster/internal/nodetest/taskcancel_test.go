//go:build long

package nodetest

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

var shipParcel = reprise.NewActivity[int, string]("ship-parcel", reprise.Retry(3, 0))

// bindParcel binds "parcel", which returns how its only call has ended.
func bindParcel(r *reprise.Registry) {
	reprise.Bind(r, reprise.NewOrchestrator[int, string]("parcel"), func(o *reprise.Orchestration, in int) (string, error) {
		out, err := shipParcel.Call(o, in)
		if errors.Is(err, reprise.ErrOutcomeUnknown) {
			return "unknown", nil
		}
		return out, err
	})
}

func cancelParcel(w *testCluster, ref api.InstanceRef) {
	if err := w.nodes["b"].Cancel(w.within(time.Minute), api.CancelRequest{Instance: ref}); err != nil {
		w.t.Fatal(err)
	}
}

// Node a leads. The function runs on node c or on its worker, and returns ten seconds after the end of its context.
func TestCanceledActivityThroughFaults(t *testing.T) {
	type fault func(*testCluster, *testGoWorker)
	kill := func(node string) fault { return func(w *testCluster, _ *testGoWorker) { w.crash(node) } }
	away := func(_ *testCluster, g *testGoWorker) { g.moveTo(nil) }
	back := func(w *testCluster, g *testGoWorker) { g.moveTo(w.nodes["b"]) }
	for name, c := range map[string]struct {
		worker        bool
		before, after fault // the request
		want          string
	}{
		"leader dies before":      {before: kill("a"), want: `"shipped"`},
		"leader dies after":       {after: kill("a"), want: `"shipped"`},
		"host dies":               {after: kill("c"), want: `"unknown"`},
		"host is cut off":         {after: func(w *testCluster, _ *testGoWorker) { defer w.cutOff("c")(); pass(15 * time.Second) }, want: `"shipped"`},
		"worker, leader dies":     {worker: true, after: kill("a"), want: `"shipped"`},
		"worker, its node dies":   {worker: true, after: func(w *testCluster, g *testGoWorker) { w.crash("c"); back(w, g) }, want: `"shipped"`},
		"worker misses a request": {worker: true, before: away, after: back, want: `"shipped"`},
		"worker stays away":       {worker: true, after: away, want: `"unknown"`},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var began, returned atomic.Int32
				ship := func(ctx context.Context, _ int) (string, error) {
					began.Add(1)
					defer returned.Add(1)
					if <-ctx.Done(); errors.Is(context.Cause(ctx), reprise.ErrCanceled) {
						time.Sleep(10 * time.Second)
					}
					return "shipped", nil
				}
				w.bind = func(r *reprise.Registry, node string) {
					if bindParcel(r); node == "c" && !c.worker {
						reprise.Bind(r, shipParcel, ship)
					}
				}
				w.three()
				var worker *testGoWorker
				if c.worker {
					r := reprise.NewRegistry()
					reprise.Bind(r, shipParcel, ship)
					worker = w.goWorker("w1", "c", r)
				}
				ref := w.launch(w.nodes["a"], startOf("parcel", w.idLedBy("a", "x"), 1))
				w.until("the function runs", func() bool { return began.Load() > 0 })
				if c.before != nil {
					c.before(w, worker)
				}
				cancelParcel(w, ref)
				if pass(100 * time.Millisecond); c.after != nil {
					c.after(w, worker)
				}
				if in := w.end("b", ref); string(in.Output) != c.want || began.Load() != 1 || c.worker && returned.Load() != 1 {
					t.Errorf("got %s and %v, want %s; %d functions have begun, and %d returned", in.Output, in.Failure, c.want, began.Load(), returned.Load())
				}
				w.until("the function has returned", func() bool { return returned.Load() > 0 })
			})
		})
	}
}

func TestWorkerOfAnotherSDKAnswersAfterACancellation(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) { bindParcel(r) }
		w.three()
		p := w.puppet("c", workers.Hello{})
		ref := w.launch(w.nodes["a"], startOf("parcel", w.idLedBy("a", "x"), 1))
		item := p.next()
		cancelParcel(w, ref)
		pass(5 * time.Second)
		p.finish(item, `"shipped"`)
		if in := w.end("b", ref); in.Status != history.Completed || string(in.Output) != `"shipped"` {
			t.Errorf("the run is %v with %s and %v", in.Status, in.Output, in.Failure)
		}
	})
}
