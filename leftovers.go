package reprise

import "errors"

// A child that fails tells its parent if it has certainly left nothing in force, so that no saga undoes it a second time.
// Each call and each message counts as an effect from its start, unless it is part of an undo. Only certainty takes it
// off the count, so a case that is missed here leaves the parent in doubt.

// countEffect is called when the code begins a call, sends a message or publishes an item. It reports whether that counts.
func (o *Orchestration) countEffect() bool {
	if o.hasOldRules() || o.here().scope.inUndo() {
		return false
	}
	o.effects++
	return true
}

// leftNothing reports whether a call that is done has certainly had no effect.
func (f *future) leftNothing() bool {
	if f.trail.childMayHaveLeft {
		return false
	}
	return f.noEffect || f.err != nil && !f.mayHaveActed()
}

// discountEffect says that nothing of the call is in force.
func (f *future) discountEffect() {
	if f.isEffect {
		f.isEffect = false
		f.o.effects--
		f.o.settledDoubt = f.o.settledDoubt || errors.Is(f.err, ErrOutcomeUnknown)
	}
}

// failsWithoutEffect reports whether a run that fails with err has certainly left nothing. If none of its calls accounts
// for an unknown outcome, the code reports a doubt of its own.
func (r *running) failsWithoutEffect(err error) bool {
	return !r.hasOldRules() && r.effects == 0 && (r.settledDoubt || !errors.Is(err, ErrOutcomeUnknown))
}
