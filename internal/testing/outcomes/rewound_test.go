//go:build long

package outcomes

import (
	"slices"
	"testing"
)

// TestRewindsInSchedulesAndCanaries has what few of the fixed seeds meet. Each program runs often enough to get both releases.
func TestRewindsInSchedulesAndCanaries(t *testing.T) {
	programs := []Program{
		{Scene: Billing, With: features{Belated}, Steps: []Step{step(Start, Down), step(Start, Mended), step(Start, Backfilled)}},
		{Scene: Billing, With: features{Belated}, Steps: []Step{step(Start, Down), step(Start, Mended, Early)}},
		repaired(Rewind, pay(), pay(Down)),
		repaired(Rewind, Step{Do: Child, With: features{NoUndo}, Steps: []Step{pay(Down, Retry)}}),
	}
	for _, rules := range bothRules {
		c := Case{With: append(features{Workers, Canary}, rules...), Programs: slices.Repeat(programs, 5)}
		for i := range c.Programs {
			c.Programs[i].Number = i
		}
		for i, met := range check(t, c).Met {
			if !slices.Contains(met, Rewind) {
				t.Errorf("with %v, nothing was rewound in %v", c.With, c.Programs[i])
			}
		}
	}
}

func TestRepairsOfRunsThatUseTheLastResult(t *testing.T) {
	var c Case
	for _, how := range (features{Rewind, Restart, Fork}) {
		c.Programs = append(c.Programs,
			Program{Scene: Billing, With: features{Accrues, Belated, how}, Steps: []Step{step(Start), step(Start, Down), step(Start, Backfilled)}},
			Program{Scene: Billing, With: features{Accrues, Queued, how}, Steps: []Step{step(Start, Down), step(Start, Mended, Early), step(Start)}})
	}
	for i := range c.Programs {
		c.Programs[i].Number = i
	}
	for _, c.With = range bothRules {
		check(t, c)
	}
}
