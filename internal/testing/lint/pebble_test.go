//go:build long

package lint

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// compilePebble are the packages of the command that name a type from which pebble.DB can be reached.
var compilePebble = strings.Fields(`
	cluster cluster/internal/hosts/activities cluster/httpapi cluster/internal/jobs cluster/server
	cluster/internal/backups cluster/internal/collector cluster/internal/member/control cluster/internal/manage/family cluster/internal/inspect
	cluster/internal/dispatch cluster/internal/manage cluster/internal/member/local cluster/internal/meters cluster/internal/member/route
	cmd/reprise/internal/nodes embedded internal/host internal/journal internal/settings internal/valuefiles
	partition/leader partition/leader/internal/state raftlog raftlog/internal/scrub reprisetest`)

func TestFewPackagesCompilePebble(t *testing.T) {
	const module = "github.com/reprise-run/reprise/"
	list := exec.CommandContext(t.Context(), "go", "list", "-deps", "-export", "-f", "{{.ImportPath}} {{.Export}}", module+"cmd/reprise")
	list.Stderr = t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for line := range strings.Lines(string(out)) {
		line, ours := strings.CutPrefix(strings.TrimSpace(line), module)
		if !ours {
			continue
		}
		pkg, path, _ := strings.Cut(line, " ")
		archive, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(archive, []byte("github.com/cockroachdb/swiss.(*Map[go.shape.")) {
			continue
		}
		if found++; !slices.Contains(compilePebble, pkg) {
			t.Errorf(`%s compiles Pebble's generic code again; see "Keep the build quick" in docs/internals/testing.md`, pkg)
		}
	}
	if found == 0 {
		t.Error("no package has the symbol by which this test recognizes Pebble's generic code")
	}
}
