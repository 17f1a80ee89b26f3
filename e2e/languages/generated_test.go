//go:build long && linux

package languages

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/internal/testing/outcomes"
)

var (
	generatedHunt     = flag.Duration("generated.hunt", 0, "how long TestGeneratedPrograms tries new seeds")
	generatedTogether = flag.Int("generated.together", 3, "how many seeds of each language a hunt runs at a time")
	generatedSeed     = flag.Int("generated.seed", 0, "the first seed; 0: a fixed one, or a random one in a hunt")
)

// TestGeneratedPrograms runs the programs of a seed in each language, and kills programs, hosts and nodes meanwhile.
func TestGeneratedPrograms(t *testing.T) {
	dose.FullOnly(t, "it runs two clusters for half a minute")
	first := *generatedSeed
	if first <= 0 {
		if first = 1; *generatedHunt > 0 {
			first += rand.IntN(50_000_000)
		}
	}
	interpreters := map[string]func(t *testing.T, settings string) *exec.Cmd{
		"TypeScript": func(t *testing.T, settings string) *exec.Cmd {
			return node(t, "typescript", "test/generated.ts", settings)
		},
		"Python": func(t *testing.T, settings string) *exec.Cmd {
			return python(t, "python", "tests/generated.py", settings)
		},
	}
	lanes, end := 1, time.Now().Add(*generatedHunt)
	if *generatedHunt > 0 {
		lanes = *generatedTogether
	}
	var running sync.WaitGroup // a seed mostly waits, so the limit of t.Parallel would be too low
	for language, interpreter := range interpreters {
		for lane := range lanes {
			running.Go(func() {
				for seed, passed := first+lane, true; passed && (seed == first+lane || time.Now().Before(end)); seed += lanes {
					passed = false // also if it is skipped, or not selected
					t.Run(fmt.Sprint(language, "/seed", seed), func(t *testing.T) {
						interpreter(t, "") // skips the test if a program is missing
						runGenerated(t, seed, func(settings string) *exec.Cmd { return interpreter(t, settings) })
						passed = !t.Failed()
					})
				}
			})
		}
	}
	running.Wait()
}

func runGenerated(t *testing.T, seed int, interpreter func(settings string) *exec.Cmd) {
	c := outcomes.GuestCase(seed)
	result, blows := outcomes.RunGuests(t, c, seed, interpreter)
	met := slices.Compact(slices.Sorted(slices.Values(slices.Concat(result.Met...))))
	t.Logf("the blows were %v; %d programs met %v", blows, len(c.Programs), met)
	if len(blows) == 0 {
		t.Error("no fate has hit a process")
	}
	for i, p := range result.Problems {
		if t.Errorf("p%d: %v", p.Program, p); i < 3 {
			t.Log(p.Story)
		}
	}
}
