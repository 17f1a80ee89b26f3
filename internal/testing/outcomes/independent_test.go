//go:build long

package outcomes

import (
	"maps"
	"testing"
)

func mapped(steps ...Step) Step { return Step{Do: Parallel, With: features{Mapped}, Steps: steps} }

func joined(steps ...Step) Step { return Step{Do: Parallel, With: features{Joined}, Steps: steps} }

// fallsBackInItem fails in another item. A step after the Map would overtake the first one, whatever its fallback does.
var fallsBackInItem = repaired(RewindFrom, mapped(block(Fallback, pay(Down), pay()), pay(Down)))

// TestIndependentSteps says where a declaration spares the operator a decision, and where it must not.
func TestIndependentSteps(t *testing.T) {
	limited := func(steps ...Step) Step { return Step{Do: Parallel, With: features{Mapped, TwoAtOnce}, Steps: steps} }
	child := func(s Step) Step { return Step{Do: Child, With: features{NoUndo}, Steps: []Step{s}} }
	fallback, hedge := block(Fallback, pay(Down), pay()), block(Hedge, pay(Down), pay())
	runs, runsAgain, keepsFailure := Tally{ranOn: 1}, Tally{ranOn: 1, "run-again": 1}, Tally{ranOn: 1, "keep-failure": 1}
	tests := []struct {
		name    string
		program Program
		want    Tally
	}{
		{"a Map", repaired(Rewind, mapped(pay(Down), pay(), pay(Down))), runs},
		{"all slots of a Map", repaired(Rewind, limited(pay(Down), pay(Down), pay(), pay())), runs},
		{"children", repaired(Rewind, limited(child(pay(Down, Slow)), child(pay()), child(pay()))), runs},
		{"a later step of another item", repaired(Rewind, mapped(pay(Down), block(Sequence, step(Check, Slow), pay()))), runs},
		{"nested", repaired(Rewind, mapped(limited(pay(Down), pay(), pay()), joined(pay(Down), pay()), pay())), runs},
		{"All", repaired(Rewind, joined(pay(Down), pay(), pay(Down))), runs},
		{"a step that is no argument of All", repaired(Rewind, joined(pay(Down), block(Sequence, step(Check, Slow), pay()))), runsAgain},
		{"a fallback in an item", fallsBackInItem, keepsFailure},
		{"a hedge in an item", repaired(RewindFrom, mapped(hedge, pay(Down))), keepsFailure},
		{"a fallback in a nested item", repaired(RewindFrom, mapped(mapped(fallback, pay()), pay(Down))), keepsFailure},
		{"a fallback for an argument", repaired(RewindFrom, joined(fallback, pay()), pay(Down)), keepsFailure},
		{"a fallback for a Map", repaired(RewindFrom, block(Fallback, mapped(pay(Down), pay()), pay()), pay(Down)), keepsFailure},
		{"a Map as a fallback", repaired(RewindFrom, block(Fallback, mapped(pay(Down)), mapped(pay(), pay())), pay(Down)), keepsFailure},
	}
	for _, with := range []features{{Workers}, {OldRules, Replays}} {
		c := Case{With: append(with, Guarded, OwnNames, ReadsCode)}
		for i, test := range tests {
			test.program.Number = i
			c.Programs = append(c.Programs, test.program)
		}
		for i, got := range check(t, c).Rewinds {
			if maps.DeleteFunc(got, func(_ string, n int) bool { return n == 0 }); !maps.Equal(got, tests[i].want) {
				t.Errorf("%s, with %v: got %v, want %v", tests[i].name, with, got, tests[i].want)
			}
		}
	}
}
