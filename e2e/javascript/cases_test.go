//go:build long

package javascript

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

// TestCases runs the cases in the folder cases on three nodes.
func TestCases(t *testing.T) {
	dose.FullOnly(t, "starts three nodes and Node.js")
	p := project(t)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	c := startCluster(ctx, t)
	control := httptest.NewServer(controls(c))
	defer control.Close()

	files, err := filepath.Glob("cases/*.js")
	if err != nil {
		t.Fatal(err)
	}
	cmd := p.Command(ctx, append([]string{"--test-reporter=spec", "--test-force-exit", "suite.js"}, files...)...)
	cmd.Env = append(environment(c), "CONTROL="+control.URL, "CASES="+*casesFlag, fmt.Sprint("SLOW=", *slowFlag))
	report, err := cmd.CombinedOutput()
	t.Logf("\n%s", report)
	if err != nil {
		t.Fatalf("run the cases: %v", err)
	}
	if !regexp.MustCompile(` pass [1-9]`).Match(report) {
		t.Error("no case has run")
	}
}

// controls lets the cases kill and start nodes, by their API address, and wait for leaders.
func controls(c *testcluster.Cluster) http.Handler {
	mux := http.NewServeMux()
	handle := func(path string, do func(context.Context) error) {
		mux.HandleFunc("POST "+path, func(w http.ResponseWriter, r *http.Request) {
			if err := do(r.Context()); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	handle("/ready", c.Ready)
	for _, n := range c.Nodes {
		handle("/kill/"+n.APIAddr(), func(context.Context) error { return n.Kill() })
		handle("/start/"+n.APIAddr(), n.Start)
	}
	mux.HandleFunc("POST /{command}/{hub}/{id}", func(w http.ResponseWriter, r *http.Request) {
		if err := operate(c, w, r); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// operate makes a call that the SDK does not have.
func operate(c *testcluster.Cluster, w http.ResponseWriter, r *http.Request) error {
	ctx, hub, id := r.Context(), history.TaskHub(r.PathValue("hub")), history.InstanceID(r.PathValue("id"))
	api, err := client.Dial(c.APIAddrs(), client.WithTaskHub(hub))
	if err != nil {
		return err
	}
	defer api.Close()
	switch r.PathValue("command") {
	case "cancel":
		return client.Attach(api, reprise.NewOrchestrator[any, any]("waits"), id).Cancel(ctx)
	case "let-fail":
		return api.LetFail(ctx, id)
	case "rewind":
		guard := &history.Guard{}
		for choice, steps := range r.URL.Query() {
			for _, step := range steps {
				guard = guard.With(history.Decision{Choice: history.Choice(choice), Step: step})
			}
		}
		return api.RewindWith(ctx, id, client.RewindOptions{Guard: guard})
	case "allow-repeats":
		return api.RewindWith(ctx, id, client.RewindOptions{Undone: history.Undone("").AllowRepeats()})
	case "plan":
		preview, err := api.Preview(ctx, id, client.Change{Action: history.Rewind, Guard: &history.Guard{}})
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(preview.Plan)
	}
	answer, err := api.Why(ctx, id)
	if err == nil {
		fmt.Fprint(w, answer, answer.Advice)
	}
	return err
}
