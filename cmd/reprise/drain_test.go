//go:build long

package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/server"
)

// drainBackend has a node for each way in which a drain goes on.
type drainBackend struct{ *backend }

func (b *drainBackend) Operations() api.Handlers {
	h := bindDescription(api.Handlers{}, b.Describe)
	mark := func(r api.NodeName) (api.LayoutVersion, error) {
		if r.Node == "n9" {
			return api.LayoutVersion{}, fmt.Errorf("%w: %q", cluster.ErrNoNode, r.Node)
		}
		return api.LayoutVersion{Layout: 2}, nil
	}
	answers(h, api.UndoDrain, mark)
	answers(h, api.DrainNode, func(r api.NodeName) (api.LayoutVersion, error) {
		if r.Node == "last" {
			return api.LayoutVersion{}, fmt.Errorf("%w: last is the last node that takes work", cluster.ErrDrainRefused)
		}
		return mark(r)
	})
	return h
}

func (b *drainBackend) Describe(context.Context) (api.Cluster, error) {
	return api.Cluster{Layout: 2, Nodes: []api.Node{
		{Name: "idle", State: api.NodeAlive, Drained: true},
		{Name: "busy", State: api.NodeAlive, Drained: true, DrainWaitsFor: []string{"busy leads group 1"}},
		{Name: "killed", State: api.NodeDead, Drained: true},
		{Name: "undone", State: api.NodeAlive},
	}}, nil
}

func TestDrain(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := server.NewFor(&drainBackend{backend: &backend{}}, server.Config{Logger: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(l) }() // ends with Stop
	defer s.Stop(t.Context())
	t.Setenv("REPRISE_ADDRESS", l.Addr().String())
	for args, want := range map[string]outcome{
		"":                          {stdout: "DRAINED: busy gets no new work until \"reprise cluster drain busy --undo\".\n  busy leads group 1\n"},
		"drain":                     {code: 2, stderr: "accepts 1 arg"},
		"drain idle":                {stdout: "idle is drained, and its work has ended.\n"},
		"drain killed":              {stdout: "killed is drained, and is down."},
		"drain idle -o json":        {stdout: `"drained": true`},
		"drain idle --undo -o json": {stdout: `"drained": false`},
		"drain busy --no-wait":      {stdout: "busy gets no new work."},
		"drain busy --timeout 1.2s": {code: 6, stderr: "reprise: waiting: busy leads group 1\nreprise: busy stays drained"},
		"drain undone":              {code: 5, stderr: "somebody has undone it"},
		"drain removed":             {code: 3, stderr: "it was removed"},
		"drain last":                {code: 5, stderr: "the last node that takes work"},
		"drain n9 --undo":           {code: 3, stderr: `no such node: "n9"`},
	} {
		got := try(t, "", strings.Fields("cluster "+args)...)
		if got.code != want.code || !strings.Contains(got.stderr, want.stderr) || !strings.Contains(got.stdout, want.stdout) {
			t.Errorf("%q: %+v, want %+v", args, got, want)
		}
	}
}
