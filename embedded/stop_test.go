//go:build long

package embedded_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// Otherwise each planned restart of a node repeats the activities of its workers.
func TestStopWaitsForActivitiesOfWorkers(t *testing.T) {
	dose.FullOnly(t, "waits for real timers")
	order, charge := reprise.NewOrchestrator[int, int]("order"), reprise.NewActivity[int, int]("charge")
	start := func(dir string) *embedded.Node {
		r := reprise.NewRegistry()
		reprise.Bind(r, order, func(o *reprise.Orchestration, n int) (int, error) { return charge.Call(o, n) })
		node, err := embedded.Start(t.Context(), cluster.Config{Name: "n1", DataDir: dir, APIAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}, r)
		if err != nil {
			t.Fatal(err)
		}
		if err := node.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		return node
	}
	dir := t.TempDir()
	node := start(dir)
	began := make(chan struct{})
	worker := testworker.Worker{Failed: func(err error) { t.Log(err) }, Activities: map[string]testworker.Func[context.Context]{
		"charge": testworker.JSON(func(_ context.Context, n int) (int, error) {
			close(began)
			select {
			case <-node.Served():
			case <-time.After(300 * time.Millisecond): // long enough for a server that does not wait to stop
			}
			return n, nil
		}),
	}}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { worker.RunAt(ctx, node.APIAddr()) })
	defer running.Wait()
	defer cancel()

	if _, err := client.Run(t.Context(), node.Client(), order, 7, client.WithID("a")); err != nil {
		t.Fatal(err)
	}
	<-began
	if err := node.Stop(t.Context()); err != nil {
		t.Fatal(err)
	}
	cancel()

	restarted := start(dir)
	defer restarted.Stop(context.Background())
	if in, err := restarted.Client().Status(t.Context(), "a"); err != nil || !in.Status.Ended() {
		t.Errorf("after the restart: %+v and %v, want that it has ended", in, err)
	}
}

// freezeWorker connects a worker that stops reading in the middle of its first large item. It returns then.
func freezeWorker(t *testing.T, address string) {
	proxy, listenErr := net.Listen("tcp", "127.0.0.1:0")
	toNode, dialErr := net.Dial("tcp", address)
	if err := errors.Join(listenErr, dialErr); err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { proxy.Close(); toNode.Close(); running.Wait() })
	worker := testworker.Worker{Failed: func(error) {}}
	running.Go(func() { worker.RunAt(t.Context(), proxy.Addr().String()) })
	toWorker, err := proxy.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { toWorker.Close() })
	running.Go(func() { io.Copy(toNode, toWorker) })
	if _, err := io.CopyN(toWorker, toNode, 10_000); err != nil {
		t.Fatal(err)
	}
}

// If a stop runs into its time limit, the node cannot hand its partitions over.
func TestStopDoesNotWaitForAFrozenWorker(t *testing.T) {
	dose.FullOnly(t, "waits for real timers")
	config := cluster.Config{Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}
	node, err := embedded.Start(t.Context(), config, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client.Run(t.Context(), node.Client(), reprise.NewOrchestrator[string, int]("script"), strings.Repeat("x", 1<<20)); err != nil {
		t.Fatal(err)
	}
	freezeWorker(t, node.APIAddr())

	limit, cancel := context.WithTimeout(t.Context(), embedded.StopPatience)
	defer cancel()
	if err := errors.Join(node.Stop(limit), limit.Err()); err != nil {
		t.Error(err)
	}
}
