//go:build long

package nodetest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
)

// The limit has doubled once when the leader dies. A leader that has forgotten that would interrupt the work again.
func TestNextLeaderKeepsTheIdleLimit(t *testing.T) {
	slow, calls := reprise.NewActivity[int, int]("slow"), reprise.NewOrchestrator[int, int]("calls-slow")
	bubble(t, func(t *testing.T, w *testCluster) {
		var mu sync.Mutex
		var minutes []int
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, slow, func(ctx context.Context, _ int) (int, error) {
				began := time.Now()
				select {
				case <-ctx.Done():
				case <-time.After(11 * time.Minute):
				}
				mu.Lock()
				defer mu.Unlock()
				minutes = append(minutes, int(time.Since(began).Minutes()))
				return 7, ctx.Err()
			})
			reprise.Bind(r, calls, func(o *reprise.Orchestration, _ int) (int, error) { return slow.Call(o, 0, reprise.Retry(1, 0)) })
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		w.eventually(w.nodes["n1"], "the leaders are spread", spreadAsPreferred)
		ref := w.launch(w.nodes["n1"], startOf(calls.Name(), w.idLedBy("n2", "slow-"), 0))
		time.Sleep(10*time.Minute + 10*time.Second)
		w.crash("n2")
		time.Sleep(12 * time.Minute)
		in := w.status(w.nodes["n1"], ref)
		mu.Lock()
		defer mu.Unlock()
		minutes = slices.DeleteFunc(minutes, func(m int) bool { return m == 0 }) // it may have died with the leader
		if in.Status != history.Completed || !slices.Equal(minutes, []int{10, 11}) {
			t.Errorf("it is %v after calls of %v minutes; want 10 and 11", in.Status, minutes)
		}
	})
}
