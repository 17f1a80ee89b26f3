//go:build long

package languages

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/heavy"
	"github.com/reprise-run/reprise/internal/testing/outcomes"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

func TestMain(m *testing.M) {
	testcluster.Main(map[string]func(){outcomes.NodeRole: outcomes.RunNode})
	os.Exit(heavy.Run(m))
}

// inCheckout returns the absolute path of a file of the repository.
func inCheckout(t testing.TB, name string) string {
	t.Helper()
	root, err := releases.Root()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Join(root, name)
}

// binary returns the file of the command reprise.
func binary(t testing.TB) string {
	t.Helper()
	if file := os.Getenv("REPRISE_BINARY"); file != "" {
		return file
	}
	return releases.Program(t, "cmd/reprise")
}

var (
	findNode   = sync.OnceValue(exec.Command("node", "-e", "process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)").Run)
	findPython = sync.OnceValue(exec.Command("python3", "-c", "import pytest, pydantic").Run)
)

// node returns a command that runs Node.js in a folder of the repository. typescript/ is built.
func node(t testing.TB, dir string, args ...string) *exec.Cmd {
	t.Helper()
	needNode(t)
	return command(t, dir, "node", args...)
}

// npm is [node] for npm.
func npm(t testing.TB, dir string, args ...string) *exec.Cmd {
	t.Helper()
	needNode(t)
	return command(t, dir, "npm", args...)
}

func needNode(t testing.TB) {
	t.Helper()
	need(t, "Node.js 26 or newer", findNode())
	for _, made := range []string{"typescript/dist", "examples/typescript/node_modules"} {
		_, err := os.Stat(inCheckout(t, made))
		need(t, "a run of scripts/javascript.sh", err)
	}
}

// python returns a command that runs Python in a folder of the repository. It imports reprise from python/.
func python(t testing.TB, dir string, args ...string) *exec.Cmd {
	t.Helper()
	need(t, "python3 with pytest and Pydantic", findPython())
	cmd := command(t, dir, "python3", args...)
	cmd.Env = append(cmd.Env, "PYTHONPATH="+inCheckout(t, "python/src"), "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

// need skips the test if something is missing, or fails it in CI.
func need(t testing.TB, what string, missing error) {
	t.Helper()
	if missing != nil && os.Getenv("CI") != "" {
		t.Fatalf("CI must run this test, which needs %s: %v", what, missing)
	}
	if missing != nil {
		t.Skipf("NOT TESTED: the test needs %s: %v", what, missing)
	}
}

// command returns a command whose guests find the host. It is killed at the end of the test.
func command(t testing.TB, dir, program string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = inCheckout(t, dir), append(os.Environ(), "REPRISE_BINARY="+binary(t))
	cmd.WaitDelay = 10 * time.Second // a child of the program may keep its output open
	return cmd
}

// succeed runs a command that must succeed, and returns all its output.
func succeed(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v in %s: %v\n%s", cmd, cmd.Dir, err, out)
	}
	return string(out)
}
