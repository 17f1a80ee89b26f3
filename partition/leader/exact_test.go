package leader

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/internal/testing/dose"
)

// The exact simulation runs the leaders of several partitions on one goroutine. A seed gives a plan of clients
// and faults, and all delays. The files exact*_test.go have its parts; begin with [world].

var (
	exactSeed  = flag.Uint64("exact.seed", 1, "first seed of the exact simulation")
	exactRuns  = flag.Uint64("exact.runs", 40, "how many seeds the exact simulation runs")
	exactTrace = flag.Bool("exact.trace", false, "print all entries and effects; of a failing run, after it is shortened")
)

// The result of a lost attempt arrives after the leader has ended the activity, and before that is written.
func TestExactRefusesALateResult(t *testing.T) {
	if w := newScenario(1031).run(t); w.failure != nil {
		t.Fatal(shortest(w).report())
	}
}

func TestExactRuns(t *testing.T) {
	runs := dose.Of(2, *exactRuns)
	happened := map[string]int{}
	for i := range runs {
		s := newScenario(*exactSeed + i)
		s.traced = *exactTrace
		w := s.run(t)
		if w.failure != nil {
			t.Fatalf("%s\nTo repeat it: go test -run TestExactRuns ./partition/leader -exact.seed=%d -exact.runs=1 -exact.trace", shortest(w).report(), s.seed)
		}
		if s.traced {
			t.Log(w.report())
		}
		for what, n := range w.happened {
			happened[what] += n
		}
	}
	t.Log(happened)
	for _, what := range []string{"tail lost", "tail committed", "outcome unknown", "attempt lost", "no room", "message lost", "retraction"} {
		if runs >= 20 && happened[what] == 0 {
			t.Errorf("never happened: %s", what)
		}
	}
}

func TestExactRepeats(t *testing.T) {
	var before uint64
	for i := range dose.Of(1, dose.Hunt(3, 1+*exactRuns/8)) {
		s := newScenario(*exactSeed + i)
		first, second := s.run(t).hash.Sum64(), s.run(t).hash.Sum64()
		if first != second {
			t.Fatalf("seed %d gave two different runs; compare two outputs of TestExactRuns with -exact.trace", s.seed)
		}
		if first == before {
			t.Fatalf("seeds %d and %d have the same hash", s.seed-1, s.seed)
		}
		before = first
	}
}

func TestExactShortens(t *testing.T) {
	dose.FullOnly(t, "needs many runs")
	long := catchBug(t, exactBug{message: keepLocks})
	short := shortest(long)
	t.Log(short.report())
	if len(short.plan) > 4 || !strings.Contains(short.report(), "terminates") {
		t.Errorf("%d of %d steps are left; want a few, with a termination", len(short.plan), len(long.plan))
	}
	if again := short.scenario.run(t); again.report() != short.report() {
		t.Errorf("the short run does not repeat:\n%s", again.report())
	}
}

// shortest removes steps from a failed run, until the same check no longer fails without any one of them.
func shortest(w *world) *world {
	for size := max(len(w.plan)/2, 1); ; size = max(size/2, 1) {
		before := len(w.plan)
		for end := before; end > 0; end -= size {
			s := w.scenario
			s.plan = slices.Delete(slices.Clone(s.plan), max(end-size, 0), end)
			if try := s.run(w.t); try.failure != nil && try.failure.check == w.failure.check {
				w = try
			}
		}
		if size == 1 && len(w.plan) == before {
			return w
		}
	}
}

func (w *world) report() string {
	return fmt.Sprintf("seed %d, %d steps:\n%s", w.seed, len(w.plan), strings.Join(w.lines, "\n"))
}
