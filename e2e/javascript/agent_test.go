//go:build long

package javascript

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/examples/agent/model"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

const (
	agentHub = "support"
	// The limiter counts permits, and a busy machine may delay a call for any time. But a run has one call at a
	// time, so a window gets at most one late call for each place in the queue.
	permitsPerSecond = 2
	agentPlaces      = 2 * 3
	providerWindow   = 4 * time.Second
	providerRate     = permitsPerSecond*int(providerWindow/time.Second) + agentPlaces
)

var tsAgent = reprise.NewOrchestrator[any, string]("agent") // in examples/typescript/agent.ts

// TestAgent runs the agent of examples/typescript on three nodes, in a task hub, with tokens. It kills each node, and
// workers, in the middle of answers and tool calls.
func TestAgent(t *testing.T) {
	dose.ProofOnly(t, "starts three nodes and Node.js")
	a := &agentTest{t: t, example: Open(t, "../..", "examples/typescript"), readers: map[string]reading{}}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	a.start(ctx)
	endCallers := a.startCallers(ctx)

	for i, node := range a.cluster.Nodes {
		h := a.halfAnswer(ctx)
		must(t, node.Kill())
		close(h.release)
		a.replaceWorker(a.halfAnswer(ctx).worker)
		must(t, node.Start(ctx))
		if i == 0 {
			a.replaceWorker(a.take(ctx, a.provider.tools).worker)
		}
		must(t, a.cluster.Ready(ctx))
	}
	must(t, endCallers())

	for _, r := range a.readers {
		a.checkText(ctx, r)
	}
	a.checkProvider()
	// On a slow machine, the calls would stay below the rate even without the limiter.
	limiter, err := a.api.Limiters().Get(ctx, history.LimiterQuery{Limiter: "model"})
	if want := (history.Quota{Amount: permitsPerSecond, Window: time.Second}); err != nil || limiter.Rates.Calls != want {
		t.Errorf("the limiter has the rate %v (error %v), want %v", limiter.Rates.Calls, err, want)
	}
}

// agentTest is used by the test's goroutine. Only readers is shared.
type agentTest struct {
	t        *testing.T
	example  Project
	cluster  *testcluster.Cluster
	api      *client.Client
	provider *provider
	url      string // of the provider
	workers  [2]*exec.Cmd

	mu      sync.Mutex
	readers map[string]reading // by order
}

// reading is what a reader has at one moment; see agent.js.
type reading struct {
	Order, Status string
	ID            history.InstanceID
	Parts         []struct{ Kind, Text string }
}

func (r reading) text() string {
	var text strings.Builder
	for _, part := range r.Parts {
		if part.Kind == "text" {
			text.WriteString(part.Text)
		} else {
			fmt.Fprintf(&text, "[%s: %s]", part.Kind, part.Text)
		}
	}
	return text.String()
}

func (a *agentTest) start(ctx context.Context) {
	t := a.t
	access, callers := filepath.Join(t.TempDir(), "access.yaml"), "callers:\n"
	for _, role := range []string{"work", "operate", "administer"} {
		callers += fmt.Sprintf("  - {name: %s, token: 'sha256:%x', roles: {%s: %[1]s}}\n", role, sha256.Sum256([]byte(tokenOf(role))), agentHub)
	}
	must(t, os.WriteFile(access, []byte(callers), 0o600))
	a.cluster = startWith(ctx, t, testcluster.Config{Console: true, Extra: access})
	var err error
	a.api, err = client.Dial(a.cluster.APIAddrs(), client.WithTaskHub(agentHub), client.WithToken(tokenOf("administer")), client.WithPatience(time.Minute))
	must(t, err)
	t.Cleanup(func() { a.api.Close() })
	must(t, a.api.Queues().Declare(ctx, "agent.runs", history.QueueLimits{PerKey: 3}))

	a.provider = &provider{answers: make(chan held), tools: make(chan held), asked: map[string]bool{}, keys: map[model.Call][]string{}}
	server := httptest.NewServer(a.provider.handler())
	t.Cleanup(server.Close)
	a.url = server.URL
	for i := range a.workers {
		a.startWorker(i)
		t.Cleanup(func() { a.killWorker(i) })
	}
	a.await(ctx, "the workers", func() bool {
		connected, err := a.api.Workers(ctx)
		must(t, err)
		return len(connected) == len(a.workers)
	})
}

func tokenOf(role string) string { return "a-token-for-this-test-with-the-role-" + role }

// command returns a program of the example that prefers one node.
func (a *agentTest) command(ctx context.Context, role string, node int, args ...string) *exec.Cmd {
	cmd := exampleCommand(ctx, a.t, a.example, a.cluster, node, args...)
	cmd.Env = append(cmd.Env, "TASK_HUB="+agentHub, "TOKEN="+tokenOf(role),
		fmt.Sprintf("MODEL_CALLS_PER_SECOND=%d", permitsPerSecond), fmt.Sprintf("PROVIDER_URL=%s/%d", a.url, node))
	return cmd
}

func (a *agentTest) startWorker(i int) {
	cmd := a.command(context.Background(), "work", i, workerconn, "worker.ts")
	_, err := cmd.StdinPipe()
	must(a.t, errors.Join(err, cmd.Start()))
	a.workers[i] = cmd
}

func (a *agentTest) killWorker(i int) {
	cmd := a.workers[i]
	if err := errors.Join(cmd.Process.Kill(), cmd.Wait()); cmd.ProcessState == nil || cmd.ProcessState.Exited() {
		a.t.Errorf("worker %d ended by itself: %v", i, err)
	}
}

func (a *agentTest) replaceWorker(i int) {
	a.killWorker(i)
	a.startWorker(i)
}

// startCallers returns a function that lets them finish their runs.
func (a *agentTest) startCallers(ctx context.Context) (end func() error) {
	cmd := a.command(ctx, "operate", 0, "../../e2e/javascript/agent.js")
	in, err := cmd.StdinPipe()
	must(a.t, err)
	out, err := cmd.StdoutPipe()
	must(a.t, err)
	must(a.t, cmd.Start())
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(a.follow(out), cmd.Wait()) }()
	wait := sync.OnceValue(func() error { return <-ended })
	a.t.Cleanup(func() { _ = wait() }) // the end of ctx kills them
	return func() error { return errors.Join(in.Close(), wait()) }
}

func (a *agentTest) follow(out io.Reader) error {
	for lines := json.NewDecoder(out); lines.More(); {
		var r reading
		if err := lines.Decode(&r); err != nil {
			return fmt.Errorf("read what the callers print: %w", err)
		}
		a.mu.Lock()
		a.readers[r.Order] = r
		a.mu.Unlock()
	}
	return nil
}

// halfAnswer holds an answer whose first words its reader has.
func (a *agentTest) halfAnswer(ctx context.Context) held {
	for {
		h, shown := a.take(ctx, a.provider.answers), false
		patience := time.Now().Add(3 * time.Second) // an earlier kill may have ended this attempt
		a.await(ctx, "a reader", func() bool {
			a.mu.Lock()
			defer a.mu.Unlock()
			shown = strings.HasSuffix(a.readers[h.order].text(), h.said)
			return shown || time.Now().After(patience)
		})
		if shown {
			return h
		}
		close(h.release)
	}
}

func (a *agentTest) take(ctx context.Context, from chan held) (h held) {
	select {
	case h = <-from:
	case <-ctx.Done():
		a.t.Fatalf("wait for a call of the provider: %v", ctx.Err())
	}
	return h
}

// await polls, because other processes bring the condition about.
func (a *agentTest) await(ctx context.Context, what string, done func() bool) {
	for ; !done(); time.Sleep(20 * time.Millisecond) {
		if ctx.Err() != nil {
			a.t.Fatalf("wait for %s: %v", what, ctx.Err())
		}
	}
}

// checkText compares what a reader has at its end with the answers that the orchestrator has got.
func (a *agentTest) checkText(ctx context.Context, r reading) {
	var answers []string
	for event, err := range client.Attach(a.api, tsAgent, r.ID).History(ctx) {
		must(a.t, err)
		var m model.Message
		if done, ok := event.Body.(*history.TaskCompleted); ok && json.Unmarshal(done.Result, &m) == nil && m.Role == "model" {
			answers = append(answers, m.Text)
		}
	}
	if r.Status != "Completed" || len(answers) != 3 {
		a.t.Errorf("%s is %q after the answers %q; its reader has %s", r.ID, r.Status, answers, r.text())
		return
	}
	want := fmt.Sprintf("[question: Please refund order %[1]s]%[2]s[tool: find_order(%[1]s) → Done.]"+
		"%[3]s[approval: refund(%[1]s)][tool: refund(%[1]s) → Done.]%[4]s", r.Order, answers[0], answers[1], answers[2])
	if got := r.text(); got != want {
		a.t.Errorf("the reader of %s has\n%s\nwant\n%s", r.ID, got, want)
	}
}

func (a *agentTest) checkProvider() {
	t, p := a.t, a.provider
	p.mu.Lock()
	defer p.mu.Unlock()
	most := 0
	for i, first := range p.arrivals {
		n, _ := slices.BinarySearchFunc(p.arrivals[i:], first.Add(providerWindow), time.Time.Compare)
		most = max(most, n)
	}
	if most > providerRate {
		t.Errorf("the model got %d calls in %v; it takes %d", most, providerWindow, providerRate)
	}
	owners, repeated := map[string]model.Call{}, 0
	for call, keys := range p.keys {
		if other, used := owners[keys[0]]; used || keys[0] == "" || len(slices.Compact(slices.Clone(keys))) != 1 {
			t.Errorf("%v had the keys %q; another call with the first: %v", call, keys, other)
		}
		owners[keys[0]], repeated = call, repeated+len(keys)-1
	}
	if len(p.keys) != 2*len(a.readers) || repeated == 0 {
		t.Errorf("%d runs made %d tool calls, and repeated %d; want two for each run, and a repetition", len(a.readers), len(p.keys), repeated)
	}
	t.Logf("%d runs; %d calls of the model, at most %d in %v; %d repeated tool calls", len(a.readers), len(p.arrivals), most, providerWindow, repeated)
}
