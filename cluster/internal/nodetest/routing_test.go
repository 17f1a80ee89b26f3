//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// TestSearchEnds: when a majority of the nodes is gone, requests of callers that want it fail, also
// those that may wait for long.
func TestSearchEnds(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		w.run(a, a, startOf("chain", "i", 1))
		w.crash("b")
		w.crash("c")
		ref := api.InstanceRef{Hub: "default", ID: "i"}
		ctx := cluster.LimitSearch(w.within(time.Hour), 4*time.Second)
		_, queried := a.Query(ctx, api.QueryRequest{Instance: ref, Name: "q"})
		_, waited := a.Wait(ctx, api.WaitRequest{Instance: ref, Ended: true})
		_, started := a.StartInstance(ctx, startOf("chain", "j", 1))
		for _, err := range []error{queried, waited, started} {
			if !errors.Is(err, cluster.ErrNoLeader) || !errors.Is(err, cluster.ErrUnavailable) {
				t.Errorf("%v", err)
			}
		}
	})
}

// TestHangingLeader: a process hangs and keeps its connections. Requests that wait for its answer go to
// the next leader.
func TestHangingLeader(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		a := w.start("a", 3)
		w.start("b", 3)
		w.start("c", 3)
		w.ready()
		w.eventually(a, "leaders are spread", spreadAsPreferred)
		w.network.Pause("b")
		var all sync.WaitGroup
		for i := range 12 {
			all.Go(func() {
				if in, err := a.Execute(w.within(20*time.Second), startOf("chain", fmt.Sprint("i", i), 1)); err != nil || in.Status != history.Completed {
					t.Errorf("instance %d: %v, %v", i, in.Status, err)
				}
			})
		}
		all.Wait()
		w.network.Resume("b")
	})
}
