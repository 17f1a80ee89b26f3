//go:build long

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/oldruns"
)

// previousRelease returns the newest release with a lower format level than this program's.
func previousRelease(t *testing.T) releases.Release {
	t.Helper()
	return releases.Below(t, layout.FormatLevel)
}

// todaysCode are the files that the program of the previous release gets from this one.
var todaysCode = []string{"lifebank_test.go", "openrunscode_test.go", "operatorcalls_test.go", "upgradecalls_test.go"}

// oldEdition is the environment variable with the edition of a registry of release 0.6.
const oldEdition = "E2E_OLD_EDITION"

func inOldEdition(n int) string { return fmt.Sprint(oldEdition, "=", n) }

// awaitEnd is the name by which that code calls a function that the previous release has in another package.
var awaitEnd = oldruns.AwaitEnd

// oldCall is the first argument with which the previous program makes one of the [operatorCalls].
const oldCall = "call-node"

// callAsPrevious is [callNode] with the client of the previous release.
func callAsPrevious(ctx context.Context, t *testing.T, address, name string, args ...string) (string, error) {
	var answer, failure strings.Builder
	call := exec.CommandContext(ctx, previousProgram(t), append([]string{oldCall, address, name}, args...)...)
	call.Stdout, call.Stderr = &answer, &failure
	if err := call.Run(); err != nil {
		return "", fmt.Errorf("%w: %s", err, &failure)
	}
	return answer.String(), nil
}

// oldRoles run that code. They take the process over before the TestMain of the previous release runs.
const oldRoles = `package e2e

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/testing/testcluster"
)

var awaitEnd = reprise.AwaitEnd

func chosenEdition() reprise.RegistryOption {
	n, err := strconv.Atoi(os.Getenv("` + oldEdition + `"))
	if err != nil {
		testcluster.Fatal(err)
	}
	return reprise.Edition(n)
}

func init() {
	if len(os.Args) > 3 && os.Args[1] == "` + oldCall + `" {
		answer, err := callNode(context.Background(), os.Args[2], os.Args[3], os.Args[4:]...)
		if err != nil {
			testcluster.Fatal(err)
		}
		fmt.Print(answer)
		os.Exit(0)
	}
	openRuns := func(r *reprise.Registry) {
		chosenEdition()(r)
		bindOpenRuns(r)
	}
	roles := map[string]func(){
		lifeRole:       func() { testcluster.RunNode(bindOrdersAndBank) },
		openRunsRole:   func() { testcluster.RunNode(openRuns, allowSlowLocals) },
		openWorkerRole: func() { runOpenWorker(chosenEdition()) },
	}
	if roles[testcluster.Self().Role] != nil {
		testcluster.Main(roles)
	}
}
`

var previous struct {
	sync.Mutex
	program string
}

// previousProgram builds this package's test program as of the previous release at the first call, and returns its
// path. It runs as a caller, or as a node or a worker with the same orchestrators as the nodes of this program.
func previousProgram(t *testing.T) string {
	t.Helper()
	releases.NeedHistory(t)
	previous.Lock()
	defer previous.Unlock()
	if previous.program == "" {
		previous.program = buildRelease(t, previousRelease(t))
	}
	return previous.program
}

func buildRelease(t *testing.T, r releases.Release) string {
	check := func(err error) {
		if err != nil {
			t.Fatalf("build release %s: %v", r.Name, err)
		}
	}
	source := t.TempDir()
	dir := filepath.Join(source, "e2e")
	check(releases.Checkout(t.Context(), r.Commit, source))
	for _, name := range todaysCode {
		code, err := os.ReadFile(name)
		check(err)
		check(os.WriteFile(filepath.Join(dir, name), code, 0o644))
	}
	check(os.WriteFile(filepath.Join(dir, "oldroles_test.go"), []byte(oldRoles), 0o644))
	program, err := filepath.Abs("../bin/tests/e2e-" + r.Name)
	check(err)
	// With -trimpath, the build cache serves a release in whatever directory it is.
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-tags=long", "-trimpath", "-vet=off", "-o", program)
	build.Dir, build.Env, build.Stderr = dir, append(os.Environ(), "CGO_ENABLED=0"), t.Output()
	check(build.Run())
	return program
}
