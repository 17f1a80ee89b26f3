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
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/worker"
)

// TestGoWorkersBehindTheDocumentedProxies runs the configurations of docs/deploy/proxies.md, with idle timeouts of 4 seconds.
func TestGoWorkersBehindTheDocumentedProxies(t *testing.T) {
	dose.ProofOnly(t, "it starts nginx and haproxy, and waits for their timeouts")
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
		if config[1] == "nginx" {
			limited := startProxy(t, "nginx", strings.NewReplacer(" 60s", " 30s", "client_max_body_size 0;", "").Replace(config[2]), dir, node)
			all.Go(func() {
				t.Run("nginx with its default size", func(t *testing.T) { workBesideALargeResult(t, limited, dir) })
			})
		}
	}
}

var measureResult = reprise.NewOrchestrator[int, int]("measure")

// workerBehind runs a worker whose orchestrations are idle for a while after their activity. stop returns its log.
func workerBehind(t *testing.T, address, dir string, hub history.TaskHub, idle time.Duration) (_ *client.Client, stop func() string) {
	c, err := client.Dial([]string{address}, client.WithTLSFiles("", "", filepath.Join(dir, "ca.crt")),
		client.WithTokenFile(filepath.Join(dir, "token")), client.WithGivenAddressesOnly(), client.WithTaskHub(hub))
	if err != nil {
		t.Fatal(err)
	}
	fill := reprise.NewActivity[int, string]("fill")
	r := reprise.NewRegistry()
	reprise.Bind(r, fill, func(_ context.Context, n int) (string, error) { return strings.Repeat("x", n), nil })
	reprise.Bind(r, measureResult, func(o *reprise.Orchestration, n int) (int, error) {
		text, err := fill.Call(o, n)
		if err != nil {
			return 0, err
		}
		return len(text), o.Sleep(idle)
	})
	var log strings.Builder // the handler writes one line at a time
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- worker.Run(ctx, c, r, worker.WithProgram("1"), worker.WithStopGrace(time.Second), worker.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	}()
	return c, func() string {
		defer c.Close()
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("the worker has ended with %v", err)
		}
		return log.String()
	}
}

// workThrough runs an activity with a large result, and then lets the worker be idle for longer than the proxy allows.
func workThrough(t *testing.T, address, dir string, hub history.TaskHub) {
	c, stop := workerBehind(t, address, dir, hub, 5*time.Second)
	const size = 2 << 20
	if got, err := client.Execute(t.Context(), c, measureResult, size); got != size || err != nil {
		t.Errorf("result: %d, %v", got, err)
	}
	if log := stop(); strings.Count(log, "worker connected") != 1 {
		t.Errorf("want one connection:\n%s", log)
	}
}

func workBesideALargeResult(t *testing.T, address, dir string) {
	c, stop := workerBehind(t, address, dir, "limited", 100*time.Millisecond)
	defer func() { t.Log(stop()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.Run(ctx, c, measureResult, 1_500_000, client.WithID("large")); err != nil {
		t.Fatal(err)
	}
	blamed := regexp.MustCompile(`\(15000\d\d bytes\); a proxy`) // the result, and the few bytes of the episode behind it
	for said := ""; !blamed.MatchString(said); {
		answer, err := c.Why(ctx, "large")
		if err == nil {
			said = fmt.Sprint(answer.Sentences)
			_, err = client.Execute(ctx, c, measureResult, 10)
		}
		if err != nil {
			t.Fatalf("%v; why has said %s", err, said)
		}
	}
}
