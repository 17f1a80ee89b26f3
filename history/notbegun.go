package history

import "slices"

// Types of inner failures that only mark the failure which wraps them. Every release stores and sends them unchanged.
const (
	// FailureNotBegun: the attempt or the child never began, and no earlier attempt may have acted.
	FailureNotBegun = "not-begun"
	// failureRunsOn: a function of a local activity may still run, although its attempt has ended.
	failureRunsOn = "runs-on"
)

// AsNotBegun returns a copy of f with the mark [FailureNotBegun].
func (f *Failure) AsNotBegun() *Failure { return f.marked(FailureNotBegun, "it never began") }

// AsRunningOn returns a copy of f with the mark that its function may still run.
func (f *Failure) AsRunningOn() *Failure {
	return f.marked(failureRunsOn, "its function may still run")
}

// NotBegun reports whether f itself has the mark [FailureNotBegun]. It returns false for nil.
func (f *Failure) NotBegun() bool { return f.hasMark(FailureNotBegun) }

// RunsOn reports whether f itself has the mark of [Failure.AsRunningOn]. It returns false for nil.
func (f *Failure) RunsOn() bool { return f.hasMark(failureRunsOn) }

// MayRunOn reports whether a function may still run after an activity that is not local has failed with f.
func (f *Failure) MayRunOn() bool {
	return f != nil && !f.NotBegun() && (f.MayHaveActed || f.Type == FailureTimeout || f.Type == FailureCanceled || f.Type == FailureOutcomeUnknown)
}

// AsBegun returns f, or a copy of it, without any mark [FailureNotBegun]. It is for the failure of code that has run:
// that may pass on the error of a step which has not. It returns nil for nil.
func (f *Failure) AsBegun() *Failure {
	if f.each(func(one *Failure) bool { return !one.NotBegun() }) {
		return f
	}
	plain := *f
	plain.Inner = nil
	for _, inner := range f.Inner {
		if inner != nil && inner.Type != FailureNotBegun {
			plain.Inner = append(plain.Inner, inner.AsBegun())
		}
	}
	return &plain
}

func (f *Failure) marked(mark, text string) *Failure {
	with := *f
	with.Inner = append(slices.Clip(f.Inner), &Failure{Type: mark, Message: text})
	return &with
}

func (f *Failure) hasMark(mark string) bool {
	return f != nil && slices.ContainsFunc(f.Inner, func(inner *Failure) bool { return inner != nil && inner.Type == mark })
}
