//go:build long

package languages

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httptest"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

const (
	inGo         = "go"
	inTypeScript = "typescript"
	inPython     = "python"
)

var allLanguages = []string{inGo, inTypeScript, inPython}

// world is a node without code, and a ledger. Workers keep apart in task hubs.
type world struct {
	address       string
	ledger        ledger
	ledgerAddress string
}

func newWorld(t *testing.T) *world {
	needNode(t)
	need(t, "python3 with pytest and Pydantic", findPython())
	free, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	w := &world{address: free.Addr().String()}
	check(t, free.Close())
	server := httptest.NewServer(&w.ledger)
	t.Cleanup(server.Close)
	w.ledgerAddress = server.Listener.Addr().String()
	runInBackground(t, command(t, ".", binary(t), "dev", "--api-addr", w.address, "--http", "127.0.0.1:0", "--log-level", "error"))
	return w
}

func (w *world) dial(t *testing.T, hub string, options ...client.Option) *client.Client {
	c, err := client.Dial([]string{w.address}, append(options, client.WithTaskHub(history.TaskHub(hub)))...)
	check(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// serve starts a worker with the scenarios, and waits until it has connected.
func (w *world) serve(t *testing.T, c *client.Client, language string, release int) (stop func()) {
	hub, began := string(c.TaskHubName()), time.Now()
	env := []string{"LEDGER=" + w.ledgerAddress, fmt.Sprint("RELEASE=", release)}
	switch language {
	case inGo:
		r := reprise.NewRegistry(reprise.WithGrace(5 * time.Second)) // as in the other languages; a canceled saga waits for it
		bindSteps(r, w.ledgerAddress)
		bindRules(r)
		bindFeatures(r, release)
		stop = serveGo(t, w.dial(t, hub), r, fmt.Sprint("go-", release))
	case inTypeScript:
		stop = w.serveGuest(t, node(t, "typescript", "test/table/worker.ts"), hub, env...)
	case inPython:
		stop = w.serveGuest(t, python(t, "python/tests", "-m", "table"), hub, env...)
	}
	eventually(t, "a worker in "+language, func() bool {
		workers, err := c.Workers(t.Context())
		return err == nil && slices.ContainsFunc(workers, func(w history.Worker) bool { return string(w.Hub) == hub && w.Connected.After(began) })
	})
	return stop
}

func (w *world) serveGuest(t *testing.T, cmd *exec.Cmd, hub string, env ...string) (kill func()) {
	cmd.Env = slices.Concat(cmd.Env, env, []string{"REPRISE_ADDRESS=" + w.address, "REPRISE_TASK_HUB=" + hub})
	return runInBackground(t, cmd)
}

func serveGo(t *testing.T, c *client.Client, r *reprise.Registry, program string) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	var running sync.WaitGroup
	running.Go(func() {
		err := worker.Run(ctx, c, r, worker.WithProgram(program), worker.WithLogger(log), worker.WithStopGrace(time.Millisecond))
		if err != nil && !errors.Is(err, context.Canceled) {
			t.Errorf("the worker in Go has ended: %v", err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

// runInBackground starts a command that must run until it is killed.
func runInBackground(t *testing.T, cmd *exec.Cmd) (kill func()) {
	cmd.Stderr = t.Output()
	check(t, cmd.Start())
	wanted, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := cmd.Wait(); wanted.Err() == nil {
			t.Errorf("%v has ended: %v", cmd, err)
		}
	})
	kill = func() {
		cancel()
		_ = cmd.Process.Kill() // it may have ended
		running.Wait()
	}
	t.Cleanup(kill)
	return kill
}

// patience is long, because a busy machine may take many seconds to start a worker.
const patience = 30 * time.Second

// eventually polls, because it waits for things that nothing announces.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	deadline := time.Now().Add(patience)
	for pause := 5 * time.Millisecond; !holds(); pause = min(2*pause, 100*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain for %s", what)
		}
		time.Sleep(pause)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
