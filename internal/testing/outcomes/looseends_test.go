//go:build long

package outcomes

import "testing"

var (
	forgetsAFailure = Program{Steps: []Step{step(Charge, NoUndo, Declined, Forgotten), step(Charge)}}
	apologizesLate  = Program{Steps: []Step{{Do: Charge, With: features{Slow, Apologizes}, Fates: []Fate{{Do: Cancel, At: Acted}}}}}
)

func TestLooseEndsAreNamed(t *testing.T) {
	for _, p := range []Program{forgetsAFailure, apologizesLate} {
		check(t, Case{With: features{Careless}, Programs: []Program{p}})
	}
}
