//go:build long && unix

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/e2e/javascript"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestJavaScriptExample: with "reprise up", examples/javascript prints what its README shows.
func TestJavaScriptExample(t *testing.T) {
	dose.ProofOnly(t, "builds the program and starts three nodes")
	t.Parallel()
	example := javascript.Open(t, "..", "examples/javascript")
	readme, err := os.ReadFile("../examples/javascript/README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, want, _ := strings.Cut(strings.ReplaceAll(string(readme), "\n    ", "\n"), "$ node client.js\n")
	want, _, _ = strings.Cut(want, "\n\n")

	port := freePorts(t)
	u := up(t, filepath.Join(t.TempDir(), "cluster"), port)
	env := append(os.Environ(), fmt.Sprintf("REPRISE_NODES=127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", port, port+10, port+20))
	worker, client := example.Command(t.Context(), "worker.js"), example.Command(t.Context(), "client.js")
	worker.Env, worker.Stderr = env, t.Output()
	client.Env, client.Stderr = env, t.Output()
	if err := worker.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := worker.Wait(); worker.ProcessState.Exited() {
			t.Errorf("the worker ended by itself: %v", err)
		}
	})
	if got, err := client.Output(); err != nil || string(got) != want+"\n" {
		t.Errorf("the client printed (error %v):\n%s\nwant:\n%s", err, got, want)
	}
	u.interrupt(t) // a connected worker must not keep the nodes from stopping
}
