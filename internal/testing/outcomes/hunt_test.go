//go:build long

package outcomes

import (
	"flag"
	"fmt"
	"go/format"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/executor"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

var (
	huntTime   = flag.Duration("outcomes.hunt", 0, "how long TestHunt tries new seeds")
	firstSeed  = flag.Int("outcomes.seed", 0, "the first seed of the hunt; 0: a random one")
	mostFaults = flag.Int("outcomes.failures", 20, "the hunt ends after this many different failures")
	shrinkTime = flag.Duration("outcomes.shrink", time.Minute, "how long a failure may shrink")
	keepIn     = flag.String("outcomes.keep", "", "a directory that gets a file for each failure")
	with       = flag.String("outcomes.with", "", "features that each seed switches on, such as Local,Crash")
	without    = flag.String("outcomes.without", "", "features that no seed switches on")
	logs       = flag.Bool("outcomes.log", false, "print the logs of nodes and workers")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	executor.TrustReleaseNames.Store(true)
	m.Run()
}

func TestFixedSeeds(t *testing.T) {
	seeds := dose.Of(5, dose.Hunt(20, 34))
	pairs, rewinds := hunt(t, 1, func(done int) bool { return done < seeds })
	if rewinds[ranOn] <= rewinds[parked] {
		t.Errorf("more rewinds must run on than park: %v", rewinds)
	}
	if pairs[[2]Feature{Charge, Crash}] == 0 {
		t.Error("no charge has met a crash")
	}
}

func TestHunt(t *testing.T) {
	if *huntTime <= 0 {
		t.Skip("needs -outcomes.hunt; see make outcomes")
	}
	seed, end := *firstSeed, time.Now().Add(*huntTime)
	if seed <= 0 {
		seed = 1 + rand.IntN(50_000_000)
	}
	hunt(t, seed, func(done int) bool { return done == 0 || time.Now().Before(end) })
}

// hunt runs the cases of consecutive seeds. It shrinks and reports each problem that no earlier failure explains.
func hunt(t *testing.T, first int, more func(done int) bool) (Pairs, Tally) {
	t.Logf("the first seed is %d", first)
	var failures []Failure
	rewinds := Tally{}
	pairs, done, problems := Pairs{}, 0, map[Rule]int{}
	for ; len(failures) < *mostFaults && more(done); done++ {
		g := NewGenerator(first+done, parseFeatures(t, *with), parseFeatures(t, *without))
		result := runCase(t, g.Case())
		pairs.Add(result)
		for _, tally := range result.Rewinds {
			for what, n := range tally {
				rewinds[what] += n
			}
		}
		var shrunk []Rule
		for _, p := range result.Problems {
			problems[p.Rule]++
			if len(failures) < *mostFaults && !slices.Contains(shrunk, p.Rule) && !slices.ContainsFunc(failures, func(f Failure) bool { return f.Explains(p) }) {
				f := g.Shrink(t, p, *shrinkTime, func(c Case) Result { return runCase(t, c) })
				failures, shrunk = append(failures, f), append(shrunk, p.Rule)
				publish(t, f, fmt.Sprintf("seed%d_%d_test.go.txt", f.Seed, p.Program))
			}
		}
	}
	t.Logf("%d programs ran on %d clusters; %v", done*programsPerCase, done, pairs)
	t.Logf("rewinds: %v", rewinds)
	for rule, n := range problems {
		t.Errorf("%d programs broke the rule: %s", n, rule)
	}
	return pairs, rewinds
}

// publish prints a failure as a test, or writes it to a file.
func publish(t *testing.T, f Failure, name string) {
	text, err := format.Source([]byte("package outcomes\n\nimport \"testing\"\n\n" + f.String()))
	if err != nil {
		t.Fatalf("%v in:\n%v", err, f)
	}
	if *keepIn == "" {
		t.Logf("%s", text)
		return
	}
	name = filepath.Join(*keepIn, name)
	if err := os.MkdirAll(*keepIn, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, text, 0o644); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %v", name, f.Problem)
}

func parseFeatures(t *testing.T, list string) (all []Feature) {
	for name := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		if all = append(all, Feature(name)); !slices.Contains(allFeatures(), Feature(name)) {
			t.Fatalf("%q is no feature; there are %v", name, allFeatures())
		}
	}
	return all
}

func runCase(t *testing.T, c Case) Result {
	handler := slog.DiscardHandler
	if *logs {
		handler = slog.NewTextHandler(os.Stderr, nil)
	}
	return Run(t, c, slog.New(handler))
}

// check fails the test if the case breaks a rule. The tests that a hunt prints call it.
func check(t *testing.T, c Case) Result {
	t.Helper()
	result := runCase(t, c)
	for _, p := range result.Problems {
		t.Errorf("%v\n%s", p, p.Story)
	}
	return result
}

// bothRules has the settings for today's rules, and for the old ones.
var bothRules = []features{nil, {OldRules}}

func checkUnderBothRules(t *testing.T, c Case) {
	t.Helper()
	for _, rules := range bothRules {
		check(t, Case{With: slices.Concat(c.With, rules), Programs: c.Programs})
	}
}
