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

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
	"github.com/reprise-run/reprise/history"
)

// outcomeBackend has an entity without a state whose signals have failed.
type outcomeBackend struct {
	*backend
	dismissed chan api.DismissParams
}

var twoFailedSignals = []history.FailedSignal{
	{Entity: "@counter@a", Operation: "add", Time: time.Unix(9, 1), Input: history.Payload(`{"n":7}`), InputBytes: 7, Failure: &history.Failure{Message: "too\x1b[2J much"}},
	{Entity: "@counter@a", Operation: "sub", Time: time.Unix(8, 0), Input: history.Payload(`[1,`), InputBytes: 99, Failure: &history.Failure{Message: "no"}},
}

func (outcomeBackend) CallEntity(ctx context.Context, r api.CallRequest) (history.OperationResult, error) {
	switch r.Operation {
	case "fail":
		return history.OperationResult{Failure: &history.Failure{Message: "not enough"}}, nil
	case "old":
		return history.OperationResult{}, cluster.ErrNeedsUpgrade
	}
	return history.OperationResult{Result: r.Input}, nil
}

func listUnhandled(q api.UnhandledParams) (api.UnhandledList, error) {
	all := slices.Concat(twoFailedSignals, twoFailedSignals)
	all[0].Kind, all[1].Kind, all[2].Kind, all[3].Kind = history.UnhandledSignal, history.UnhandledSignal, history.UnhandledEvent, history.UnhandledUnread
	all[2].Entity, all[3].Entity = "Order-1", "Order-10"
	return api.UnhandledList{Items: slices.DeleteFunc(all, func(u history.Unhandled) bool {
		f := q.Filter
		return len(f.Kinds) > 0 && !slices.Contains(f.Kinds, u.Kind) || !strings.HasPrefix(string(u.Entity), string(f.IDPrefix)) || f.ID != "" && f.ID != u.Entity
	})}, nil
}

func (b outcomeBackend) Operations() api.Handlers {
	h := b.backend.Operations()
	answers(h, api.ListUnhandled, listUnhandled)
	answers(h, api.Dismiss, func(p api.DismissParams) (api.None, error) {
		b.dismissed <- p
		return api.None{}, nil
	})
	answers(h, api.DescribeEntity, func(e api.OneEntity) (history.EntityDetail, error) {
		return history.EntityDetail{ID: e.ID, Failed: twoFailedSignals, FailedCount: 5}, nil
	})
	return h
}

func TestCallAndFailedSignalCommands(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b := outcomeBackend{&backend{}, make(chan api.DismissParams, 8)}
	s := server.NewFor(b, server.Config{Logger: slog.New(slog.DiscardHandler)})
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
		{"unhandled", 0, "@counter@a", ""},
		{"unhandled -o json", 0, `"input":{"n":7},"inputBytes":7`, ""},
		{"unhandled --kind unread,event --prefix Order -o json", 0, `"kind":"event","instanceId":"Order-1","name":"add"`, ""},
		{"unhandled --kind events", 2, "", "no kind"},
		{"dismiss i --until soon", 2, "", "--until: "},
		{"dismiss a b", 2, "", "at most one ID"},
		{"dismiss @counter@a --prefix @", 2, "", "not both"},
		{"dismiss", 5, "", "would delete 4 unhandled items"},
		{"dismiss --prefix nobody", 0, "dismissed 0\n", ""},
		{"dismiss @counter@a", 0, "dismissed 2\n", ""},
		{"dismiss --prefix @ --yes", 0, "dismissed 2\n", ""},
		{"dismiss Order-1", 0, "dismissed 1\n", ""},
		{"dismiss --kind unread --yes", 0, "dismissed 1\n", ""},
	} {
		if got := try(t, "", strings.Fields(c.args)...); got.code != c.code || !strings.Contains(got.stdout, c.stdout) || !strings.Contains(got.stderr, c.stderr) {
			t.Errorf("%s: %+v, want %+v", c.args, got, c)
		}
	}
	if len(b.dismissed) != 4 {
		t.Fatalf("%d requests to dismiss, want 4", len(b.dismissed))
	}
	for range 2 {
		if r := <-b.dismissed; r.ID != "@counter@a" || !r.Until.Equal(twoFailedSignals[0].Time) {
			t.Errorf("dismissed %+v", r)
		}
	}
	for _, id := range []history.InstanceID{"Order-1", "Order-10"} {
		if r := <-b.dismissed; r.ID != id || (r.Kind == history.UnhandledUnread) != (id == "Order-10") {
			t.Errorf("dismissed %+v, want the events for %s", r, id)
		}
	}
}
