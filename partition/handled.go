package partition

import (
	"fmt"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// A rewind takes back each error behind its cut. The code may have acted because of one: it has paid in another way, or
// with a default for the missing result, or has refunded. Or it has only collected the error. The history cannot tell
// which, and neither can the final error, so the operator must.

// handledFailures returns the steps that run again, and after whose end another step may have acted. The
// tries must have been joined and settled. left are the steps that earlier rewinds have kept.
func (w *rewinding) handledFailures(left []history.KeptDecision) (names stepnames.List) {
	if !w.past.guarded {
		return nil
	}
	all := w.inDecidedOrder()
	lastTries := make(map[*tries]*pastDecision)
	retried, firstTry := make(map[*pastDecision]bool), make(map[*pastDecision]*pastDecision)
	var lastAct *pastDecision // its first try
	for _, d := range all {
		first, before := d, w.earlier[d]
		if d.tries != nil {
			before, lastTries[d.tries] = lastTries[d.tries], d
		}
		if d.tries == nil && before != nil && d.hasResult() && !before.skipped && w.runsAgain(before) {
			before = nil // a loop, whose success stays beside the repeated failure
		}
		if before != nil {
			// What looks like the retry of a child or a call may be a loop, in which the code has seen each failure.
			first, retried[before] = firstTry[before], d.tries != nil
		} else if d.local != nil {
			first = d.local.first
		}
		firstTry[d] = first
		if d.mayHaveActed() && d.undo == nil && !d.void && (lastAct == nil || first.ID > lastAct.ID) {
			lastAct = first
		}
	}
	if w.past.anyInForce(left) { // it follows all others
		lastAct = &pastDecision{Event: history.Event{ID: math.MaxInt32}, row: int64(len(w.past.rows) - 1)}
	}
	if lastAct == nil {
		return nil
	}
	givenUp := w.past.givenUp(retried)
	// These episodes have a timer that is open at the cut, and that has fired or was given up before lastAct.
	waited, leftWaiting := make(map[int64]bool), make(map[int64]bool)
	inTime := make(map[[2]int64]bool) // a timer that has begun and ended with a successful step was its time limit
	for _, d := range all {
		if d.hasResult() {
			inTime[[2]int64{d.row, d.endedIn()}] = true
		}
	}
	for _, d := range all {
		if d.Body.Kind() != history.KindTimerCreated || !d.isOpen(w.cut) {
			continue
		}
		if row, ok := givenUp[d]; ok && row <= lastAct.row && !inTime[[2]int64{d.row, row}] {
			leftWaiting[d.row] = true
		} else if d.outcome != nil && d.outcomeRow <= lastAct.row {
			waited[d.row] = true
		}
	}
	for _, d := range all {
		row, ok := givenUp[d]
		if !ok || lastAct.ID <= d.ID || lastAct.row < row || d.undo != nil || d.skipped {
			continue
		}
		// Another try follows a wait that was canceled, or in which the time of all tries ran out: the rewind resumes it.
		if w.runsAgain(d) || d.mayRetry() && (leftWaiting[row] || waited[row] && d.scheduleToClose() > 0) {
			names = names.With(d.name())
		}
	}
	if len(names) == 0 {
		return w.otherErrors(lastAct)
	}
	return names
}

// anyInForce reports whether a kept step may have acted. A failed child may have, but if the history has one with its
// name, it is taken for a further try of that.
func (p *past) anyInForce(left []history.KeptDecision) bool {
	children := make(map[string]bool)
	for _, d := range p.decisions {
		if b, ok := d.Body.(*history.SubOrchestrationInstanceCreated); ok {
			children[b.Name] = true
		}
	}
	return slices.ContainsFunc(left, func(d history.KeptDecision) bool {
		return d.Done || d.Unclear || d.Intent.Kind == history.KindSubOrchestrationInstanceCreated && !children[d.Intent.Name]
	})
}

// otherErrors names an error up to the episode of lastAct that the rewind takes back, and that is no failure of a step.
func (w *rewinding) otherErrors(lastAct *pastDecision) stepnames.List {
	for row := w.cut; row <= lastAct.row; row++ {
		for _, e := range w.past.rows[row] {
			if e.Body.Kind() == history.KindExecutionCancelRequested {
				return stepnames.List{"the canceled wait"}
			}
			if codecs.TextOf(e.Body) != "" {
				return stepnames.List{"the codec"}
			}
		}
	}
	return nil
}

// givenUp returns the steps and timers that have failed for good or were canceled, each with the episode of its end.
func (p *past) givenUp(retried map[*pastDecision]bool) map[*pastDecision]int64 {
	ends := make(map[*pastDecision]int64)
	failures, _ := p.failures()
	for _, d := range failures {
		if !retried[d] {
			ends[d] = d.endedIn()
		}
	}
	for _, d := range p.decisions {
		open := d.isWork() && !d.failed() && !d.hasResult() || d.Body.Kind() == history.KindTimerCreated
		if row := max(d.canceledRow, d.askedRow); row >= 0 && open && !retried[d] {
			ends[d] = row
		}
	}
	return ends
}

func (w *rewinding) whyHandled() string {
	if len(w.handled) == 0 {
		return ""
	}
	return fmt.Sprintf("%s would run again, although the code has gone on without its result; if a later step has replaced it, "+
		"has undone work, or would get another input now, do the remaining work by hand; otherwise add --allow-repeats", w.handled)
}
