package nodes

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func TestUpPassesMemoryOn(t *testing.T) {
	t.Setenv("REPRISE_MEMORY", "300MiB\n")
	if args := strings.Join(upNodes(1, defaultPort, t.TempDir())[0].args, " "); !strings.Contains(args, "--memory 300MiB ") {
		t.Errorf("the node gets %q", args)
	}
}

func TestUpNodes(t *testing.T) {
	dir := t.TempDir()
	has := func(n *nodeProcess, args string) bool { return strings.Contains(strings.Join(n.args, " "), args) }
	for _, n := range upNodes(3, defaultPort, dir) {
		if !has(n, "--bootstrap-expect 3") || !has(n, "--join 127.0.0.1:4003,127.0.0.1:4013,127.0.0.1:4023") {
			t.Errorf("a new cluster: %v", n.args)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "n1"), 0o755); err != nil {
		t.Fatal(err)
	}
	grown := upNodes(3, defaultPort, dir)
	if !has(grown[0], "--bootstrap-expect 1") || has(grown[1], "--bootstrap-expect") || !has(grown[1], "--join") {
		t.Errorf("a grown cluster: %v", grown)
	}
	if alone := upNodes(1, defaultPort, dir)[0]; has(alone, "--join") || alone.api != "127.0.0.1:4001" {
		t.Errorf("one node: %v", alone.args)
	}
}

func TestPrefixedLines(t *testing.T) {
	var out bytes.Buffer
	w := &prefixed{mu: &sync.Mutex{}, out: &out, prefix: "n1 | "}
	for _, part := range []string{"one\ntw", "o\n", "thr"} {
		if _, err := w.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := out.String(), "n1 | one\nn1 | two\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
