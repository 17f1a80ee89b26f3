package bench

import (
	"context"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// The input of this code says how it ends the process.
var (
	lethal          = reprise.NewOrchestrator[string, value]("bench.lethal")
	lethalStep      = reprise.NewActivity[string, value]("bench.lethal-step")
	lethalEntity    = reprise.NewEntity[int]("bench.lethal")
	lethalOperation = reprise.NewOperation[string, int](lethalEntity, "end")
)

func init() {
	badDayCode = append(badDayCode, func(r *reprise.Registry) {
		reprise.Bind(r, lethal, func(o *reprise.Orchestration, how string) (value, error) {
			return lethalStep.Call(o, how, reprise.Local())
		})
		reprise.Bind(r, lethalStep, func(_ context.Context, how string) (value, error) { return newValue(endProcessBy(how)), nil })
		reprise.Bind(r, lethalOperation, func(_ *reprise.EntityContext, n *int, how string) (int, error) {
			*n += endProcessBy(how)
			return *n, nil
		})
	})
}

func endProcessBy(how string) int {
	switch how {
	case "exit":
		os.Exit(3)
	case "goroutine":
		go panic("in a goroutine")
	case "stack":
		debug.SetMaxStack(8 << 20) // or it takes a gigabyte first
		return 1 + endProcessBy(how)
	}
	return 1
}

// restartEnded starts processes again that end, as a supervisor does. stop returns how many have ended.
func restartEnded(tb testing.TB, c *testcluster.Cluster) (stop func() int) {
	ctx, cancel := context.WithCancel(tb.Context())
	var wg sync.WaitGroup
	var deaths atomic.Int32
	for _, n := range c.Nodes {
		wg.Go(func() {
			for wait(ctx, 200*time.Millisecond) == nil {
				if (&testcluster.Cluster{Nodes: []*testcluster.Node{n}}).Died() != nil {
					deaths.Add(1)
					_ = n.Kill()     // it reports the death again
					_ = n.Start(ctx) // if the new process ends at once, the next round sees that
				}
			}
		})
	}
	return func() int {
		cancel()
		wg.Wait()
		return int(deaths.Load())
	}
}

// awaitHeld returns the example of held code that "reprise now" shows, or "" if there is none in time.
func awaitHeld(ctx context.Context, api *client.Client, patience time.Duration) history.InstanceID {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for wait(ctx, 200*time.Millisecond) == nil {
		o, _ := api.Overview(ctx) // it fails while nodes are down
		for _, t := range o.Troubles {
			if strings.Contains(t.Title, "may end the process") {
				return t.Example
			}
		}
	}
	return ""
}

// startLethal starts an instance, and insists as a caller would.
func startLethal(ctx context.Context, api *client.Client, id, how string, opts ...client.StartOption) {
	for ctx.Err() == nil {
		if _, err := client.Run(ctx, api, lethal, how, append(opts, client.StartOnce(history.InstanceID(id)))...); err == nil {
			return
		}
		_ = wait(ctx, 200*time.Millisecond) // the loop looks at ctx
	}
}

// BenchmarkBadDayLethalOrchestrator starts orchestrations whose local activity ends the process.
func BenchmarkBadDayLethalOrchestrator(b *testing.B) {
	for _, culprits := range []int{1, 2000} {
		b.Run(fmt.Sprint(culprits), func(b *testing.B) {
			c, api := startCluster(b)
			stop, at := restartEnded(b, c), time.Now().Add(3*time.Second)
			ctx, cancel := context.WithDeadline(b.Context(), at)
			defer cancel()
			var wg sync.WaitGroup
			for i := range culprits {
				wg.Go(func() { startLethal(ctx, api, fmt.Sprint("lethal-", i), "exit", client.WithStartAt(at)) })
			}
			wg.Wait()
			var heldAfter time.Duration
			h := beside(b, c, func() {
				if awaitHeld(b.Context(), api, 25*time.Second) != "" {
					heldAfter = time.Since(at)
				}
				_ = wait(b.Context(), time.Until(at.Add(30*time.Second))) // only fails when the benchmark ends
			})
			h.report(b)
			b.ReportMetric(float64(stop()), "deaths")
			b.ReportMetric(heldAfter.Seconds(), "held-after-s") // 0: never
		})
	}
}

func TestCodeThatEndsRealProcessesIsHeld(t *testing.T) {
	dose.ProofOnly(t, "it starts processes")
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c, err := testcluster.Start(ctx, testcluster.Config{Dir: t.TempDir(), Nodes: 3, Partitions: 3, Role: roleNode})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	api, err := client.Dial(c.APIAddrs())
	if err != nil {
		t.Fatal(err)
	}
	defer api.Close()
	if err := c.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	wantHeld := func(id history.InstanceID, provoke func()) {
		t.Helper()
		stop := restartEnded(t, c)
		provoke()
		held := awaitHeld(ctx, api, time.Minute)
		deaths := stop()
		if t.Logf("%q is held after %d deaths", held, deaths); held != id || deaths > 5 {
			t.Fatalf("want %q after at most 5", id)
		}
	}

	wantHeld("culprit", func() { startLethal(ctx, api, "culprit", "exit") })
	if err := api.Terminate(ctx, "culprit", nil); err != nil {
		t.Fatal(err)
	}

	entity := lethalEntity.Key("x")
	wantHeld(entity.ID(), func() {
		if err := client.Signal(ctx, api, entity, lethalOperation, "stack", client.WithSignalAt(time.Now().Add(200*time.Millisecond))); err != nil {
			t.Error(err)
		}
	})
	if err := client.ResolveFailed(ctx, api, entity.ID(), history.NoID, fmt.Errorf("skipped")); err != nil {
		t.Fatal(err)
	}
	if n, err := client.CallEntity(ctx, api, entity, lethalOperation, "harmless"); err != nil || n != 1 {
		t.Errorf("the next operation: %d, %v", n, err)
	}
}
