package reprise

import (
	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// A critical section forbids some steps to all coroutines. Code cannot choose when its cleanup runs, so from edition 2 on,
// a cleanup waits for the section of another coroutine.

// isCleanup reports whether the running code undoes a step, or is shielded after a cancellation.
func (o *Orchestration) isCleanup() bool {
	return o.branch().cleansUp > 0 || o.shielded() && o.scope.inCanceled()
}

// awaitOtherSection is called before a step that the present section would refuse. The wait has a limit, because that
// section may wait for the cleanup.
func (o *Orchestration) awaitOtherSection() {
	s := o.section
	if s == nil || !o.edition2() || !o.h.MayWait() {
		return
	}
	if o = o.here(); !o.isCleanup() || s.scope != nil && o.branch().scope.isIn(s.scope) {
		return
	}
	o.sectionWaits++
	defer func() { o.sectionWaits-- }()
	defer o.branch().queue()()
	inTime := true
	limit := o.h.CreateNamedTimer(history.SectionWaitTimer, o.h.Now().Add(FinishLimit), func(*engine.Promise) { inTime = false })
	o.wait(func() bool { return o.section == nil || !inTime || o.scope.err != nil })
	o.h.Cancel(limit, "")
}

// awaitTurnForSection lets the cleanups that wait go first, or a loop of sections would keep them out. If one of
// them enters a section, it waits for that, too.
func (o *Orchestration) awaitTurnForSection() {
	if o.section == nil && o.sectionWaits > 0 && o.h.MayWait() {
		defer o.branch().queue()()
		o.wait(func() bool { return o.sectionWaits == 0 && o.section == nil })
	}
	o.awaitOtherSection()
}
