//go:build long

package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cmd/reprise/internal/cli"
	"github.com/reprise-run/reprise/embedded"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/worker"
)

// commandNode is a node that the command of a test talks to.
type commandNode struct {
	*embedded.Node
	t *testing.T
}

func startCommandNode(t *testing.T, r *reprise.Registry, level int) commandNode {
	node, err := embedded.Start(t.Context(), cluster.Config{
		Name: "n1", DataDir: t.TempDir(), APIAddr: "127.0.0.1:0", HTTPAddr: "127.0.0.1:0", Partitions: 2, FormatLevel: level, Logger: slog.New(slog.DiscardHandler),
	}, r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})
	t.Setenv("REPRISE_ADDRESS", node.APIAddr())
	return commandNode{node, t}
}

// run runs a command, and returns all that it prints.
func (n commandNode) run(line string, code int, says string) string {
	n.t.Helper()
	got := try(n.t, "", strings.Fields(line)...)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, says) {
		n.t.Fatalf("%.100s: %+v; want code %d and %q", line, got, code, says)
	}
	return got.stdout + got.stderr
}

// until repeats a command until it says something. The timeout of the test ends it.
func (n commandNode) until(line, says string) string {
	for ; ; time.Sleep(20 * time.Millisecond) {
		if got := try(n.t, "", strings.Fields(line)...); strings.Contains(got.stdout, says) {
			return got.stdout
		}
	}
}

func (n commandNode) post(path, body string, status int, says string) {
	n.t.Helper()
	answer, err := http.Post("http://"+n.HTTPAddr()+path, "application/json", strings.NewReader(body))
	if err != nil {
		n.t.Fatal(err)
	}
	defer answer.Body.Close()
	if text, err := io.ReadAll(answer.Body); err != nil || answer.StatusCode != status || !strings.Contains(string(text), says) {
		n.t.Fatalf("%s: %d %s, %v; want %d and %q", path, answer.StatusCode, text, err, status, says)
	}
}

func (n commandNode) hidesJobs(lines ...string) {
	n.t.Helper()
	for _, line := range lines {
		if text := n.run(line, cli.ExitOK, "mail.send"); strings.Contains(text, "activity:") {
			n.t.Errorf("%s lists jobs:\n%s", line, text)
		}
	}
}

func mailRegistry(down *atomic.Bool) *reprise.Registry {
	r := reprise.NewRegistry()
	reprise.Bind(r, reprise.NewActivity[struct{ To string }, string]("mail.send"), func(_ context.Context, m struct{ To string }) (string, error) {
		if down.Load() {
			return "", reprise.NewError("refused", "the mailbox is full")
		}
		return "sent to " + m.To, nil
	})
	return r
}

func TestJobsFromTheCommandAndHTTP(t *testing.T) {
	var down atomic.Bool
	n := startCommandNode(t, mailRegistry(&down), 0)
	if text := n.run(`start activity:mail.send --input {"To":"ada"} --wait`, cli.ExitOK, "sent to ada"); strings.Contains(text, "no node") {
		t.Errorf("the start has a note: %s", text)
	}
	const route = "/runtime/webhooks/durabletask/orchestrators/"
	n.post(route+"activity:mail.send?timeout=60", `{"To":"bob"}`, http.StatusOK, "sent to bob")
	n.post(route+"mail.send", `{"To":"bob"}`, http.StatusBadRequest, `start \"activity:mail.send\"`)
	n.run("start mail.send --id bare", cli.ExitOK, `use the name "activity:mail.send"`)
	n.until("why bare", `did you mean "activity:mail.send"?`)
	n.run("start activity:mail.sned --id typo", cli.ExitOK, `binds activity "mail.sned" (did you mean "activity:mail.send"?)`)
	n.hidesJobs("cluster", "cluster -o json")

	n.run(`start activity:mail.send --id misfit --input {"To":"ada","Cc":"bob"}`, cli.ExitOK, "")
	n.until("why misfit", `has the field "Cc"`)

	down.Store(true)
	n.run(`start activity:mail.send --id full --input {"To":"eve"}`, cli.ExitOK, "")
	n.until("status full", "the mailbox is full")
	down.Store(false)
	n.run("rewind full", cli.ExitOK, "")
	n.until("status full", "sent to eve")

	n.run(`schedule create digest --every 1s --start activity:mail.send --input {"To":"all"}`, cli.ExitOK, "")
	n.until("list --name activity:mail.send --status completed", "digest")
}

// The worker binds only an activity. Preflight has nothing to check then.
func TestJobWaitsForTheWorkerOfItsActivity(t *testing.T) {
	n := startCommandNode(t, reprise.NewRegistry(), 0)
	n.run(`start activity:mail.send --id j --input {"To":"ada"}`, cli.ExitOK, `no node or worker binds activity "mail.send"`)
	if text := n.until("why j", `no running node or worker binds activity "mail.send"`); !strings.Contains(text, `Start a worker that binds activity "mail.send"`) {
		t.Errorf("the advice is wrong:\n%s", text)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- worker.Run(ctx, n.Client(), mailRegistry(new(atomic.Bool)), worker.WithPreflight(), worker.WithLogger(slog.New(slog.DiscardHandler)))
	}()
	defer func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	n.until("status j", "sent to ada")
	n.hidesJobs("workers -o json")
	n.run("start mail.send", cli.ExitOK, `use the name "activity:mail.send"`)
}

// familyRegistry binds a parent that waits for its child, and then for the event "end". The child waits for "go".
func familyRegistry() *reprise.Registry {
	r, child := reprise.NewRegistry(), reprise.NewOrchestrator[reprise.None, reprise.None]("child")
	reprise.Bind(r, child, func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		return reprise.NewEvent[reprise.None]("go").Await(o)
	})
	reprise.Bind(r, reprise.NewOrchestrator[reprise.None, reprise.None]("parent"), func(o *reprise.Orchestration, _ reprise.None) (reprise.None, error) {
		if _, err := child.Call(o, reprise.None{}); err != nil {
			return reprise.None{}, err
		}
		return reprise.NewEvent[reprise.None]("end").Await(o)
	})
	return r
}

func TestCountAndChangeByInheritedTags(t *testing.T) {
	n := startCommandNode(t, familyRegistry(), 0)
	for _, tag := range []string{"customer=a", "customer=a", "customer=b", "customer=", "other=a"} {
		n.run("start parent --tag "+tag, cli.ExitOK, "")
	}
	n.until("count --waits-for event:go -o json", `"total": 5`)
	const groups = "customer=a %d customer= %d customer=b %[2]d without the tag %[2]d"
	for line, want := range map[string]string{
		"count --by tag:customer":             fmt.Sprintf(groups, 4, 2),
		"count --by tag:customer --top-level": fmt.Sprintf(groups, 2, 1),
		"count --by tag:other --tag other=a":  "other=a 2",
	} {
		if got := strings.Join(strings.Fields(n.run(line, cli.ExitOK, "")), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
	n.post("/api/v1/CountInstances", `{"by":"tag:other"}`, http.StatusOK, `{"other=a":2,"without the tag":8}`)
	n.run("count --by tag:", cli.ExitUsage, "has no name")

	n.run("raise end --tag customer=a --dry-run", cli.ExitOK, "A tag alone selects no children")
	n.run("raise end --tag customer=a --expect 2", cli.ExitOK, "")
	n.run("raise go --tag customer=a --name child --expect 2", cli.ExitOK, "")
	n.until("count --tag customer=a --status completed -o json", `"total": 4`)
	n.run("count --waits-for unread -o json", cli.ExitOK, `"total": 0`)
}

func TestCountByTagNeedsTheNewestLevel(t *testing.T) {
	startCommandNode(t, familyRegistry(), layout.OldestLevel).run("count --by tag:customer", cli.ExitRefused, "needs an upgrade before it can count by a tag")
}
