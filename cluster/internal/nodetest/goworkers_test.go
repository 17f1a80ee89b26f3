package nodetest

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goworker"
	"github.com/reprise-run/reprise/internal/workerconn"
)

// testGoWorker is a Go worker whose streams are pipes to the node that the test chooses.
type testGoWorker struct {
	stop  func() // returns when the worker has finished its work
	sides workerconn.Sides

	mu    sync.Mutex // guards the fields below
	node  *testNode  // nil: it reaches none
	cut   context.CancelFunc
	reset func()
}

// goWorker starts a Go worker at a node, and waits until that node knows it.
func (w *testCluster) goWorker(name, node string, r *reprise.Registry, change ...func(*goworker.Config)) *testGoWorker {
	w.t.Helper()
	g := &testGoWorker{node: w.nodes[node], cut: func() {}}
	cfg := goworker.Config{
		Name: name, Program: "1", Registry: r, Limits: [history.WorkKinds]int{64, 64, 64},
		Log: slog.New(slog.NewTextHandler(w, nil)), Connect: g.connect,
	}
	for _, f := range change {
		f(&cfg)
	}
	ctx, cancel := context.WithCancel(w.t.Context())
	ended := make(chan error)
	worker := goworker.New(cfg)
	g.sides = worker.Sides()
	go func() { ended <- worker.Run(ctx) }()
	g.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			w.t.Errorf("worker %s: %v", name, err)
		}
	})
	w.t.Cleanup(g.stop)
	w.until("worker "+name+" is connected", func() bool { return w.nodeOfWorker(node, name) == node })
	return g
}

func (g *testGoWorker) connect(ctx context.Context, serve func(workerconn.Stream) error) error {
	for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) { // as a client pauses
		stream, cut := context.WithCancelCause(ctx)
		g.mu.Lock()
		node := g.node
		g.cut = func() { cut(errors.New("the stream was cut")) }
		var here workerconn.Stream
		if node != nil {
			here, g.reset = node.acceptWorker(stream, cut)
		}
		g.mu.Unlock()
		if node != nil {
			cut(serve(here))
		}
		cut(nil)
	}
	return ctx.Err()
}

// acceptWorker returns the worker's end of a stream to the node. reset ends it for the node alone.
func (n *testNode) acceptWorker(stream context.Context, cut context.CancelCauseFunc) (_ workerconn.Stream, reset func()) {
	here, there := workerconn.Pipe(stream)
	ofNode, end := context.WithCancelCause(stream)
	errReset := errors.New("the connection was reset")
	go func() {
		if err := n.ConnectGoWorker(ofNode, workers.Caller{Hub: history.DefaultTaskHub}, there); context.Cause(ofNode) != errReset {
			cut(err)
		}
	}()
	return here, func() { end(errReset) }
}

func (g *testGoWorker) resetAtNode() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.reset()
}

// moveTo cuts the worker's stream. Its next one goes to a node; with nil, there is none, as if it was killed.
func (g *testGoWorker) moveTo(node *testNode) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.node = node
	g.cut()
}

// nodeOfWorker returns the node of a worker, as far as another one knows; empty if it has none.
func (w *testCluster) nodeOfWorker(by, name string) string {
	for _, known := range w.nodes[by].KnownWorkers(history.DefaultTaskHub) {
		if known.Name == name {
			return known.Node
		}
	}
	return ""
}

func TestAllNodesKnowWhereAGoWorkerIs(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bindsNothing = true
		for _, name := range []string{"n1", "n2", "n3"} {
			w.start(name, 3)
		}
		w.ready()
		isAt := func(node string) {
			t.Helper()
			w.until("n3 finds the worker at "+node, func() bool { return w.nodeOfWorker("n3", "w1") == node })
		}
		g := w.goWorker("w1", "n1", w.registry("w1"))
		isAt("n1")
		w.crash("n1")
		g.moveTo(w.nodes["n2"])
		isAt("n2")
		g.stop()
		isAt("")
	})
}
