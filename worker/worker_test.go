//go:build long

package worker_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
	"github.com/reprise-run/reprise/worker"
)

var (
	greet = reprise.NewOrchestrator[string, string]("greet")
	hello = reprise.NewActivity[string, string]("hello")
)

func greetings(opts ...reprise.RegistryOption) *reprise.Registry {
	r := reprise.NewRegistry(opts...)
	reprise.Bind(r, greet, func(o *reprise.Orchestration, name string) (string, error) { return hello.Call(o, name) })
	reprise.Bind(r, hello, func(_ context.Context, name string) (string, error) { return "hello " + name, nil })
	return r
}

// startNode starts a node that has no code.
func startNode(t *testing.T, cfg cluster.Config) *embedded.Node {
	t.Helper()
	cfg.DataDir, cfg.APIAddr, cfg.Partitions, cfg.Logger = t.TempDir(), "127.0.0.1:0", 1, slog.New(slog.DiscardHandler)
	if cfg.Name == "" {
		cfg.Name = "n1"
	}
	node, err := embedded.Start(t.Context(), cfg, reprise.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err := node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return node
}

func dial(t *testing.T, address string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Dial([]string{address}, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() }) // some tests have closed it
	return c
}

// running is a worker that runs until the test ends.
type running struct {
	*worker.Worker
	ended chan struct{}
	err   error // of Run, once ended is closed

	mu  sync.Mutex // guards log
	log bytes.Buffer
}

func start(t *testing.T, c *client.Client, r *reprise.Registry, opts ...worker.Option) *running {
	t.Helper()
	w := &running{ended: make(chan struct{})}
	var err error
	if w.Worker, err = worker.New(c, r, append(opts, worker.WithProgram("1"), worker.WithLogger(slog.New(slog.NewTextHandler(w, nil))))...); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(w.ended)
		w.err = w.Run(t.Context())
	}()
	t.Cleanup(func() {
		if <-w.ended; t.Failed() {
			t.Logf("the worker has ended with %v:\n%s", w.err, w.log.String())
		}
	})
	return w
}

func (w *running) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.log.Write(line)
}

func (w *running) logged(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Count(w.log.String(), text)
}

func until(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(5 * time.Millisecond) { // nothing tells of it
		if time.Now().After(deadline) {
			t.Fatal("waited in vain until " + what)
		}
	}
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.WriteFile(path+".new", []byte(text), 0o600), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

// caller returns a new token, and the line of an access file that gives it a role in the default task hub.
func caller(role string) (token, line string) {
	token, hash := access.NewToken()
	return token, fmt.Sprintf("- {name: %s, token: %q, roles: {default: %s}}\n", role, hash, role)
}

func TestBadSettings(t *testing.T) {
	c, twice := dial(t, "127.0.0.1:1"), greetings()
	reprise.Bind(twice, hello, func(context.Context, string) (string, error) { return "", nil })
	for want, err := range map[string]error{
		"client is nil":   worker.Run(t.Context(), nil, greetings()),
		"registry is nil": worker.Run(t.Context(), c, nil),
		"has no code":     worker.Run(t.Context(), c, reprise.NewRegistry()),
		`"hello"`:         worker.Run(t.Context(), c, twice),
		"-1 activities":   worker.Run(t.Context(), c, greetings(), worker.WithActivities(-1)),
		"memory budget":   worker.Run(t.Context(), c, greetings(), worker.WithMemory(-1)),
		"label":           worker.Run(t.Context(), c, greetings(), worker.WithLabels(map[string]string{"": "x"})),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %s", err, want)
		}
	}
}

func TestAWorkerWaitsForEverAndSaysSoRarely(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, "127.0.0.1:1", client.WithDialer(func(context.Context, string) (net.Conn, error) { return nil, errors.New("nobody is there") }))
		w := start(t, c, greetings())
		time.Sleep(10 * time.Minute) // simulated
		if w.logged("program is the release of your code") != 1 || w.logged(" program=1 release=") != 1 {
			t.Error("the first line of the log does not say whose releases it names")
		}
		if n := w.logged("nobody is there"); n < 2 || n > 10 || w.Serving() == nil {
			t.Errorf("%d lines in the log; serving: %v", n, w.Serving())
		}
		if err := c.Close(); err != nil {
			t.Fatal(err)
		}
		if <-w.ended; !errors.Is(w.err, client.ErrClosed) {
			t.Errorf("got %v, want %v", w.err, client.ErrClosed)
		}
		if err := w.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "has run before") {
			t.Errorf("a second run: %v", err)
		}
	})
}

// The client of release 0.5 treats the end of a stream as this one does.
func TestAWorkerOfRelease05GivesUpAtOnce(t *testing.T) {
	offer := workerwire.Offer{Name: "old", About: history.GoWorker{Process: "1", Code: "1", Release: "0.5"}}
	streams := 0
	err := dial(t, startNode(t, cluster.Config{}).APIAddr()).ServeWork(t.Context(), workerconn.Caller{
		Serve: func(stream workerconn.Stream) error {
			streams++
			conn := workerconn.New(t.Context(), stream)
			if err := workerwire.Send(conn, workerwire.NoteOffer, offer); err != nil {
				return err
			}
			return conn.Run(workerconn.Handlers{})
		},
		Accepted: func() { t.Error("the node has taken the worker") }, Log: slog.New(slog.DiscardHandler),
	})
	if !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), "built with release 0.5") || streams != 1 {
		t.Errorf("after %d streams: %v", streams, err)
	}
}

func TestRoles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.yaml")
	reads, first := caller("read")
	works, second := caller("work")
	operates, third := caller("operate")
	write(t, file, "callers:\n"+first+second+third)
	address := startNode(t, cluster.Config{AccessFile: file}).APIAddr()
	for c, want := range map[*client.Client]error{
		dial(t, address): client.ErrUnauthenticated,
		dial(t, address, client.WithToken(reads)):                      client.ErrDenied,
		dial(t, address, client.WithToken(works)).InTaskHub("other"):   client.ErrDenied,
		dial(t, address, client.WithToken(works)).InTaskHub("no\nhub"): client.ErrInvalid,
	} {
		w := start(t, c, greetings())
		if <-w.ended; !errors.Is(w.err, want) {
			t.Errorf("got %v, want %v", w.err, want)
		}
	}

	r := greetings()
	reprise.Schedule(r, "nightly", greet, "night", reprise.Cron("0 2 * * *"))
	w := start(t, dial(t, address, client.WithToken(works)), r)
	until(t, "it misses the role", func() bool { return w.logged("needs the role operate") == 1 && w.Serving() == nil })
	operator := dial(t, address, client.WithToken(operates))
	w = start(t, operator, r)
	until(t, "the schedule exists", func() bool { return w.logged("created a schedule") == 1 })
	if known, err := operator.Schedules().Get(t.Context(), "nightly"); err != nil || known.Spec.Target.Orchestration != "greet" {
		t.Errorf("%+v, %v", known, err)
	}
}

func TestAWorkerOutlastsItsToken(t *testing.T) {
	dose.FullOnly(t, "a node reads its access file only once a second")
	file, tokenFile := filepath.Join(t.TempDir(), "access.yaml"), filepath.Join(t.TempDir(), "token")
	old, line := caller("work")
	write(t, file, "callers:\n"+line)
	write(t, tokenFile, old)
	address := startNode(t, cluster.Config{AccessFile: file}).APIAddr()
	impatient := client.WithPatience(100 * time.Millisecond)
	follows, fixed := start(t, dial(t, address, client.WithTokenFile(tokenFile), impatient), greetings()), start(t, dial(t, address, client.WithToken(old), impatient), greetings())
	until(t, "both serve", func() bool { return follows.Serving() == nil && fixed.Serving() == nil })

	next, line := caller("work")
	write(t, file, "callers:\n"+line)
	if <-fixed.ended; !errors.Is(fixed.err, client.ErrUnauthenticated) {
		t.Errorf("with a fixed token: %v", fixed.err)
	}
	write(t, tokenFile, next) // late
	until(t, "the other one is back", func() bool { return follows.logged("worker connected") == 2 && follows.Serving() == nil })
}

func TestOperatorsSeeAWorker(t *testing.T) {
	node := startNode(t, cluster.Config{})
	w := start(t, dial(t, node.APIAddr()), greetings(), worker.WithName("w1"), worker.WithLabels(map[string]string{"gpu": "yes"}), worker.WithActivities(3))
	until(t, "the node knows it", func() bool { return w.Serving() == nil && len(node.Hosts().KnownWorkers(history.DefaultTaskHub)) == 1 })
	if got := node.Hosts().KnownWorkers(history.DefaultTaskHub)[0]; got.Name != "w1" || got.Go.Labels["gpu"] != "yes" || got.Go.Program != "1" || got.Go.Release == "" || got.Limits[history.ActivityWork] != 3 {
		t.Errorf("%+v, %+v", got, got.Go)
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(w.Collector())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../docs/develop/go-workers.md")
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		got[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
		if !bytes.Contains(page, []byte("`"+f.GetName()+"`")) {
			t.Errorf("the page lacks the metric %s", f.GetName())
		}
	}
	if got["reprise_worker_ready"] != 1 || got["reprise_worker_activity_slots"] != 3 {
		t.Error(got)
	}
}
