package reprisetest_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
	"github.com/reprise-run/reprise/worker"
)

// bothWays runs a test twice, in simulated time: with the code in the node, and with the code in a Go worker.
func bothWays(t *testing.T, test func(t *testing.T, start starter)) {
	t.Run("node", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, startInNode) }) })
	t.Run("worker", func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, startInWorker) }) })
}

// starter is like [reprisetest.Start].
type starter func(*testing.T, *reprise.Registry, ...reprisetest.Option) *site

// site is a node, and the process that runs the code. A worker survives Crash.
type site struct {
	*reprisetest.Node
	// host is the name of the process that runs the code.
	host string
	// program names the release of the next worker; empty: "test".
	program string
	// killCode ends that process without notice, and starts another one.
	killCode func()
}

func startInNode(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
	n := reprisetest.Start(t, r, opts...)
	return &site{Node: n, host: "n1", killCode: n.Crash}
}

func startInWorker(t *testing.T, r *reprise.Registry, opts ...reprisetest.Option) *site {
	s := &site{Node: reprisetest.Start(t, r, append(opts, reprisetest.Plain())...), host: "w1"}
	kill := s.runWorker(t, r)
	s.killCode = func() { kill(); kill = s.runWorker(t, r) }
	return s
}

// runWorker starts a worker, and waits until the node knows it. The worker stops when the test ends.
func (s *site) runWorker(t *testing.T, r *reprise.Registry) (kill func()) {
	plugged, unplug := context.WithCancel(context.Background())
	c, err := client.Dial([]string{client.DefaultAddress}, client.WithCodec(r.Codec()), client.WithDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		if plugged.Err() != nil {
			return nil, errors.New("the worker was killed")
		}
		conn, err := s.Dial(ctx)
		if err == nil {
			context.AfterFunc(plugged, func() { conn.Close() })
		}
		return conn, err
	}))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
		err := worker.Run(ctx, c, r, worker.WithName(s.host), worker.WithProgram(cmp.Or(s.program, "test")), worker.WithLabels(s.GivenLabels()), worker.WithLogger(log))
		if err != nil && plugged.Err() == nil {
			t.Errorf("the worker has failed: %v", err)
		}
	})
	t.Cleanup(func() { stop(); running.Wait(); unplug(); c.Close() })
	eventually(t, "the worker is connected", func() bool {
		known, err := s.Client().Workers(t.Context())
		return err == nil && len(slices.DeleteFunc(known, func(w history.Worker) bool { return w.Name != s.host })) == 1
	})
	return func() { unplug(); synctest.Wait(); stop() }
}

// eventually polls in simulated time.
func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute until %s", what)
		}
	}
}
