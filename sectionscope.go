package reprise

import (
	"fmt"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// run calls the function of a section that has its locks, in a scope of its own.
func (s *Section) run(fn func(*Section) error) error {
	o := s.o
	if err := o.scope.whyNoStep(o.branch()); err != nil {
		return o.refuse(err, startsStep)
	}
	s.scope = o.scope.newPart(o.branch())
	s.scope.section = s
	defer func() {
		if s.grace != nil {
			o.h.Cancel(s.grace, "")
		}
	}()
	unfinished := history.StepToCheck{Step: "the " + s.entered.what, TaskID: s.id(), Cause: history.Unfinished}
	release, returned := o.h.Checklist().KeepForForcedEnd(unfinished), false
	defer func() {
		if release(); !returned && s.scope.calls > 0 { // it panics
			o.askForCheck(unfinished, nil)
		}
	}()
	err := o.runBlock(s.scope, func() error { return fn(s) })
	if returned = true; s.cut && err != nil {
		o.askForCheck(unfinished, s.scope.err)
	}
	return err
}

// cancelAfterGrace gives the section time to finish before a cancellation reaches it.
func (s *Section) cancelAfterGrace(err *CanceledError) {
	if s.grace != nil || s.scope.err != nil {
		return
	}
	h, late := s.o.h, *err
	if late.Reason = fmt.Sprintf("the %s did not finish within its grace", s.entered.what); err.Reason != "" {
		late.Reason = err.Reason + "; " + late.Reason
	}
	s.grace = h.CreateNamedTimer(history.SectionGraceTimer, h.Now().Add(s.o.grace()), func(*engine.Promise) {
		s.cut = s.scope.err == nil
		s.scope.cancel(&late)
	})
}

// scopeOfCall returns the scope for a call of a locked entity: the innermost one that the running code has entered in
// the section.
//
// Under the old rules, the call belongs to the scope around the section. It moves to shield, if the code is in one, when that
// scope is canceled.
func (s *Section) scopeOfCall() (o *Orchestration, shield *scope) {
	inner := s.o.branch().scope
	switch {
	case s.left:
		return s.o, nil
	case s.scope != nil && inner.isIn(s.scope):
		return s.o.in(inner), nil
	case inner.shield() == nil || inner.shield().born < s.entered.born:
		if s.scope != nil {
			return s.o.in(s.scope), nil
		}
		return s.o, nil
	case s.scope != nil || s.o.scope.err != nil && s.o.h.Rules().Corrected(patches.ShieldsSectionCalls):
		return s.o.in(inner), nil
	}
	return s.o, inner
}

// moveToShield lets a call escape the cancellation of its scope if it can, and reports that; see [Section.scopeOfCall].
func (f *future) moveToShield() bool {
	if f.shield == nil || f.shield.err != nil || !f.o.h.Rules().Corrected(patches.ShieldsSectionCalls) {
		return false
	}
	f.o.scope.remove(f)
	f.o, f.shield = f.o.in(f.shield), nil
	f.o.scope.add(f)
	return true
}
