//go:build long

package outcomes

import "testing"

// The backup is made while the programs begin, so it lacks whole runs, and invoices of others.
func TestOutboxMakesUpForARestore(t *testing.T) {
	c := Case{}
	for i := range 8 {
		c.Programs = append(c.Programs, Program{Number: i * programsPerCase / 8, Scene: Invoices, With: features{ByOutbox}, Steps: []Step{step(Charge), step(Charge, ByChild), step(Charge, Slow)}})
	}
	checkUnderBothRules(t, c)
}
