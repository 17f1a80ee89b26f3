package javascript

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Project is a folder with JavaScript programs whose packages are installed.
type Project struct{ dir string }

// Open returns the project in the folder dir of the repository at root. If the project cannot run,
// Open skips the test, or fails it in CI.
func Open(t testing.TB, root, dir string) Project {
	t.Helper()
	p, err := open(filepath.Join(root, dir))
	if err != nil && os.Getenv("CI") != "" {
		t.Fatalf("CI must run this test: %v", err)
	}
	if err != nil {
		t.Skipf("NOT TESTED: %v\nscripts/javascript.sh installs the packages", err)
	}
	return p
}

// Command returns a command that runs Node.js in the project's folder.
func (p Project) Command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "node", args...)
	cmd.Dir = p.dir
	return cmd
}

func open(dir string) (Project, error) {
	// The go command repeats a cached test if a file changes in a folder that the test has read.
	if _, err := os.ReadDir(dir); err != nil {
		return Project{}, err
	}
	if _, err := os.Stat(filepath.Join(dir, "node_modules/.package-lock.json")); err != nil {
		return Project{}, fmt.Errorf("find the npm packages: %w", err)
	}
	version, err := exec.Command("node", "--version").Output()
	if err != nil {
		return Project{}, fmt.Errorf("find Node.js: %w", err)
	}
	var major int
	if _, err := fmt.Sscanf(string(version), "v%d.", &major); err != nil || major < 26 {
		return Project{}, fmt.Errorf("the tests need Node.js 26 or newer, not %q", version)
	}
	return Project{dir}, nil
}
