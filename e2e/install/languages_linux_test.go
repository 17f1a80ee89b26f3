//go:build long

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestLanguages installs the npm packages and the wheels of a real build.
func TestLanguages(t *testing.T) {
	dose.ProofOnly(t, "builds the packages, and runs npm and pip")
	if _, err := exec.LookPath("npm"); err != nil && os.Getenv("CI") == "" {
		t.Skipf("the build needs npm: %v", err)
	}
	dist := t.TempDir()
	developer(checkout, "TARGETS=linux/"+runtime.GOARCH, "PACKAGES=npm wheel", "DIST="+dist).run(t, "scripts/dist.sh")
	contains(t, "the list of checksums", developer(dist).run(t, "sha256sum", "--check", only(t, dist, "*_checksums.txt")),
		"reprise-run-cli-", "reprise-run-sdk-", "reprise_cli-", "reprise_sdk-")
	t.Setenv("REPRISE_BINARY", "") // each package must find its own host

	t.Run("npm", func(t *testing.T) { runNPM(t, dist) })
	t.Run("wheel", func(t *testing.T) { runWheel(t, only(t, dist, "reprise_cli-*.whl")) })
	t.Run("TypeScript", func(t *testing.T) { runTypeScript(t, dist) })
	t.Run("Python", func(t *testing.T) { runPython(t, dist) })
}

func runTypeScript(t *testing.T, dist string) {
	p := newNPMProject(t)
	p.install(t, dist)
	p.run(t, "npm", "install", only(t, dist, "reprise-run-sdk-*.tgz"))
	p.run(t, "npm", "ci") // as a colleague does
	node := p.run(t, "node", "-p", "process.execPath")
	runFirstProgram(t, p.dir, node, "first.mts")

	versions := p.run(t, node, "-p", `const sdk = require("@reprise-run/sdk/package.json"), cli = require("@reprise-run/cli/package.json");
		[cli.version, sdk.version, sdk.dependencies[cli.name], Object.keys(sdk.dependencies), typeof require("@reprise-run/sdk").Worker].join(" ")`)
	version, _, _ := strings.Cut(versions, " ")
	if want := strings.Repeat(version+" ", 3) + "@reprise-run/cli function"; versions != want {
		t.Errorf("got %q, want %q", versions, want)
	}
	for _, name := range []string{"dist/index.d.ts", "README.md", "LICENSE"} {
		only(t, p.dir, "node_modules/@reprise-run/sdk/"+name)
	}
}

func runPython(t *testing.T, dist string) {
	s := developer(t.TempDir())
	if os.Getenv("CI") == "" {
		if err := s.command(t, "python3", "-c", "import sys, ensurepip; assert sys.version_info >= (3, 11)").Run(); err != nil {
			t.Skipf("the test needs Python 3.11 or newer with pip: %v", err)
		}
	}
	s.run(t, "python3", "-m", "venv", "env")
	python := filepath.Join(s.dir, "env/bin/python")
	s.run(t, python, "-m", "pip", "--isolated", "install", "--no-index", "--no-cache-dir", "--find-links", dist, "--pre", "reprise-sdk")
	runFirstProgram(t, s.dir, python, "first.py")

	versions := s.run(t, python, "-c", `import importlib.metadata as m, reprise._version as v
print(m.version("reprise-cli"), m.version("reprise-sdk"), v.VERSION, *m.requires("reprise-sdk"))`)
	version, _, _ := strings.Cut(versions, " ")
	if want := strings.Repeat(version+" ", 3) + "reprise-cli==" + version; versions != want {
		t.Errorf("got %q, want %q", versions, want)
	}
	only(t, s.dir, "env/lib/*/site-packages/reprise/py.typed")
	checkRecord(t, only(t, dist, "reprise_sdk-*-py3-none-any.whl"), "reprise_sdk-"+version)
}

// runFirstProgram runs a file of testdata in a project. No program is on the PATH.
func runFirstProgram(t *testing.T, project, interpreter, name string) {
	if err := os.WriteFile(filepath.Join(project, name), []byte(read(t, filepath.Join("testdata", name))), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := (shell{project, bare(t).env}).run(t, interpreter, name); got != "Hello, Tokyo!" {
		t.Errorf("%s has printed %q", name, got)
	}
}
