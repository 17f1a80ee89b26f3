//go:build long

package outcomes

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A case runs repeats times to learn how reliably it fails. With more than fewPrograms, it is too slow to shrink further.
const repeats, fewPrograms = 3, maxBlows + 1

// Failure is a case that has broken a rule.
type Failure struct {
	Seed    int
	Case    Case
	Problem Problem
	// Runs counts further runs of the case, and Repeated those that broke the rule, too.
	Runs, Repeated int
}

// String returns a test for the failure, with the problem and the events as comments.
func (f Failure) String() string {
	return fmt.Sprintf("// %v\n// It failed again in %d of %d runs.\nfunc TestSeed%d(t *testing.T) {\ncheck(t, %v)\n}\n\n/*\n%s*/\n",
		f.Problem, f.Repeated, f.Runs, f.Seed, f.Case, f.Problem.Story)
}

// Explains reports whether a problem may be the same fault: it breaks the same rule, with all features of the failure.
func (f Failure) Explains(p Problem) bool {
	return p.Rule == f.Problem.Rule && !slices.ContainsFunc(f.Case.features(), func(needed Feature) bool {
		return !slices.Contains(p.features, needed)
	})
}

// shrinker keeps the smallest case that was seen to fail.
type shrinker struct {
	run      func(Case) Result
	best     Failure
	tries    int // for each case
	deadline time.Time
	// verdicts makes the answer for a case final. Rapid gives up if a failure does not repeat.
	verdicts map[string]bool
}

// Shrink makes the case of the generator smaller while it breaks the rule of the problem. It sets flags of rapid, so
// it is not safe for concurrent use.
func (g Generator) Shrink(t testing.TB, p Problem, patience time.Duration, run func(Case) Result) Failure {
	whole := g.Case()
	s := &shrinker{run, Failure{Seed: g.seed, Case: whole, Problem: p}, repeats, time.Now().Add(patience), map[string]bool{whole.String(): true}}
	if patience <= 0 {
		return s.best
	}
	kept := s.dropPrograms(whole, p)
	if len(kept) > fewPrograms {
		return s.best
	}
	if s.tries = 1; s.repeat() < repeats {
		s.tries = repeats
	}
	for _, setting := range whole.With {
		if setting == Careless || setting == Guarded || setting == Reruns || setting == OldRules { // other rules would apply
			continue
		}
		s.fails(Case{slices.DeleteFunc(slices.Clone(s.best.Case.With), func(f Feature) bool { return f == setting }), s.best.Case.Programs})
	}
	for place, i := range kept {
		if time.Now().After(s.deadline) {
			break
		}
		if err := errors.Join(flag.Set("rapid.seed", fmt.Sprint(g.seedOf(i))), flag.Set("rapid.nofailfile", "true"),
			flag.Set("rapid.shrinktime", time.Until(s.deadline).String())); err != nil {
			t.Fatal(err)
		}
		rapid.Check(silent{t}, func(t *rapid.T) {
			c := Case{s.best.Case.With, slices.Clone(s.best.Case.Programs)}
			if c.Programs[place] = g.program(i).Draw(t, "program"); s.fails(c) {
				t.Fatal(p.Rule)
			}
		})
	}
	for place := len(kept) - 1; place >= 0 && len(s.best.Case.Programs) > 1; place-- {
		s.fails(Case{s.best.Case.With, slices.Delete(slices.Clone(s.best.Case.Programs), place, place+1)})
	}
	s.best.Runs, s.best.Repeated = repeats, s.repeat()
	return s.best
}

// dropPrograms returns the numbers of the programs that the failure needs. Most often, that is only the one that failed.
func (s *shrinker) dropPrograms(whole Case, p Problem) (kept []int) {
	suffice := func(numbers []int) bool {
		c := Case{With: whole.With}
		for _, i := range numbers {
			c.Programs = append(c.Programs, whole.Programs[i])
		}
		return len(numbers) > 0 && s.fails(c)
	}
	if alone := []int{p.Program}; suffice(alone) {
		return alone
	}
	kept = slices.Compact(slices.Sorted(slices.Values(append([]int{p.Program}, p.strikers...))))
	if !suffice(kept) {
		kept = nil
		for i := range whole.Programs {
			kept = append(kept, i)
		}
	}
	s.tries = 1
	for n := len(kept) / 2; n > 0; n /= 2 {
		for end := len(kept); end >= n; end -= n {
			if rest := slices.Concat(kept[:end-n], kept[end:]); suffice(rest) {
				kept = rest
			}
		}
	}
	return kept
}

// fails reports whether a case breaks the rule, and is no larger than the best one, which it then replaces.
func (s *shrinker) fails(c Case) bool {
	text := c.String()
	if verdict, known := s.verdicts[text]; known {
		return verdict
	}
	s.verdicts[text] = false
	for try := 0; try < s.tries && len(c.features()) <= len(s.best.Case.features()) && time.Now().Before(s.deadline); try++ {
		if p, broken := s.breaks(c); broken {
			s.best.Case, s.best.Problem, s.verdicts[text] = c, p, true
			break
		}
	}
	return s.verdicts[text]
}

func (s *shrinker) repeat() (failures int) {
	for range repeats {
		if _, broken := s.breaks(s.best.Case); broken {
			failures++
		}
	}
	return failures
}

func (s *shrinker) breaks(c Case) (Problem, bool) {
	for _, p := range s.run(c).Problems {
		if p.Rule == s.best.Problem.Rule {
			return p, true
		}
	}
	return Problem{}, false
}

// silent keeps rapid's own report from a test, so that a hunt goes on after a failure.
type silent struct{ testing.TB }

func (silent) Log(...any)            {}
func (silent) Logf(string, ...any)   {}
func (silent) Errorf(string, ...any) {}
func (silent) Failed() bool          { return false }
