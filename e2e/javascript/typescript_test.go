//go:build long

package javascript

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"testing/fstest"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

// TestTypeScript runs the tests of the TypeScript package and of its example. They start "reprise dev".
func TestTypeScript(t *testing.T) {
	dose.FullOnly(t, "builds the program, and starts Node.js")
	source, example := Open(t, "../..", "typescript"), Open(t, "../..", "examples/typescript")
	t.Setenv("REPRISE_BINARY", releases.Program(t, "cmd/reprise"))
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	passes := func(t *testing.T, p Project, files string) {
		report := output(t, p.Command(ctx, "--test", "--test-reporter=spec", "--test-timeout=120000", files))
		if !regexp.MustCompile(` pass [1-9]`).Match(report) {
			t.Errorf("no test has run:\n%s", report)
		}
	}
	t.Run("package", func(t *testing.T) { passes(t, source, "test/*.test.ts") })
	installed := packed(ctx, t, source, example)
	t.Run("packed", func(t *testing.T) { passes(t, installed, "{agent,checkout}.test.ts") })

	// These projects are folders of that one, so they share its packages.
	bin, err := filepath.Abs(filepath.Join(source.dir, "node_modules/.bin"))
	must(t, err)
	compile := func(t *testing.T, tsc string, args ...string) {
		output(t, installed.Command(ctx, append([]string{filepath.Join(bin, tsc), "--strict", "--skipLibCheck", "--types", "node"}, args...)...))
	}
	t.Run("empty projects", func(t *testing.T) {
		program, err := os.ReadFile("testdata/consumer.ts")
		must(t, err)
		must(t, os.CopyFS(installed.dir, fstest.MapFS{
			"esm/package.json": {Data: []byte(`{"type": "module"}`)}, "esm/main.ts": {Data: program},
			"cjs/package.json": {Data: []byte(`{}`)}, "cjs/main.ts": {Data: program},
		}))
		// Before TypeScript 7, a project can ignore "exports".
		compile(t, "tsc6", "--module", "commonjs", "--moduleResolution", "node10", "--ignoreDeprecations", "6.0", "--noEmit", "cjs/main.ts")
		compile(t, "tsc", "--module", "node16", "esm/main.ts", "cjs/main.ts")
		t.Setenv("NODE_OPTIONS", "--no-experimental-require-module") // as in Jest
		passes(t, installed, "{esm,cjs}/main.js")
	})
}

// packed returns a copy of the example outside the checkout, with the package installed from the file of "npm pack".
// The package's peers are links, so that the test needs no registry.
func packed(ctx context.Context, t *testing.T, source, example Project) Project {
	dir := t.TempDir()
	npm := func(in string, args ...string) {
		cmd := exec.CommandContext(ctx, "npm", args...)
		cmd.Dir = in
		output(t, cmd)
	}
	npm(source.dir, "pack", "--pack-destination", dir)
	must(t, os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type": "module"}`), 0o600))
	archives, err := filepath.Glob(filepath.Join(dir, "*.tgz"))
	must(t, err)
	npm(dir, append([]string{"install", "--offline", "--legacy-peer-deps", "--no-audit"}, archives...)...)
	for _, scope := range []string{"@grpc", "@microsoft", "@types"} {
		peers, err := filepath.Abs(filepath.Join(example.dir, "node_modules", scope))
		must(t, err)
		must(t, os.Symlink(peers, filepath.Join(dir, "node_modules", scope)))
	}
	files, err := filepath.Glob(filepath.Join(example.dir, "*.ts"))
	must(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o600))
	}
	return Project{dir}
}

func output(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	cmd.WaitDelay = time.Second // a child may hold the pipe
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
