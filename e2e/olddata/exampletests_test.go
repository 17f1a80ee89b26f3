//go:build long

package olddata

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/releases"
)

var examplesFlag = flag.Bool("examples", false, "run the tests of the examples of each release from 0.3 on")

// promiseLevel is the format level of release 0.3, with which the promise to programs begins.
const promiseLevel = 4

// TestExamplesOfEveryRelease runs the unchanged examples of each release, with their own tests, against today's code.
func TestExamplesOfEveryRelease(t *testing.T) {
	if !*examplesFlag {
		t.Skip("it links and runs twenty programs for each release, which takes minutes; run make old-examples")
	}
	all, err := releases.List()
	check(t, err)
	for _, r := range all {
		if r.FormatLevel < promiseLevel {
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			dir := t.TempDir()
			copyWithoutExamples(t, dir)
			check(t, releases.Checkout(t.Context(), r.Commit, dir, "examples", "docs/*.md")) // some tests compare with their manual
			check(t, releases.FitImports(filepath.Join(dir, "examples"), dir))
			// With -trimpath, the copy shares the build cache with the working tree.
			cmd := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-trimpath", "-vet=off", "-tags=long", "-timeout=20m", "./examples/...")
			cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = dir, append(os.Environ(), "REPRISE_TEST_LONG=1"), t.Output(), t.Output()
			check(t, cmd.Run())
		})
	}
}

// copyWithoutExamples copies the working tree. An overlay would not do: the tests read files, and build programs.
func copyWithoutExamples(t *testing.T, dir string) {
	root, err := releases.Root()
	check(t, err)
	git := exec.CommandContext(t.Context(), "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard", "--", ":!examples")
	git.Dir, git.Stderr = root, t.Output()
	files, err := git.Output()
	check(t, err)
	for file := range strings.SplitSeq(strings.TrimSuffix(string(files), "\x00"), "\x00") {
		content, err := os.ReadFile(filepath.Join(root, file))
		if errors.Is(err, fs.ErrNotExist) { // deleted, and not yet committed
			continue
		}
		check(t, err)
		check(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(file)), 0o755))
		check(t, os.WriteFile(filepath.Join(dir, file), content, 0o644))
	}
}
