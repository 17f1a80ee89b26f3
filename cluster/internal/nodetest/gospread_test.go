//go:build long

package nodetest

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

// The workers have real clients. Attempts that may run at most once run, and begin, while the workers move.
func TestGoWorkersSpreadAfterARollingRestart(t *testing.T) {
	dose.FullOnly(t, "it runs a cluster for a simulated minute")
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		th := &theatre{testCluster: c.testCluster, ports: map[string]theatrePort{}}
		for name := range c.nodes {
			th.open(name)
		}
		var running sync.WaitGroup
		defer running.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for range 6 {
			r, api := reprise.NewRegistry(), th.via("abc")
			c.bindActivities(r)
			running.Go(func() {
				err := worker.Run(ctx, api, r, worker.WithName("w"), worker.WithProgram("1"), worker.WithActivities(8), worker.WithLogger(slog.New(slog.DiscardHandler)))
				if err != nil {
					t.Error(err)
				}
			})
		}
		byNode := func() map[string]int {
			counts := make(map[string]int)
			for _, w := range c.nodes["a"].KnownWorkers(history.DefaultTaskHub) {
				counts[w.Node]++
			}
			return counts
		}
		for _, name := range []string{"a", "b", "c"} {
			c.stopNodes(t.Context(), 0, name)
			th.port(name + ":1").server.Stop(c.within(0))
			pass(2 * time.Second)
			c.start(name, 3)
			th.open(name)
			c.eventually(c.nodes["a"], "leaders are spread", spreadAsPreferred)
		}
		refs := c.longAndOnce(40 * time.Second)
		if got := byNode(); got["c"] > 0 {
			t.Fatalf("the nodes have %v workers already, so no move meets an attempt", got)
		}
		refs = append(refs, c.sendToAll(burst{Activity: "deaf", Count: 100, Takes: 2 * time.Second, Once: true})...)
		c.wantOnce(map[string]int{"w": 312}, refs...)
		if got := byNode(); !maps.Equal(got, map[string]int{"a": 2, "b": 2, "c": 2}) {
			t.Errorf("the nodes have %v workers", got)
		}
	})
}

func TestGoWorkerIsNotMovedDuringATurn(t *testing.T) {
	dose.FullOnly(t, "it runs a cluster for a simulated minute")
	claimBubble(t, func(t *testing.T, c *burstCluster) {
		var begun atomic.Int64
		r, slow := reprise.NewRegistry(), reprise.NewActivity[int, int]("slow-local")
		reprise.Bind(r, slow, func(context.Context, int) (int, error) {
			begun.Add(1)
			pass(30 * time.Second)
			return 0, nil
		})
		reprise.Bind(r, reprise.NewOrchestrator[int, int]("long-turn"), func(o *reprise.Orchestration, n int) (int, error) {
			return slow.Call(o, n, reprise.Local())
		})
		c.goWorker("w1", "a", r)
		c.goWorker("w2", "a", r)
		var refs []api.InstanceRef
		for i := range 4 {
			refs = append(refs, c.launch(c.nodes["a"], startOf("long-turn", c.idLedBy("a", fmt.Sprint("t", i, "-")), 0)))
		}
		before := c.nodes["a"].KnownWorkers(history.DefaultTaskHub)
		pass(28 * time.Second)
		after := c.nodes["a"].KnownWorkers(history.DefaultTaskHub)
		if len(after) != 2 || after[0].ID != before[0].ID || after[1].ID != before[1].ID {
			t.Errorf("the connections were %+v, and are %+v", before, after)
		}
		for _, ref := range refs {
			if in := c.end("a", ref); in.Status != history.Completed {
				t.Errorf("%s is %v", ref.ID, in.Status)
			}
		}
		if begun.Load() != 4 {
			t.Errorf("4 local activities have begun %d times", begun.Load())
		}
		c.until("an idle worker is sent away", func() bool {
			now := c.nodes["a"].KnownWorkers(history.DefaultTaskHub)
			return len(now) == 2 && now[1].ID != before[1].ID
		})
	})
}
