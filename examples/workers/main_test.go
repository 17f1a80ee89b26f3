//go:build long

package main

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeaddr"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/heavy"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

func TestMain(m *testing.M) { os.Exit(heavy.Run(m)) }

// compareWithTutorial checks that a file has the same code as the tutorial between two marks.
func compareWithTutorial(t *testing.T, file, from, to string) {
	code := func(file string) string {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		_, rest, _ := strings.Cut(string(text), from)
		before, _, found := strings.Cut(rest, to)
		if !found {
			t.Fatalf("%s lacks %q", file, from)
		}
		return before
	}
	if here, there := code(file), code("../../docs/start/first-ten-minutes.md"); here != there {
		t.Errorf("the example has\n%s\nand the tutorial\n%s", here, there)
	}
}

func TestProcesses(t *testing.T) {
	dose.ProofOnly(t, "builds two programs, and starts processes")
	compareWithTutorial(t, "main.go", "type Order struct", "// until ctx ends")
	compareWithTutorial(t, "order_test.go", "func TestOrderWithoutApproval", "\n}\n")
	releases.Program(t, "cmd/reprise")
	dir := filepath.Dir(releases.Program(t, "examples/workers")) // it has both
	t.Run("plain server", func(t *testing.T) { killServerAndWorkers(t, dir) })
	t.Run("tutorial", func(t *testing.T) { followTutorial(t, dir) })
}

func address(t *testing.T) string {
	free, err := freeaddr.Loopback()
	if err != nil {
		t.Fatal(err)
	}
	return free
}

// start runs a program until the test ends.
func start(t *testing.T, dir, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, program), args...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context has killed it
	return cmd
}

// killServerAndWorkers kills all workers and the server while an order waits.
func killServerAndWorkers(t *testing.T, dir string) {
	api, web := address(t), address(t)
	serverArgs := []string{"server", "--name", "n1", "--data-dir", filepath.Join(t.TempDir(), "data"), "--partitions", "2", "--bootstrap-expect", "1",
		"--api-addr", api, "--peer-addr", address(t), "--gossip-addr", address(t)}

	first := start(t, dir, "workers", "-cluster", api, "-web", web) // it waits for the server
	server := start(t, dir, "reprise", serverArgs...)
	if got := order(t, web, "o1", `{"Item":"lamp","Cents":4200}`); !strings.HasPrefix(got, "4200 cents for a lamp") {
		t.Fatal(got)
	}

	c, err := client.Dial([]string{api}, client.WithPatience(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := client.Run(t.Context(), c, Place, Order{"piano", 4200_00}, client.WithID("o2")); err != nil {
		t.Fatal(err)
	}
	for in, err := range c.Watch(t.Context(), "o2") {
		if err != nil {
			t.Fatal(err)
		}
		if in.Status == history.Running {
			break
		}
	}
	for _, cmd := range []*exec.Cmd{first, server} {
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // says that it was killed
	}

	start(t, dir, "reprise", serverArgs...)
	if err := client.Raise(t.Context(), c, "o2", Approved, true); err != nil {
		t.Fatal(err)
	}
	second := start(t, dir, "workers", "-cluster", api, "-web", web)
	if got := order(t, web, "o2", `{"Item":"piano","Cents":420000}`); !strings.HasPrefix(got, "420000 cents for a piano") {
		t.Error(got)
	}
	if err := second.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := second.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

// order places an order, as soon as the web server and the cluster are there.
func order(t *testing.T, web, id, body string) string {
	t.Helper()
	browser := http.Client{Timeout: time.Minute}
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) { // nothing tells of their start
		var text []byte
		answer, err := browser.Post("http://"+web+"/orders/"+id, "application/json", strings.NewReader(body))
		if err == nil {
			text, err = io.ReadAll(answer.Body)
			answer.Body.Close()
		}
		if err == nil && answer.StatusCode == http.StatusOK {
			return string(text)
		}
		if time.Now().After(deadline) {
			t.Fatalf("order %s: %v: %s", id, err, text)
		}
	}
}
