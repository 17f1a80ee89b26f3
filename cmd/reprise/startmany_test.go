//go:build long

package main

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/server"
)

// busyHub refuses every other start because of a limit.
type busyHub struct {
	*backend
	calls atomic.Int64
}

func (b *busyHub) StartInstance(ctx context.Context, r api.StartRequest) (api.StartAnswer, error) {
	if b.calls.Add(1)%2 == 1 {
		return api.StartAnswer{}, &api.LimitError{Limit: "at most 1 start a second", RetryAfter: time.Millisecond}
	}
	return b.backend.StartInstance(ctx, r)
}

// An import waits for the limits of the task hub, and starts each line once.
func TestStartManyWaitsForLimits(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hub := &busyHub{backend: &backend{started: make(chan api.StartRequest, 16)}}
	s := server.NewFor(hub, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
	file := filepath.Join(t.TempDir(), "in.jsonl")
	if err := os.WriteFile(file, []byte("1\n2\n\n3\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	got := try(t, "", "start", "o.misspelt", "--inputs", file, "--id-prefix", "p-")
	if note, start := strings.Index(got.stderr, "no node or worker has code"), strings.Index(got.stderr, "trying again"); note < 0 || note > start {
		t.Errorf("the note comes too late: %s", got.stderr)
	}
	if got.code != 0 || !strings.HasPrefix(got.stdout, "started 3 instances") || !strings.Contains(got.stderr, "trying again until it does\nTo continue sooner, raise the limit") {
		t.Errorf("%+v", got)
	}
	ids := map[string]string{}
	for range len(hub.started) {
		r := <-hub.started
		ids[string(r.Input)] += string(r.Instance.ID[:2])
	}
	if len(ids) != 3 || ids["1"] != "p-" || ids["2"] != "p-" || ids["3"] != "p-" {
		t.Errorf("started %v", ids)
	}
}
