//go:build long

package outcomes

import (
	"slices"
	"testing"
)

// Each run begins before the upgrade, and waits until that is over. Then it starts a child, continues as new, or fails.
func TestOpenRunsMeetAnUpgrade(t *testing.T) {
	after := func(first Step, p Program) Program {
		p.Steps = slices.Concat([]Step{first}, slices.Repeat([]Step{pay(Lengthy)}, 3), p.Steps)
		return p
	}
	programs := []Program{
		after(pay(), Program{Steps: []Step{block(Child, step(Charge, Within, Stubborn))}}),
		after(pay(), Program{Steps: []Step{step(Continue), step(Charge)}}),
		after(pay(), repaired(RewindRedo, step(Charge), pay(Down))),
		after(step(Charge), repaired(RewindRedo, pay(Down))), // back to before the first turn, so it gets today's rules
		after(pay(), repaired(Restart, pay(Down))),
		after(pay(), repaired(Fork, pay(Down))),
	}
	for i := range programs {
		programs[i].Number = i
	}
	for _, with := range []features{{OldRules, Upgrade}, {OldRules, Upgrade, Workers}} {
		for i, met := range check(t, Case{With: with, Programs: programs}).Met {
			if then := programs[i].Then; !slices.Contains(met, Stop) || then != nil && !slices.Contains(met, then[0].Do) {
				t.Errorf("with %v, program %d has met only %v", with, i, met)
			}
		}
	}
}
