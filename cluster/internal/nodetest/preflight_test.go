//go:build long

package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// guarded is a cluster with preflight. The program "wrong" does not fit its orders.
type guarded struct {
	*standstill
	off    bool // nodes start without preflight
	orders []string
}

func newGuarded(w *testCluster) *guarded {
	g := &guarded{standstill: &standstill{testCluster: w}}
	w.bind, w.configure = g.bind, func(c *cluster.Config) { c.Program, c.Preflight = g.program, !g.off }
	g.deploy("first")
	for i := range 12 { // on all partitions
		g.orders = append(g.orders, fmt.Sprint("order-", i))
		w.launch(w.nodes["a"], startOf(standing.Name(), g.orders[i], "changed code"))
	}
	time.Sleep(time.Second) // of the bubble's time, as all waits in this file
	return g
}

// replace ends some nodes together, and starts them with a program.
func (g *guarded) replace(program string, nodes ...string) {
	g.program = program
	for _, node := range nodes {
		g.crash(node)
	}
	for _, node := range nodes {
		g.start(node, 3)
	}
	g.ready()
	time.Sleep(30 * time.Second)
}

func (g *guarded) finish(ids ...string) {
	g.t.Helper()
	for _, id := range ids {
		g.proceed(id)
		in, err := g.nodes["a"].Wait(g.within(time.Minute), api.WaitRequest{Instance: refOf(id), Ended: true})
		if err != nil || in.Status != history.Completed {
			g.t.Fatalf("%s: %v; %+v", id, err, g.status(g.nodes["a"], refOf(id)))
		}
	}
}

func (g *guarded) notReady(node, reason string) {
	g.t.Helper()
	if err := g.nodes[node].Serving(g.t.Context()); err == nil || !strings.Contains(err.Error(), reason) {
		g.t.Fatalf("%s: %v, want %q", node, err, reason)
	}
}

// A node with a bad release is not ready, and leaves old and new instances to the old nodes.
func TestPreflightStopsARollout(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		g.replace("wrong", "a")
		g.notReady("a", `"standing" has not passed preflight: it would park 12 of its open instances, at standstill_test.go:`)
		d := w.eventually(w.nodes["b"], "a leads again", spreadAsPreferred)
		if a := d.Nodes[0]; len(a.Withheld) != 1 || slices.Contains(a.Orchestrations, "standing") || !slices.Contains(a.Orchestrations, "chain") {
			t.Errorf("a withholds %q and runs %q", a.Withheld, a.Orchestrations)
		}
		for _, id := range g.orders {
			w.launch(w.nodes["a"], startOf(standing.Name(), "new-"+id, "changed code"))
		}
		g.finish(g.orders...)
		g.replace("wrong", "a") // a restart does not get it through
		g.notReady("a", "it would park 12 of")

		g.replace("first", "a")
		w.serving("a")
		for _, id := range g.orders {
			g.finish("new-" + id) // so the bad release has not begun them
		}
		if log := w.logged(); strings.Contains(log, cluster.ParkedMessage) || strings.Count(log, "preflight failed") < 2 {
			t.Errorf("log:\n%s", log)
		}
	})
}

// The node checks all task hubs, and goes on by itself when the last instance that does not fit has ended.
func TestPreflightPassesLater(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		elsewhere := startOf(standing.Name(), "elsewhere", "changed code")
		elsewhere.Instance.Hub = "other"
		w.launch(w.nodes["a"], elsewhere)
		g.finish(g.orders...)
		g.replace("wrong", "a")
		g.notReady("a", "it would park 1 of")
		if err := w.nodes["a"].Terminate(t.Context(), api.TerminateRequest{Instance: elsewhere.Instance}); err != nil {
			t.Fatal(err)
		}
		w.serving("a")
		w.until("b knows that a runs the name", func() bool { return len(w.nodes["b"].Members.BindingOrchestration("standing")) == 2 })
	})
}

// An instance that is parked already does not keep later releases out, even if no old node is left.
func TestPreflightIgnoresParked(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		g.finish(g.orders...)
		g.replace("wrong", "a", "b", "c")
		w.launch(w.nodes["a"], startOf(standing.Name(), "hopeless", "changed code"))
		time.Sleep(5 * time.Second)
		g.off = true
		g.replace("first", "a", "b", "c")
		g.proceed("hopeless")
		time.Sleep(time.Second)
		if in := g.status(w.nodes["a"], refOf("hopeless")); in.Parked == "" {
			t.Fatalf("the instance is not parked: %+v", in)
		}
		g.off = false
		g.replace("repaired", "a", "b", "c")
		for node := range w.nodes {
			w.serving(node)
		}
	})
}

// After a power cut, a program that has passed runs again, although an instance does not fit it any more.
func TestPreflightAfterARestart(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		g.off = true
		g.replace("wrong", "a", "b", "c")
		w.launch(w.nodes["a"], startOf(standing.Name(), "odd", "changed code"))
		time.Sleep(5 * time.Second)
		g.off = false
		g.replace("first", "a", "b", "c")
		w.serving("a")
		g.finish(g.orders...)
	})
}

// If all nodes withhold a name, the advice is not to deploy a node that binds it: they all do.
func TestWhyNamesPreflight(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		g.replace("wrong", "a", "b", "c")
		g.proceed(g.orders[0])
		time.Sleep(time.Second)
		a, err := w.nodes["a"].Why(w.within(time.Minute), refOf(g.orders[0]))
		if err != nil || !strings.Contains(a.Advice[0].Text, "passes preflight") {
			t.Errorf("%v: %v\n%v", err, a, a.Advice)
		}
		g.replace("first", "a")
		if in := w.status(w.nodes["a"], refOf(g.orders[0])); in.Status != history.Completed {
			t.Errorf("after the advice: %+v", in)
		}
	})
}

// An instance that is parked only because its name is withheld still counts. One whose version never
// existed does not.
func TestPreflightCountsWhatItHasParked(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, edition.Version(g.program), func(o *reprise.Orchestration, _ string) (reprise.None, error) { return proceed.Await(o) })
		}
		start := func(id, version string) {
			req := startOf(edition.Name(), id, "")
			req.Version = version
			w.launch(w.nodes["a"], req)
			time.Sleep(time.Second)
		}
		g.replace("0", "a", "b", "c")
		start("abandoned", "0")
		g.off = true
		g.replace("1", "a", "b", "c")
		g.proceed("abandoned")
		start("it", "1")
		g.off = false
		g.replace("2", "a", "b", "c")
		g.notReady("a", "it would park 1 of")
		g.proceed("it")
		g.proceed("abandoned")
		start("typo", "22")
		time.Sleep(time.Minute)
		g.notReady("a", "it would park 1 of")
	})
}

// A leader that withholds a name runs its episodes elsewhere. There, too, code must hear that a turn is too
// large, or it cannot undo its earlier steps.
func TestTooLargeWhileWithheld(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		g := newGuarded(w)
		g.replace("wrong", "a")
		episode, err := w.nodes["a"].Executor.Episode(w.within(time.Minute), contract.EpisodeRequest{
			Name: standing.Name(), TooLarge: "far too much",
			History: func(context.Context) ([]history.Event, error) { return nil, nil },
			Arrived: []history.Event{
				{ID: history.NoID, Body: history.OrchestratorStarted{}},
				{ID: history.NoID, Body: &history.ExecutionStarted{Name: standing.Name(), Input: history.Payload(`"changed code"`)}},
			},
		})
		if err != nil || !episode.Refused {
			t.Errorf("the start was not refused: %v", err)
		}
	})
}
