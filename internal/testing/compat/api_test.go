package compat

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
)

const (
	module = "github.com/reprise-run/reprise"
	root   = "../../.."
)

// allowed are the changes that apidiff calls incompatible, and we do not.
var allowed = []*regexp.Regexp{
	// These constants describe the program. A new release is meant to change them.
	regexp.MustCompile(`^\./cluster(/layout)?\.(Release|FormatLevel): value changed from `),
	// A generated gRPC client gets a method with each new call. Only generated code implements these interfaces.
	regexp.MustCompile(`^\./api/(reprisev1|durabletask)\.\w+ServiceClient\.\w+: added$`),
	// This fixture of our own tests returns an internal type, which no program could name, and which has moved.
	regexp.MustCompile(`^\./e2e/olddata\.\(\*Shop\)\.Worker: changed from .*/internal/testworker\.Worker to .*/internal/testing/testworker\.Worker$`),
}

// homes are the internal packages that define types for a public one, which has aliases. To apidiff, such a type is
// new, whatever its fields and methods are. So it compares the internal packages, too.
var homes = map[string]string{"partition/leader": "internal/contract", "cluster/executor": "internal/executor"}

// TestReleasedAPIStays: a Go program that compiles with a release compiles with this code.
func TestReleasedAPIStays(t *testing.T) {
	dose.FullOnly(t, "builds apidiff, and reads the source of the releases")
	apidiff, today := filepath.Join(t.TempDir(), "apidiff"), readAPI(t, root)
	run(t, root+"/tools", "go", "build", "-o", apidiff, "golang.org/x/exp/cmd/apidiff") // "go tool" would ignore the build flags
	withEachRelease(t, func(t *testing.T, r releases.Release, source string) { checkAPI(t, r, source, apidiff, today) })
}

func checkAPI(t *testing.T, r releases.Release, source, apidiff string, today api) {
	old := readAPI(t, source)
	report := run(t, root, apidiff, "-m", "-incompatible", old.ofModule(t), today.ofModule(t))
	for public, home := range homes {
		released := home
		if _, err := os.Stat(filepath.Join(source, home)); errors.Is(err, fs.ErrNotExist) {
			released = public
		}
		changes := run(t, root, apidiff, "-allow-internal", "-incompatible", old.ofPackage(t, released), today.ofPackage(t, home))
		report += removedName.ReplaceAllString(changes, "")
	}
	report = checkRooms(t, r, old, today).shorten(report)
	programs := strings.Fields(run(t, source, "go", "list", "-f", `{{if eq .Name "main"}}{{.ImportPath}}{{end}}`, "./..."))
	for _, change := range breaking(report, programs) {
		t.Errorf("breaks programs of release %s: %s", r.Name, change)
	}
}

// removedName matches a name that a whole package lacks. Only in a public one does that matter.
var removedName = regexp.MustCompile(`(?m)^- \w+: removed$`)

// onlyMoved reports whether the two sides of a change differ only in how they name the types of [homes].
func onlyMoved(change string) bool {
	_, sides, ok := strings.Cut(change, ": changed from ")
	for public, home := range homes {
		sides = strings.NewReplacer(module+"/"+public+".", "", module+"/"+home+".", "").Replace(sides)
	}
	const between = " to "
	before := sides[:max(len(sides)-len(between), 0)/2]
	return ok && sides == before+between+before
}

// breaking returns the changes in a report of apidiff that break programs. Nobody can import the packages
// in programs, which are main packages.
func breaking(report string, programs []string) (changes []string) {
	for line := range strings.Lines(report) {
		change := strings.TrimPrefix(strings.TrimSpace(line), "- ")
		isAllowed := slices.ContainsFunc(allowed, func(r *regexp.Regexp) bool { return r.MatchString(change) })
		inProgram := slices.ContainsFunc(programs, func(p string) bool {
			return strings.HasPrefix(change, "."+strings.TrimPrefix(p, module)+".") || change == "package "+p+": removed"
		})
		if change != "" && !isAllowed && !inProgram && !onlyMoved(change) {
			changes = append(changes, change)
		}
	}
	return changes
}

func TestWhatBreaksPrograms(t *testing.T) {
	for change, breaks := range map[string]bool{
		`./cluster.Release: value changed from "0.3" to "0.4"`:     false,
		`./cluster/layout.FormatLevel: value changed from 4 to 5`:  false,
		`./api/reprisev1.RepriseServiceClient.Drain: added`:        false,
		`./examples/bank.Transfer: removed`:                        false,
		`package ` + module + `/examples/bank: removed`:            false,
		`./cluster.Release: removed`:                               true,
		`./cluster/layout.BackupLevel: value changed from 2 to 3`:  true,
		`./api/reprisev1.RepriseServiceClient.RemoveNode: removed`: true,
		`./cluster/server.Backend.Drain: added`:                    true,
		`./examples/banking.Transfer: removed`:                     true,
		`package ` + module + `/why: removed`:                      true,

		`./partition/leader.Inquiry: changed from Inquiry to ` + module + `/internal/contract.Inquiry`: false,
		`./partition/leader.Inquiry: changed from Inquiry to ` + module + `/internal/other.Inquiry`:    true,
		`./partition/leader.Executor.Forget: changed from func(ExecutionKey) to func(ExecutionKey)`:    false,
		`./partition/leader.Executor.Forget: changed from func(ExecutionKey) to func(AttemptID)`:       true,
		`Inquiry.Query: removed`: true,
	} {
		if got := breaking("- "+change+"\n", []string{module + "/examples/bank"}); len(got) > 0 != breaks {
			t.Errorf("%s: breaking changes are %q", change, got)
		}
	}
}

// firstPromised is the release with which the promise of compatibility begins.
const firstPromised = "0.3"

// withEachRelease runs a subtest for each release from firstPromised on, with a directory that has its files.
func withEachRelease(t *testing.T, check func(t *testing.T, r releases.Release, source string)) {
	t.Helper()
	releases.NeedHistory(t)
	all, err := releases.List()
	first := slices.IndexFunc(all, func(r releases.Release) bool { return r.Name == firstPromised })
	if err != nil || first < 0 {
		t.Fatalf("find release %s in %v: %v", firstPromised, all, err)
	}
	for _, r := range all[first:] {
		t.Run(r.Name, func(t *testing.T) {
			source := t.TempDir()
			if err := releases.Checkout(t.Context(), r.Commit, source); err != nil {
				t.Fatal(err)
			}
			check(t, r, source)
		})
	}
}

// run runs a program in a directory, and returns its standard output.
func run(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = dir, &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(cmd.Args, " "), err, &problems)
	}
	return string(out)
}
