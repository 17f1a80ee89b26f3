//go:build long

package outcomes

import (
	"go/parser"
	"slices"
	"strings"
	"testing"
	"time"
)

// faulty stands in for a cluster on which each local step breaks a rule, unless lucky says otherwise.
func faulty(lucky func() bool) func(Case) Result {
	return func(c Case) (r Result) {
		for _, p := range c.Programs {
			if slices.Contains(p.features(), Local) && !lucky() {
				r.Problems = append(r.Problems, Problem{Rule: callActsOnce, Program: p.Number, features: p.features()})
			}
		}
		return r
	}
}

func TestShrink(t *testing.T) {
	g := NewGenerator(1, features{Local, Retry, Crash, Workers, Rewind}, allFeatures())
	never := func() bool { return false }
	problems := faulty(never)(g.Case()).Problems
	p := slices.MaxFunc(problems, func(a, b Problem) int { return len(a.features) - len(b.features) })
	small := Case{Programs: []Program{{Number: p.Program, Steps: []Step{{Do: Charge, With: features{Local}}}}}}
	runs := 0
	for name, test := range map[string]struct {
		lucky func() bool
		want  Case
	}{
		"it always repeats":    {never, small},
		"it sometimes repeats": {func() bool { runs++; return runs%2 == 0 }, small},
		"it never repeats":     {func() bool { return true }, g.Case()},
	} {
		t.Run(name, func(t *testing.T) {
			f := g.Shrink(t, p, time.Hour, func(c Case) Result {
				lucky := test.lucky()
				return faulty(func() bool { return lucky })(c)
			})
			if f.Case.String() != test.want.String() {
				t.Errorf("got %v\nwant %v", f.Case, test.want)
			}
			if _, err := parser.ParseExpr(f.Case.String()); err != nil {
				t.Errorf("the case does not print as Go: %v", err)
			}
		})
	}
}

func TestSeedsWriteEveryFeature(t *testing.T) {
	missing := allFeatures()
	for seed := 1; seed <= 500 && len(missing) > 0; seed++ {
		used := NewGenerator(seed, nil, nil).Case().features()
		missing = slices.DeleteFunc(missing, func(f Feature) bool { return slices.Contains(used, f) })
	}
	if len(missing) > 0 {
		t.Errorf("no seed has %v", missing)
	}
}

func TestPairsNameWhatHasNotMet(t *testing.T) {
	p := Pairs{}
	p.Add(Result{Met: [][]Feature{{Charge, Local}, {Charge, Crash}}})
	for _, want := range []string{"2 of ", "\nLocal has not met [Crash]\n", "\nFork was never used"} {
		if !strings.Contains(p.String(), want) {
			t.Errorf("%q is not in:\n%v", want, p)
		}
	}
}
