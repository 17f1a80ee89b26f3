//go:build long

package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/dose"
	"github.com/reprise-run/reprise/worker"
)

// TestGoWorkersBehindTheDocumentedProxies runs the configurations of docs/deploy/proxies.md, with idle timeouts of 4 seconds.
func TestGoWorkersBehindTheDocumentedProxies(t *testing.T) {
	dose.FullOnly(t, "it starts nginx and haproxy, and waits for their timeouts")
	for _, program := range []string{"nginx", "haproxy"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") == "" {
			t.Skipf("the test needs %s: %v", program, err)
		}
	}
	page, err := os.ReadFile("../../docs/deploy/proxies.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, node := startGuardedNode(t)
	var all sync.WaitGroup
	defer all.Wait()
	for i, config := range regexp.MustCompile("(?s)```(nginx|haproxy)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		address := startProxy(t, config[1], strings.ReplaceAll(config[2], " 60s", " 4s"), dir, node)
		all.Go(func() {
			t.Run(config[1], func(t *testing.T) { workThrough(t, address, dir, history.TaskHub(fmt.Sprint("hub", i))) })
		})
	}
}

// workThrough runs an activity with a large result, and then lets the worker be idle for longer than the proxy allows.
func workThrough(t *testing.T, address, dir string, hub history.TaskHub) {
	c, err := client.Dial([]string{address}, client.WithTLSFiles("", "", filepath.Join(dir, "ca.crt")),
		client.WithTokenFile(filepath.Join(dir, "token")), client.WithGivenAddressesOnly(), client.WithTaskHub(hub))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const size = 2 << 20
	measure, fill := reprise.NewOrchestrator[int, int]("measure"), reprise.NewActivity[int, string]("fill")
	r := reprise.NewRegistry()
	reprise.Bind(r, fill, func(_ context.Context, n int) (string, error) { return strings.Repeat("x", n), nil })
	reprise.Bind(r, measure, func(o *reprise.Orchestration, n int) (int, error) {
		text, err := fill.Call(o, n)
		if err != nil {
			return 0, err
		}
		return len(text), o.Sleep(5 * time.Second)
	})
	var log strings.Builder // the handler writes one line at a time
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- worker.Run(ctx, c, r, worker.WithProgram("1"), worker.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	}()
	if got, err := client.Execute(t.Context(), c, measure, size); got != size || err != nil {
		t.Errorf("result: %d, %v", got, err)
	}
	stop()
	if err := <-ended; err != nil || strings.Count(log.String(), "worker connected") != 1 {
		t.Errorf("want one connection; the worker has ended with %v:\n%s", err, &log)
	}
}
