//go:build long

package main

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// outcomeBackend has an entity without a state whose signals have failed.
type outcomeBackend struct {
	*backend
	dismissed chan leader.DismissRequest
}

var twoFailedSignals = []history.FailedSignal{
	{Entity: "@counter@a", Operation: "add", Time: time.Unix(9, 1), Input: history.Payload(`{"n":7}`), InputBytes: 7, Failure: &history.Failure{Message: "too\x1b[2J much"}},
	{Entity: "@counter@a", Operation: "sub", Time: time.Unix(8, 0), Input: history.Payload(`[1,`), InputBytes: 99, Failure: &history.Failure{Message: "no"}},
}

func (outcomeBackend) CallEntity(ctx context.Context, r leader.CallRequest) (history.OperationResult, error) {
	switch r.Operation {
	case "fail":
		return history.OperationResult{Failure: &history.Failure{Message: "not enough"}}, nil
	case "old":
		return history.OperationResult{}, cluster.ErrNeedsUpgrade
	}
	return history.OperationResult{Result: r.Input}, nil
}

func (outcomeBackend) FailedSignals(_ context.Context, q cluster.FailedSignalsQuery) (cluster.FailedSignalsList, error) {
	if q.Events {
		events := slices.Clone(twoFailedSignals)
		events[0].Entity, events[1].Entity = "Order-1", "Order-10"
		return cluster.FailedSignalsList{Signals: slices.DeleteFunc(events, func(f history.FailedSignal) bool {
			return !strings.HasPrefix(string(f.Entity), string(q.Prefix))
		})}, nil
	}
	return cluster.FailedSignalsList{Signals: twoFailedSignals}, nil
}

func (b outcomeBackend) DismissFailedSignals(_ context.Context, r leader.DismissRequest) error {
	b.dismissed <- r
	return nil
}

func (outcomeBackend) DescribeEntity(_ context.Context, ref leader.InstanceRef) (history.EntityDetail, error) {
	return history.EntityDetail{ID: ref.ID, Failed: twoFailedSignals, FailedCount: 5}, nil
}

func TestCallAndFailedSignalCommands(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := outcomeBackend{&backend{}, make(chan leader.DismissRequest, 8)}
	s := server.New(b, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	t.Cleanup(func() { s.Stop(t.Context()) })
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
	for _, c := range []struct {
		args           string
		code           int
		stdout, stderr string // a part of each
	}{
		{"call @counter@a echo --data [5]", 0, "[5]\n", ""},
		{"call @counter@a echo", 0, "null\n", ""},
		{"call @counter@a fail", 5, "", `call "fail" of "@counter@a": not enough`},
		{"call @counter@a old", 5, "", "needs an upgrade"},
		{"call counter add", 2, "", `is not of the form "@name@key"`},
		{"entity @counter@a", 3, `{"n":7}  too\u001b[2J much`, "(5 failed signals)"},
		{"entity @counter@a", 3, "and 3 older ones", ""},
		{"entity @counter@a -o json", 3, `"failedSignalCount": 5`, ""},
		{"entity @counter@a -o json", 3, `"inputCut": true`, ""},
		{"failed-signals", 0, "@counter@a", ""},
		{"failed-signals -o json", 0, `"input":{"n":7},"inputBytes":7`, ""},
		{"checked i", 2, "", "--until is missing"},
		{"checked i --until soon", 2, "", "--until: "},
		{"checked @counter@a --until 2026-03-01T09:30:00Z", 2, "", "is the ID of an entity"},
		{"dismiss", 2, "", "want the ID of one entity"},
		{"dismiss @counter@a --prefix @", 2, "", "not both"},
		{"dismiss @counter@a", 0, "dismissed 2\n", ""},
		{"dismiss --prefix @", 0, "dismissed 2\n", ""},
		{"failed-signals --events", 0, "Order-10", ""},
		{"failed-signals --events --prefix Order -o json", 0, `"instanceId":"Order-1","name":"add"`, ""},
		{"dismiss --events", 2, "", "want"},
		{"dismiss --events @counter@a", 2, "", "@counter@a"},
		{"dismiss --events Order-1", 0, "dismissed 1\n", ""},
		{"dismiss --events --prefix @", 0, "dismissed 2\n", ""},
	} {
		if got := try(t, "", strings.Fields(c.args)...); got.code != c.code || !strings.Contains(got.stdout, c.stdout) || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%s: %+v, want %+v", c.args, got, c)
		}
	}
	if len(b.dismissed) != 5 {
		t.Fatalf("%d requests to dismiss, want 5", len(b.dismissed))
	}
	for range 2 {
		if r := <-b.dismissed; r.Entity.ID != "@counter@a" || !r.Until.Equal(twoFailedSignals[0].Time) {
			t.Errorf("dismissed %+v", r)
		}
	}
	for _, id := range []history.InstanceID{"Order-1", "Order-1", "Order-10"} {
		if r := <-b.dismissed; r.Entity.ID != id {
			t.Errorf("dismissed %+v, want the events for %s", r, id)
		}
	}
}
