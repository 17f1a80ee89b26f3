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

// The runs are canceled after the backup, so the lost cluster refuses their last invoices.
func TestRestoreUndoesTheCauseOfARefusal(t *testing.T) {
	first := Step{Do: Charge, Fates: []Fate{{Do: Cancel, At: Acted}}}
	check(t, Case{Programs: []Program{{Number: programsPerCase - 1, Scene: Invoices, With: features{ByOutbox}, Steps: []Step{first, step(Charge), step(Charge), step(Charge)}}}})
}

func TestCodecFailsTheCallerOfAnOutbox(t *testing.T) {
	c := Case{}
	for i, fate := range []Fate{{Do: CodecOutage, At: Acted, N: 1}, {Do: CodecFails, At: Passed, N: 1}, {Do: CodecFails, At: Passed}} {
		c.Programs = append(c.Programs, Program{Number: i, Scene: Invoices, With: features{ByOutbox}, Steps: []Step{{Do: Charge, Fates: []Fate{fate}}, step(Charge)}})
	}
	check(t, c)
}
