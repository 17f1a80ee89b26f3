//go:build long

package nodetest

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// A node dies right after the entry that rewinds the top run, and the request is repeated. Each grandchild goes back once.
func TestPointsReachGrandchildrenThroughACrash(t *testing.T) {
	const width = 3
	pay, ask := reprise.NewActivity[int, int]("pay"), reprise.NewActivity[int, int]("ask")
	branch := reprise.NewOrchestrator[int, int]("branch")
	for _, victim := range []string{"b", "c"} {
		var paid, answer atomic.Int32
		bubble(t, func(t *testing.T, w *testCluster) {
			w.bind = func(r *reprise.Registry, _ string) {
				reprise.Bind(r, pay, func(context.Context, int) (int, error) { return int(paid.Add(1)), nil })
				reprise.Bind(r, ask, func(context.Context, int) (int, error) { return int(answer.Load()), nil })
				reprise.Bind(r, branch, func(o *reprise.Orchestration, depth int) (sum int, _ error) {
					if _, err := pay.Call(o, 0); err != nil {
						return 0, err
					} else if depth == 0 {
						return ask.Call(o, 0)
					}
					all, err := reprise.Map(o, make([]int, width), width, func(o *reprise.Orchestration, _ int) reprise.Future[int] { return branch.Start(o, depth-1) })
					for _, n := range all {
						sum += n
					}
					return sum, err
				})
			}
			w.three()
			top := w.launch(w.nodes["a"], startOf("branch", "top", 2))
			wait := func(want int) {
				t.Helper()
				in, err := w.nodes["a"].Wait(w.within(2*time.Minute), api.WaitRequest{Instance: top, Ended: true, Payloads: true})
				if err != nil || string(in.Output) != fmt.Sprint(want) {
					t.Fatalf("it is %v with %s, %+v, %v; want %d", in.Status, in.Output, in.Failure, err, want)
				}
			}
			wait(0)
			answer.Store(1)
			req := api.RewindRequest{Instance: top, Guard: &history.Guard{From: "ask"}, Identity: api.RequestIdentity{ID: "once", Sent: time.Now()}}
			for i := range 2 {
				if err := w.nodes["a"].Rewind(w.within(time.Minute), req); err != nil {
					t.Fatal(err)
				}
				if i == 0 {
					w.crash(victim)
				}
			}
			wait(width * width)
			list, err := w.nodes["a"].Instances(w.within(time.Minute), manage.InstancesQuery{Hub: top.Hub})
			if runs := 1 + width + width*width; err != nil || len(list.Instances) != runs || int(paid.Load()) != runs {
				t.Fatalf("%d runs have paid %d times, %v; want %d", len(list.Instances), paid.Load(), err, runs)
			}
			for _, in := range list.Instances {
				if earlier := w.status(w.nodes["a"], in.Ref).Earlier; len(earlier) != 1 {
					t.Errorf("%s has gone back %d times", in.Ref, len(earlier))
				}
			}
			w.backUp(w.nodes["a"]) // it checks all rows
		})
	}
}
