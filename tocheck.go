package reprise

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// NoEffect says that an activity only reads. If its outcome stays unknown, as when it loses a race, the status does not ask
// a person to check it. You may add the option while runs are open; a termination still lists a call that
// began without it.
func NoEffect() ActivityOption {
	return activityOption(func(s *activityOptions) { s.noEffect = true })
}

// check is a step that the status names for a person.
type check struct {
	history.StepToCheck
	withdraw func()
	by       *branch // whose step it is
	// namedBy are errors that name it already.
	namedBy []error
	// looseEnd is true if a block has named it at its end. Only the final error of the run has such a step, and only in its
	// text. So neither the code of the run nor that of its parent can decide anything by it.
	looseEnd bool
}

// askForCheck names a step. namedBy is an error that does so, too, or nil.
func (r *running) askForCheck(step history.StepToCheck, namedBy error) *check {
	c := &check{StepToCheck: step, withdraw: r.h.Checklist().AskForCheck(step), by: r.branch()}
	if namedBy != nil {
		c.namedBy = []error{namedBy}
	}
	if r.checks == nil {
		r.checks = make(map[*check]moment)
	}
	r.checks[c] = nextMoment()
	return c
}

// askForCheck names the call of the future, unless that has no effect which matters.
func (f *future) askForCheck(cause history.CheckCause) {
	if f.withdrawCheck(); f.isExempt() {
		return
	}
	var namedBy error
	if cause == history.OutcomeUnknown && f.aborted {
		namedBy = f.err
	}
	f.check = f.o.askForCheck(history.StepToCheck{Step: f.what, TaskID: f.taskID, Cause: cause}, namedBy)
	f.check.by = f.by
}

// isExempt reports whether nobody needs to check the call, whatever its outcome is.
func (f *future) isExempt() bool { return f.noEffect || !f.hasUndo && f.o.scope.inBackground() }

func (f *future) withdrawCheck() {
	f.o.withdraw(f.check)
	f.check = nil
}

// withdraw takes a step off the list. c may be nil.
func (r *running) withdraw(c *check) {
	if c != nil {
		c.withdraw()
		delete(r.checks, c)
	}
}

// see notes that the code knows the outcome of the future.
func (f *future) see() {
	if !f.seen && f.check != nil && (f.check.Cause == history.UnseenSuccess || f.check.Cause == history.UnseenFailure) {
		f.withdrawCheck()
	}
	if f.fired != 0 && !f.o.h.ReadOnly() {
		f.o.branch().hearsOfTimer(f.fired)
	}
	if err, ok := f.canceled.(*CanceledError); ok && f.aborted && f.isCall && !f.o.h.ReadOnly() {
		f.o.branch().hearsOf(err, f.what)
	}
	if f.seen = true; f.aborted && f.isMessage {
		f.o.interrupt(f.canceled, f.o.branch().stageAt(f))
	} else if f.aborted {
		f.o.interrupt(f.canceled, waits)
	} else {
		f.o.proceed()
	}
}

// maxNamedChecks bounds the steps that one error names.
const maxNamedChecks = 10

// withChecks adds the steps to err that a person must check. A saga passes its beginning, and gets only its own.
func (r *running) withChecks(err error, since moment) error {
	if r.failed = since == 0; len(r.checks) == 0 || err == nil {
		return err
	}
	more, known := &checkError{run: r}, searchable(err)
	own, me := map[*check]moment{}, r.branch()
	for c, named := range r.checks {
		if since == 0 || !c.looseEnd && named > since && c.by.worksSince(me, since) {
			own[c] = named
		}
	}
	for _, c := range byAge(own) {
		if !slices.ContainsFunc(c.namedBy, func(e error) bool { return errors.Is(known, e) }) {
			more.steps, c.namedBy = append(more.steps, c.StepToCheck), append(c.namedBy, more)
			more.inDoubt = more.inDoubt || !c.looseEnd
		}
	}
	if more.steps == nil {
		return err
	}
	return errors.Join(err, more)
}

// checkError names steps that a person must check.
type checkError struct {
	steps []history.StepToCheck
	run   *running
	// inDoubt is false if all steps are loose ends.
	inDoubt bool
}

// Error implements error.
func (e *checkError) Error() string {
	var texts []string
	for _, step := range e.steps[:min(len(e.steps), maxNamedChecks)] {
		texts = append(texts, step.String())
	}
	if more := len(e.steps) - len(texts); more > 0 {
		texts = append(texts, fmt.Sprintf("and %d more", more))
	}
	return "check by hand: " + strings.Join(texts, "; ")
}

// Unwrap tells the caller of the run that it may have had an effect, although it has failed. The run's own code must not
// branch on that: a release with [NoEffect] or another grace names other steps.
func (e *checkError) Unwrap() error {
	if e.run.failed && e.inDoubt {
		return ErrOutcomeUnknown
	}
	return nil
}
