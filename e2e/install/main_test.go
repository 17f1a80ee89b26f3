//go:build long

package install

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/heavy"
)

const (
	module   = "github.com/reprise-run/reprise"
	checkout = "../.."
)

func TestMain(m *testing.M) { os.Exit(heavy.Run(m)) }

// shell runs programs in a directory, with exactly this environment.
type shell struct {
	dir string
	env []string
}

// developer returns a shell with the environment of the test, and more.
func developer(dir string, env ...string) shell { return shell{dir, append(os.Environ(), env...)} }

// bare returns a shell in an empty directory that finds no program, not even Go.
func bare(t *testing.T) shell {
	return shell{t.TempDir(), []string{"PATH=" + t.TempDir(), "TMPDIR=" + t.TempDir()}}
}

// command returns a command that is killed at the end of the test.
func (s shell) command(t *testing.T, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// run returns the standard output of a program that must succeed.
func (s shell) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := s.command(t, program, args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s\n%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func commitOf(t *testing.T, reprise string) string {
	t.Helper()
	var version struct{ Commit string }
	if err := json.Unmarshal([]byte(bare(t).run(t, reprise, "version", "-o", "json")), &version); err != nil {
		t.Fatal(err)
	}
	return version.Commit
}

// runDemo runs the demo as on a machine without Go. The program is reprise, or the args name it.
func runDemo(t *testing.T, program string, args ...string) {
	t.Helper()
	contains(t, "the output of the demo", bare(t).run(t, program, append(args, "demo")...), "generating text", "killed node", "the most frequent: order (", "the results are identical")
}

func contains(t *testing.T, what, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%.3000s", what, part, text)
		}
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
