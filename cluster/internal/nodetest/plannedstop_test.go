//go:build long

package nodetest

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// stopNodes stops nodes as planned, each a gap after the one before. It returns the simulated time until all have ended.
func (w *testCluster) stopNodes(ctx context.Context, gap time.Duration, names ...string) time.Duration {
	began := time.Now()
	var all sync.WaitGroup
	for i, name := range names {
		n := w.nodes[name]
		delete(w.nodes, name)
		all.Go(func() {
			time.Sleep(time.Duration(i) * gap) // signals do not arrive at the same moment
			n.PrepareStop(ctx)
			if err := n.Stop(ctx); err != nil {
				w.t.Errorf("stop %s: %v", name, err)
			}
			w.network.Crash(peer.NodeID(name))
		})
	}
	all.Wait()
	return time.Since(began)
}

// labelByName gives each node the label node=NAME.
func labelByName(c *cluster.Config) { c.Labels = map[string]string{"node": c.Name} }

// takes returns an activity that takes so long, and notes each begin.
func takes(d time.Duration, began *ledger) func(context.Context, string, string) (string, error) {
	return func(ctx context.Context, node, _ string) (string, error) {
		began.write("%s", node)
		select {
		case <-time.After(d):
			return node, nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}
}

func TestStopRecordsTheResultsOfRunningActivities(t *testing.T) {
	for name, c := range map[string]struct {
		nodes, stop []string
		gap         time.Duration
	}{
		"one of three":             {[]string{"a", "b", "c"}, []string{"c"}, 0},
		"the only node":            {[]string{"c"}, []string{"c"}, 0},
		"all together":             {[]string{"a", "b", "c"}, []string{"a", "b", "c"}, 0},
		"all, the idle ones first": {[]string{"a", "b", "c"}, []string{"a", "b", "c"}, 700 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var began ledger
				w.bind, w.configure = bindJobs(takes(14*time.Second, &began), reprise.AtMostOnce(), reprise.OnNodes("node=c")), labelByName
				for _, node := range c.nodes {
					w.start(node, len(c.nodes))
				}
				w.ready()
				ref := w.launch(w.nodes["c"], startOf("jobs", "x", 2))
				w.until("both run", func() bool { return len(began.read()) == 2 })
				w.stopNodes(t.Context(), c.gap, c.stop...)
				for _, node := range c.stop {
					w.start(node, len(c.nodes))
				}
				w.ready()
				if in := w.end("c", ref); string(in.Output) != `["c","c"]` || len(began.read()) != 2 {
					t.Errorf("%v after the attempts %v: %+v", in.Status, began.read(), in.Failure)
				}
			})
		})
	}
}

func TestStopWaitsOnlyAsLongAsItMay(t *testing.T) {
	for name, c := range map[string]struct {
		grace, context, want time.Duration
		attempts             int
	}{
		"default":  {0, time.Hour, 15 * time.Second, 1},
		"longer":   {time.Minute, time.Hour, time.Minute, 1},
		"negative": {-1, time.Hour, 0, 1},
		"context":  {0, 3 * time.Second, 3 * time.Second, 1},
		"for ever": {math.MaxInt64, 40 * time.Second, 40 * time.Second, 1},
		"idle":     {0, time.Hour, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var began ledger
				w.bind = bindJobs(takes(time.Hour, &began), reprise.AtMostOnce())
				w.configure = func(cfg *cluster.Config) { cfg.StopGrace = c.grace }
				w.start("a", 1)
				w.ready()
				ref := w.launch(w.nodes["a"], startOf("jobs", "x", c.attempts))
				w.until("it runs", func() bool { return len(began.read()) == c.attempts })
				if took := w.stopNodes(w.within(c.context), 0, "a"); took.Round(time.Second) != c.want {
					t.Errorf("the stop took %v of simulated time, want %v", took, c.want)
				}
				w.start("a", 1)
				if in := w.end("a", ref); c.attempts > 0 && !strings.Contains(fmt.Sprint(in.Failure), "at most once") {
					t.Errorf("%v: %+v, want an unknown outcome", in.Status, in.Failure)
				}
			})
		})
	}
}

// A node that the others do not need does not wait for their activities.
func TestIdleNodeStopsAtOnce(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.bind, w.configure = bindJobs(takes(time.Hour, &began), reprise.OnNodes("node=c")), labelByName
		w.three()
		w.begin("a", 1)
		w.until("it runs", func() bool { return len(began.read()) == 1 })
		if took := w.stopNodes(t.Context(), 0, "a"); took > time.Second {
			t.Errorf("the stop took %v of simulated time", took)
		}
	})
}

// The attempt continues on another node, with its newest progress, although the activity has no retries.
func TestActivityGivesItsAttemptBack(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.bind = bindJobs(func(ctx context.Context, node, _ string) (string, error) {
			if saved, err := reprise.Progress[string](ctx); saved != "" || err != nil {
				return saved + ", then " + node, err
			}
			began.write("%s", node)
			<-reprise.Stopping(ctx)
			if err := reprise.Heartbeat(ctx, "first "+node); err != nil {
				return "", err
			}
			return "", fmt.Errorf("import: %w", reprise.ErrStopping)
		})
		w.three()
		ref := w.begin("b", 1)
		w.until("it runs", func() bool { return len(began.read()) == 1 })
		if took := w.stopNodes(t.Context(), 0, "b"); took > time.Second {
			t.Errorf("the stop took %v of simulated time", took)
		}
		if in := w.end("a", ref); !slices.Contains([]string{`["first b, then a"]`, `["first b, then c"]`}, string(in.Output)) {
			t.Errorf("%v: %s, %+v", in.Status, in.Output, in.Failure)
		}
	})
}

func TestErrStoppingIsAnErrorOnANodeThatStays(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindJobs(func(context.Context, string, string) (string, error) { return "", reprise.ErrStopping }, reprise.Retry(1, 0))
		w.start("a", 1)
		w.ready()
		if in := w.end("a", w.launch(w.nodes["a"], startOf("jobs", "x", 1))); in.Status != history.Failed {
			t.Errorf("it is %v", in.Status)
		}
	})
}

// At any moment, some attempts have an intent and no node yet. Neither a stop nor the return of a leadership fails them.
func TestRolloutFailsNoActivityThatRunsAtMostOnce(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		w.network.SetUsual(peer.Fault{MinDelay: 5 * time.Millisecond, MaxDelay: 15 * time.Millisecond})
		const steps = 200
		var began ledger
		w.configure = labelByName
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, job, func(ctx context.Context, in string) (string, error) {
				return takes(20*time.Millisecond, &began)(ctx, node, in)
			})
			reprise.Bind(r, tasks, func(o *reprise.Orchestration, n int) (_ []string, err error) {
				on := reprise.OnNodes("node=" + []string{"a", "b", "c"}[n%3]) // so that a stop refuses attempts that have an intent
				for i := 0; i < steps && err == nil; i++ {
					_, err = job.Call(o, "", on, reprise.AtMostOnce())
				}
				return nil, err
			})
		}
		w.three()
		var refs []api.InstanceRef
		for i := range 18 {
			refs = append(refs, w.launch(w.nodes["a"], startOf("jobs", fmt.Sprint("x", i), i)))
		}
		for _, node := range []string{"a", "b", "c"} {
			w.stoppable(w.nodes[node], node)
			w.stopNodes(t.Context(), 0, node)
			w.start(node, 3)
			w.serving(node)
			w.eventually(w.nodes[node], "it leads again", spreadAsPreferred)
		}
		if len(began.read()) == len(refs)*steps {
			t.Fatal("the work ended before the rollout: nothing is tested")
		}
		for _, ref := range refs {
			if in := w.end("a", ref); in.Status != history.Completed {
				t.Errorf("%s: %+v", ref.ID, in.Failure)
			}
		}
		if got := len(began.read()); got != len(refs)*steps {
			t.Errorf("%d attempts, want %d", got, len(refs)*steps)
		}
	})
}

func TestSafeToStopNamesRunningActivities(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.configure = labelByName
		w.bind = func(r *reprise.Registry, node string) {
			reprise.Bind(r, job, func(ctx context.Context, in string) (string, error) { return takes(time.Hour, &began)(ctx, node, in) })
			reprise.Bind(r, tasks, func(o *reprise.Orchestration, _ int) ([]string, error) {
				onC := reprise.OnNodes("node=c")
				return reprise.All(o, job.Start(o, "", onC), job.Start(o, "", onC), job.Start(o, "", onC, reprise.AtMostOnce()),
					job.Start(o, "", onC, reprise.Timeout(20*time.Second))) // which ends within the grace
			})
		}
		w.three()
		w.begin("a", 0)
		w.until("all run", func() bool { return len(began.read()) == 4 })
		time.Sleep(10 * time.Second) // of simulated time, as their age
		const (
			repeated = `c runs 2 attempts of the activity "job", for up to 10s so far; an attempt that needs more than another 15s runs again`
			fails    = `c runs 1 attempt of the activity "job", for up to 10s so far; an attempt that needs more than another 15s fails with an unknown outcome`
		)
		for _, by := range []string{"a", "c"} {
			cost, err := w.nodes[by].SafeToStop(t.Context(), "c")
			if err != nil || len(cost.Reasons()) > 0 || !slices.Equal(cost.Activities, []string{repeated}) || !slices.Equal(cost.AtMostOnce, []string{fails}) {
				t.Errorf("%s says %q and %v", by, cost, err)
			}
		}
		if status, text := asked(w.nodes["c"], "/safe-to-stop?ignore-at-most-once"); status != http.StatusOK || text != "ok\n" {
			t.Errorf("%d %s", status, text)
		}
		if status, text := asked(w.nodes["c"], "/safe-to-stop"); status != http.StatusServiceUnavailable || text != fails+"\n" {
			t.Errorf("with protection: %d %s", status, text)
		}
	})
}

// After a rollback, the last node of the newer release is the only one with its built-in code.
func TestSafeToStopCountsBuiltInCodeOnlyInUse(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		step := reprise.NewActivity[int, int]("reprise.new-step")
		flow := reprise.NewOrchestrator[int, int]("reprise.new-flow")
		counter := reprise.NewEntity[int]("reprise.new-entity")
		add := reprise.NewOperation[int, int](counter, "add")
		finish := make(chan struct{})
		w.bind = func(r *reprise.Registry, node string) {
			if node != "c" {
				return
			}
			reprise.Bind(r, step, func(ctx context.Context, n int) (int, error) {
				select {
				case <-finish:
				case <-ctx.Done():
				}
				return n, ctx.Err()
			})
			reprise.Bind(r, add, func(_ *reprise.EntityContext, sum *int, n int) (int, error) { *sum += n; return *sum, nil })
			reprise.Bind(r, flow, func(o *reprise.Orchestration, n int) (int, error) {
				if _, err := step.Call(o, n); err != nil {
					return 0, err
				}
				return add.Call(o, counter.Key("k"), n)
			})
		}
		w.three()
		holds := func(when string, want ...string) {
			t.Helper()
			time.Sleep(time.Second) // of simulated time, in which the cluster comes to rest
			if cost, err := w.nodes["a"].SafeToStop(t.Context(), "c"); err != nil || !slices.Equal(cost.Reasons(), want) {
				t.Errorf("%s: %q and %v, want %q", when, cost.Reasons(), err, want)
			}
		}
		holds("unused")
		req := startOf(flow.Name(), "x", 1)
		req.Instance.Hub = "other"
		ref := w.launch(w.nodes["a"], req)
		holds("open", "only c can run the orchestration reprise.new-flow", "only c can run the activity reprise.new-step")
		close(finish)
		w.end("a", ref)
		holds("ended", "only c can run the entity reprise.new-entity")
	})
}

// People stop a node and remove it right after.
func TestRemoveWaitsForANodeThatStops(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var began ledger
		w.bind, w.configure = bindJobs(takes(12*time.Second, &began), reprise.OnNodes("node=c")), labelByName
		w.three()
		a := w.nodes["a"]
		w.begin("a", 1)
		w.until("it runs", func() bool { return len(began.read()) == 1 })
		var stopping sync.WaitGroup
		defer stopping.Wait()
		stopping.Go(func() { w.stopNodes(t.Context(), 0, "c") })
		w.until("c is stopping", func() bool { m, _ := a.Members.Get("c"); return m.Leaving })
		if err := a.RemoveNode(t.Context(), "c", false); err != nil {
			t.Error(err)
		}
	})
}

// No other node takes the partition, so the turn goes on until the node ends.
func TestOnlyNodeWaitsForALocalFunction(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var did ledger
		slow, run := reprise.NewActivity[int, int]("stop.slow", reprise.Local()), reprise.NewOrchestrator[int, int]("stop.local")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, run, func(o *reprise.Orchestration, n int) (int, error) { return slow.Call(o, n) })
			reprise.Bind(r, slow, func(_ context.Context, n int) (int, error) {
				did.write("began")
				time.Sleep(10 * time.Second) // simulated; it ignores its context, within the grace
				did.write("returned")
				return n, nil
			})
		}
		n := w.start("a", 1)
		w.ready()
		w.launch(n, startOf(run.Name(), "s", 1))
		w.until("it runs", func() bool { return len(did.read()) == 1 })
		if w.stopNodes(t.Context(), 0, "a"); len(did.read()) != 2 {
			t.Errorf("the node has stopped after %q", did.read())
			time.Sleep(time.Minute) // for the end of the bubble
		}
	})
}
