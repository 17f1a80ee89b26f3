//go:build long

package embedded_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/worker"
)

// runTeam runs an orchestration on a worker that stays connected. Each name begins with that of the task hub.
func runTeam(t *testing.T, c *client.Client, team string) {
	limiter := reprise.NewLimiter(team+"-limiter", reprise.AtMost(100, time.Second))
	step := reprise.NewActivity[int, int](team+"-step", reprise.Uses(limiter), reprise.Retry(2, time.Millisecond))
	flow, r := reprise.NewOrchestrator[int, int](team+"-flow"), reprise.NewRegistry()
	reprise.Bind(r, reprise.NewOrchestrator[int, int](team+"-unused"), func(*reprise.Orchestration, int) (int, error) { return 0, nil })
	reprise.Bind(r, flow, func(o *reprise.Orchestration, in int) (int, error) { return step.Call(o, in) })
	reprise.Bind(r, step, func(ctx context.Context, in int) (int, error) {
		if reprise.Attempt(ctx).Number == 1 {
			return 0, reprise.HoldAll(reprise.NewError("refused", "too many requests"), 200*time.Millisecond)
		}
		return in, reprise.NewStream[int](team+"-stream").Write(ctx, in)
	})
	ended := make(chan error)
	go func() {
		ended <- worker.Run(t.Context(), c, r, worker.WithName(team+"-worker"), worker.WithProgram("1"))
	}()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	h, err := client.Run(t.Context(), c, flow, 1, client.InQueue(reprise.NewQueue(team+"-queue", reprise.InAll(1)), team+"-key"))
	if err == nil {
		_, err = h.Result(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestTeamsSeeTheirOwn(t *testing.T) {
	for _, isolate := range []bool{false, true} {
		t.Run(fmt.Sprint("isolate ", isolate), func(t *testing.T) { testTeams(t, isolate) })
	}
}

func testTeams(t *testing.T, isolate bool) {
	cfg, file, tokens := consoleConfig(t), fmt.Sprintf("isolate-task-hubs: %t\ncallers:", isolate), map[string]string{}
	for name, roles := range map[string]string{"apple": "apple: administer", "scraper": `"*": metrics`, "platform": `"*": read`} {
		token, hash := access.NewToken()
		tokens[name], file = token, file+fmt.Sprintf("\n- {name: %s, token: %q, roles: {%s}}", name, hash, roles)
	}
	cfg.AccessFile = filepath.Join(t.TempDir(), "access.yaml")
	if err := os.WriteFile(cfg.AccessFile, []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	node := greetItself(t, cfg)
	for _, team := range []string{"apple", "quince"} {
		runTeam(t, node.Client().InTaskHub(history.TaskHub(team)), team)
	}
	get := func(h http.Handler, who, path string) string {
		w := visit(h, "GET", path, "", func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+tokens[who]) })
		if w.Code != http.StatusOK {
			t.Errorf("%s for %s: %d %s", path, who, w.Code, w.Body)
		}
		return w.Body.String()
	}
	for who := range tokens {
		metrics := get(node.HTTPHandler(), who, "/metrics")
		if got, want := strings.Contains(metrics, "quince"), who != "apple" || !isolate; got != want {
			t.Errorf("%s sees the other team: %t, want %t", who, got, want)
		}
		for _, series := range []string{
			`reprise_taskhub_orchestrations_started_total{name="apple-flow",taskhub="apple"} 1`,
			`reprise_taskhub_orchestrations_ended_total{name="apple-flow",outcome="completed",taskhub="apple"} 1`,
			`reprise_taskhub_orchestrations_ended_total{name="apple-unused",outcome="failed",taskhub="apple"} 0`,
			`reprise_taskhub_attempts_total{name="apple-step",outcome="failed",taskhub="apple"} 1`,
			`reprise_taskhub_attempt_seconds_count{name="apple-step",taskhub="apple"} 2`,
			`reprise_taskhub_limiter_permits_total{limiter="apple-limiter",taskhub="apple"} `,
			`reprise_taskhub_stream_items_total{stream="apple-stream",taskhub="apple"} 1`,
			`reprise_taskhub_queue_waiting{queue="apple-queue",taskhub="apple"} 0`,
			`reprise_queue_waiting{hub="apple",queue="apple-queue"} 0`,
			`reprise_work_items{kind="activity",name="other",state="waiting",taskhub=""} 0`,
			"reprise_node_info{", "reprise_grpc_requests_total{",
		} {
			if !strings.Contains(metrics, series) {
				t.Errorf("%s lacks %s", who, series)
			}
		}
	}
	for _, page := range []string{"", "instances", "entities", "jobs", "code", "schedules", "queues", "limiters", "cluster"} {
		if text := get(node.Console(), "apple", "/"+page+"?hub=apple"); strings.Contains(text, "quince") {
			t.Errorf("the page %q names the other team:\n%s", page, text)
		}
	}
}
