package reprise

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/engine"
	"github.com/reprise-run/reprise/history"
)

// A critical section forbids some steps to all coroutines. Code cannot choose when its cleanup runs. So
// such a step waits for the section of another coroutine if either of the two is shielded, as undos are.

// waitsForSection reports whether the running code waits for the present section, instead of being refused.
func (o *Orchestration) waitsForSection() bool {
	s := o.section
	if s == nil || o.hasOldRules() || s.scope != nil && o.branch().scope.isIn(s.scope) {
		return false
	}
	return o.shielded() || s.o.shielded()
}

// awaitOtherSection is called before a step that the present section would refuse. It reports whether it has waited.
func (o *Orchestration) awaitOtherSection() bool {
	waits := o.waitsForSection() && o.h.MayWait()
	if waits {
		o.here().awaitNoSection(0)
	}
	return waits
}

// newCallOutsideSection is [Orchestration.newCall] for a call that a section forbids.
func (o *Orchestration) newCallOutsideSection(what string) *future {
	if saga := o.branch().stepOf; o.awaitOtherSection() && saga != nil {
		if refused := saga.refusal(o); refused != nil { // it has failed meanwhile
			return refused
		}
	}
	return o.newCall(what)
}

// awaitTurnForSection is called before a section asks for its locks. Its wait counts towards [EnterWithin].
func (o *Orchestration) awaitTurnForSection(options *sectionOptions) error {
	if !o.waitsForSection() && (o.section != nil || len(o.sectionLine) == 0) || !o.h.MayWait() {
		return nil
	}
	began, cleanup := o.h.Now(), o.scope.cleansUp()
	switch inTime := o.awaitNoSection(options.within); {
	case o.scope.err != nil:
		return o.refuse(o.scope.err, startsStep)
	case options.within == 0:
	case inTime:
		options.within = max(options.within-o.h.Now().Sub(began), time.Nanosecond)
	default:
		err := fmt.Errorf("another coroutine has not left its critical section within %v: %w", options.within, ErrTimeout)
		return o.stepError(err, cleanup)
	}
	return nil
}

// awaitNoSection serves coroutines in order, so that a loop of sections shuts none out. It has a limit, because the
// section may wait for this very code. If within is 0, that is [FinishLimit], and starts again whenever a section ends.
func (o *Orchestration) awaitNoSection(within time.Duration) (inTime bool) {
	me := o.branch()
	o.sectionLine = append(o.sectionLine, me)
	defer func() { o.sectionLine = slices.DeleteFunc(o.sectionLine, func(b *branch) bool { return b == me }) }()
	defer me.queue()()
	defer o.h.InputChecks().SetStopAside()()
	for until := o.h.Now().Add(cmp.Or(within, FinishLimit)); ; until = o.sectionLeft.Add(FinishLimit) {
		inTime = true
		timer := o.h.CreateNamedTimer(history.SectionWaitTimer, until, func(*engine.Promise) { inTime = false })
		o.wait(func() bool { return o.section == nil && o.sectionLine[0] == me || !inTime || o.scope.err != nil })
		if o.h.Cancel(timer, ""); inTime || within > 0 || !o.sectionLeft.Add(FinishLimit).After(until) {
			return inTime
		}
	}
}
