//go:build long

package main

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/history"
)

// fullKey refuses the starts for the key "full", and for the queue "unknown".
type fullKey struct{ *backend }

func (b fullKey) StartInstance(ctx context.Context, r api.StartRequest) (api.StartAnswer, error) {
	if r.Queue != nil && r.Queue.Key == "full" {
		return api.StartAnswer{}, api.ErrQueueFull
	}
	if r.Queue != nil && r.Queue.Queue == "unknown" {
		return api.StartAnswer{}, api.ErrNoQueue
	}
	return b.backend.StartInstance(ctx, r)
}

func TestStartInQueue(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	hub := fullKey{&backend{started: make(chan api.StartRequest, 16)}}
	s := server.NewFor(hub, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())

	if got := try(t, "", "start", "o", "--queue", "runs", "--queue-key", "acme", "--priority", "-7"); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	if got := (<-hub.started).Queue; got == nil || *got != (history.QueueEntry{Queue: "runs", Key: "acme", Priority: -7}) {
		t.Errorf("started in %+v", got)
	}
	for _, c := range []struct {
		line, says string
		code       int
	}{
		{"start o --queue runs --queue-key full", "the queue is full", cli.ExitRefused},
		{"start o --queue runs --queue-key full", "reprise queue show runs --key=full", cli.ExitRefused},
		{"start o --queue unknown", "reprise queue set unknown --per-key N", cli.ExitRefused},
		{"start o --queue-key acme", "--queue-key needs --queue", cli.ExitUsage},
		{"start o --priority 1", "--priority needs --queue", cli.ExitUsage},
		{"start o --queue runs --priority 101", "from -100 to 100", cli.ExitUsage},
		{"start o --queue=", "--queue: ", cli.ExitUsage},
		{"schedule create s --every 1h --start o --queue runs --tag reprise.queue=other", "do not go together", cli.ExitUsage},
	} {
		if got := try(t, "", strings.Fields(c.line)...); got.code != c.code || !strings.Contains(got.stderr, c.says) {
			t.Errorf("%s: %+v", c.line, got)
		}
	}
}
