//go:build long

package main

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
)

// taggingNode runs the orchestrator "staged". Its update "stage" sets that tag, and the event "end" ends it.
func taggingNode(t *testing.T, dir string, level int) (_ *embedded.Node, stop func()) {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, reprise.None]("staged"), func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		reprise.NewUpdate[string, reprise.None]("stage").Handle(o, func(stage string) (reprise.None, error) {
			return reprise.None{}, o.SetTag("stage", stage)
		})
		return reprise.NewEvent[reprise.None]("end").Await(o)
	})
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: dir, APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 1, FormatLevel: level, Logger: slog.New(slog.DiscardHandler),
	}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("REPRISE_ADDRESS", node.APIAddr())
	return node, func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

func TestTagFromTheCommandGoAndHTTP(t *testing.T) {
	dir := t.TempDir()
	node, stop := taggingNode(t, dir, 0)
	defer func() { stop() }()
	run := func(line string, code int, text string) {
		t.Helper()
		if got := try(t, "", strings.Fields(line)...); got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
			t.Fatalf("%.100s: %+v; want code %d and %q", line, got, code, text)
		}
	}
	has := func(want map[string]string) {
		t.Helper()
		if in, err := node.Client().Status(t.Context(), "o"); err != nil || !maps.Equal(in.Tags, want) {
			t.Fatalf("the tags are %.100v, %v; want %.100v", in.Tags, err, want)
		}
	}
	finds := func(tag string, n int) {
		t.Helper()
		run("count -o json --tag "+tag, cli.ExitOK, fmt.Sprintf(`"total": %d`, n))
	}
	run("start staged --id o --tag urgent=yes --tag shop=oslo", cli.ExitOK, "")
	run("tag o ticket=7 --remove urgent --remove absent", cli.ExitOK, "")
	has(map[string]string{"shop": "oslo", "ticket": "7"})
	finds("ticket=7", 1)
	finds("urgent=yes", 0)

	// The code knows only the tags of its start. Its own change must not bring those back, not even after a replay.
	stop()
	node, stop = taggingNode(t, dir, 0)
	run(`update o stage --data "paid"`, cli.ExitOK, "")
	has(map[string]string{"shop": "oslo", "ticket": "7", "stage": "paid"})
	if _, err := client.Do(t.Context(), node.Client(), api.Tag, api.TagParams{ID: "o", TagChange: api.TagChange{Set: map[string]string{"stage": "held"}}}); err != nil {
		t.Fatal(err)
	}
	run(`update o stage --data "sent"`, cli.ExitOK, "")
	has(map[string]string{"shop": "oslo", "ticket": "7", "stage": "held"})

	run("raise o end", cli.ExitOK, "")
	run("wait o", cli.ExitOK, "")
	answer, err := http.Post("http://"+node.HTTPAddr()+"/api/v1/Tag", "application/json", strings.NewReader(`{"instanceId":"o","set":{"ticket":"8"},"remove":["stage"]}`))
	if err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusOK {
		t.Fatalf("over HTTP: %v, %v", answer, err)
	}
	finds("ticket=7", 0)
	finds("ticket=8", 1)

	run("tag o", cli.ExitRefused, "name a tag")
	run("tag o Reprise.queue=q", cli.ExitRefused, "belong to the cluster")
	run("tag o --remove reprise.queue", cli.ExitRefused, "belong to the cluster")
	run("tag o a=1 --remove a", cli.ExitRefused, "also set")
	run("tag o large="+strings.Repeat("x", history.MaxTagsBytes-10), cli.ExitRefused, "at most")
	run("tag other a=1", cli.ExitNotFound, "")
	has(map[string]string{"shop": "oslo", "ticket": "8"})

	// The tags of the code come first if both are too large together.
	run("start staged --id o --replace Completed", cli.ExitOK, "")
	large := strings.Repeat("x", history.MaxTagsBytes/2)
	run("tag o note="+large, cli.ExitOK, "")
	run(`update o stage --data "`+large+`"`, cli.ExitOK, "")
	has(map[string]string{"stage": large})
}

func TestTagWaitsForTheUpgrade(t *testing.T) {
	_, stop := taggingNode(t, t.TempDir(), layout.OldestLevel)
	defer stop()
	if got := try(t, "", "tag", "o", "a=1"); got.code != cli.ExitRefused || !strings.Contains(got.stderr, "format level 8") {
		t.Errorf("%+v", got)
	}
}
