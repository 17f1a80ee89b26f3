package releases

import (
	"os/exec"
	"path"
	"path/filepath"
	"sync"
	"testing"
)

var (
	building sync.Mutex            // protects programs
	programs = map[string]string{} // the files, by package
)

// Program builds a command of the working tree, such as "cmd/reprise", and returns its file. All test packages keep
// their programs in bin/tests, where the go command links one again only if it is outdated.
func Program(t testing.TB, pkg string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	if programs[pkg] == "" {
		root, err := Root()
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(root, "bin", "tests", path.Base(pkg))
		if out, err := exec.CommandContext(t.Context(), "go", "-C", root, "build", "-o", file, "./"+pkg).CombinedOutput(); err != nil {
			t.Fatalf("build %s: %v\n%s", pkg, err, out)
		}
		programs[pkg] = file
	}
	return programs[pkg]
}
