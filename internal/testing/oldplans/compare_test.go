//go:build long

package oldplans

import (
	"encoding/gob"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/releases"
	"github.com/reprise-run/reprise/partition"
)

var (
	historiesFlag = flag.Int("plans.histories", 100_000, "how many histories are compared")
	seedFlag      = flag.Uint64("plans.seed", 1, "the seed of the first program")
)

// lanes is how many programs run at the same time. It is fixed, so that all machines get the same histories.
const lanes = 4

// hardSeeds have shown faults. They are always compared, but not counted.
var hardSeeds = []uint64{165, 532, 1563, 6496, 10607, 11624, 22425}

func TestPlansAgreeWithRelease05(t *testing.T) {
	each, program := (dose.Hunt(1200, *historiesFlag)+lanes-1)/lanes, buildOldPlanner(t)
	results := make(chan map[string]int)
	for lane := range uint64(lanes) {
		old := startOldPlanner(t, program)
		go func() {
			counts := make(map[string]int)
			for seed := *seedFlag + lane; counts["histories"] < each && counts[unexplained] < 10; seed += lanes {
				for q := range histories(seed) {
					old.count(t, seed, q, counts)
					if counts["histories"]++; counts["histories"] == each {
						break
					}
				}
			}
			results <- counts
		}()
	}
	old := startOldPlanner(t, program)
	for _, seed := range hardSeeds {
		for q := range histories(seed) {
			old.count(t, seed, q, map[string]int{})
		}
	}
	sums := make(map[string]int)
	for range lanes {
		for what, n := range <-results {
			sums[what] += n
		}
	}
	for _, what := range slices.Sorted(maps.Keys(sums)) {
		t.Logf("%7d %s", sums[what], what)
	}
}

// count compares the rewinds of a history, and counts it once for each of its features and verdicts.
func (p oldPlanner) count(t *testing.T, seed uint64, q question, counts map[string]int) {
	seen := featuresOf(q)
	if q.Choices = []int{0, 1, 2, 3, 4, 5}; !seen[withUndo] { // the choice is only recorded, so one is enough
		q.Choices = q.Choices[seed%3*2:][:2]
	}
	before, now := p.compare(q)
	for _, i := range q.Choices {
		verdict := p.judge(q, before, now, i)
		if verdict == unexplained && !seen[unexplained] {
			t.Errorf("seed %d, choice %q:\n%s", seed, choices[i], describe(q, before[i], now[i]))
		}
		if verdict != "" {
			seen[verdict] = true
		}
		if now[i].Refusal == "" && now[i].Cut < before[i].Cut {
			seen["go further back than in 0.5"] = true
		}
		if counts["rewinds"]++; now[i].Refusal != "" {
			counts["rewinds that are refused"]++
		}
	}
	for what := range seen {
		counts[what]++
	}
}

const withUndo = "with an undo"

func featuresOf(q question) map[string]bool {
	seen := make(map[string]bool)
	for _, e := range slices.Concat(episodesIn(q.Rows)...) {
		if seen["with "+e.Body.Kind().String()] = true; must(e.Note()).Undo != nil {
			seen[withUndo] = true
		}
	}
	return seen
}

// oldPlanner is a process of release 0.5.
type oldPlanner struct {
	questions *gob.Encoder
	answers   *gob.Decoder
}

func buildOldPlanner(t *testing.T) string {
	releases.NeedHistory(t)
	all, source := must(releases.List()), t.TempDir()
	release := all[slices.IndexFunc(all, func(r releases.Release) bool { return r.Name == "0.5" })]
	check(releases.Checkout(t.Context(), release.Commit, source))
	dir := filepath.Join(source, "internal/testing")
	check(os.CopyFS(filepath.Join(dir, "memrows"), os.DirFS("../memrows")))
	check(os.WriteFile(filepath.Join(dir, "planner_test.go"), must(os.ReadFile("planner_test.go")), 0o644))
	program := filepath.Join(source, "planner.exe")
	if out, err := exec.Command("go", "-C", dir, "test", "-c", "-trimpath", "-tags=long", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("build the planner of release 0.5: %v\n%s", err, out)
	}
	return program
}

func startOldPlanner(t *testing.T, program string) oldPlanner {
	cmd := exec.Command(program)
	cmd.Env, cmd.Stderr = append(os.Environ(), serveSwitch+"=1"), os.Stderr
	in, out := must(cmd.StdinPipe()), must(cmd.StdoutPipe())
	check(cmd.Start())
	t.Cleanup(func() {
		check(in.Close())
		check(cmd.Wait())
	})
	return oldPlanner{gob.NewEncoder(in), gob.NewDecoder(out)}
}

type answers = [len(choices)]answer

// compare returns the answers of both releases.
func (p oldPlanner) compare(q question) (before, now answers) {
	check(p.questions.Encode(q))
	now = q.answers()
	check(p.answers.Decode(&before))
	for i := range now { // without the fields that the forecast of 0.5 does not have
		f := &now[i].Forecast
		f.Plan, f.Uncancels = nil, false
		for c := range f.Children {
			f.Children[c].Canceled = false
		}
	}
	return before, now
}

func same(a, b answer) bool { return reflect.DeepEqual(a, b) }

func describe(q question, before, now answer) string {
	var text strings.Builder
	for row, events := range episodesIn(q.Rows) {
		for _, e := range events[1:] {
			fmt.Fprintln(&text, row, history.Describe(e))
		}
	}
	for i, a := range []answer{before, now} {
		fmt.Fprintf(&text, "%s: cut %d, refusal %q, %+v\n", []string{"0.5", "now"}[i], a.Cut, a.Refusal, a.Forecast)
		for _, key := range slices.Sorted(maps.Keys(a.Written)) {
			if before.Cut == now.Cut && before.Refusal == now.Refusal && before.Written[key] != now.Written[key] {
				fmt.Fprintln(&text, "  ", partition.Describe([]byte(key), []byte(a.Written[key])))
			}
		}
	}
	return text.String()
}
