package partition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/internal/stepnames"
)

// A rewind repeats each failure behind its cut. The code may have gone on after one of them, for example with another
// way to pay, or it may only have collected the error. If the final error lacks it, the history cannot tell which.

// handledFailures returns the steps that run again although the code may have given them up, and after whose end
// another step may have acted. The tries must have been joined and settled.
func (w *rewinding) handledFailures() (names stepnames.List) {
	if !w.past.guarded {
		return nil
	}
	all := w.inDecidedOrder()
	retried := make(map[*pastDecision]bool)
	for _, earlier := range w.past.earlierTries(all) {
		retried[earlier] = true
	}
	lastTries := make(map[*tries]*pastDecision)
	var lastAct *pastDecision // its first try
	for _, d := range all {
		first := d
		if d.tries != nil {
			if earlier := lastTries[d.tries]; earlier != nil {
				retried[earlier] = true
			}
			first, lastTries[d.tries] = d.tries.first, d
		}
		if d.mayHaveActed() && d.undo == nil && !d.void && (lastAct == nil || first.ID > lastAct.ID) {
			lastAct = first
		}
	}
	if lastAct == nil {
		return nil
	}
	givenUp := w.past.givenUp(retried)
	for _, d := range all {
		row, ok := givenUp[d]
		if ok && lastAct.ID > d.ID && lastAct.row >= row && d.undo == nil && !d.skipped && w.runsAgain(d) {
			names = names.With(d.name())
		}
	}
	return names
}

// givenUp returns the steps that the code may have done without, each with the episode of its end. They have failed
// with a message that the final error lacks, or were canceled while nothing failed, as after a timeout.
func (p *past) givenUp(retried map[*pastDecision]bool) map[*pastDecision]int64 {
	text := ""
	if f := p.end.Failure; f != nil {
		text = f.Message
	}
	failures, canceled := p.failures()
	failedIn := map[int64]bool{canceled: true}
	lacks := map[string]bool{"": true} // if several steps have a message, nobody knows whose is missing
	for _, d := range slices.Backward(failures) {
		failedIn[d.endedIn()] = true
		if message := d.failureText(); !retried[d] {
			lacks[message] = lacks[message] || !strings.Contains(text, message)
			text = strings.Replace(text, message, "", 1)
		}
	}
	ends := make(map[*pastDecision]int64)
	for _, d := range failures {
		if !retried[d] && lacks[d.failureText()] {
			ends[d] = d.endedIn()
		}
	}
	for _, d := range p.decisions {
		if row := max(d.canceledRow, d.askedRow); row >= 0 && !failedIn[row] && d.isWork() && !d.failed() && !d.hasResult() && !retried[d] {
			ends[d] = row
		}
	}
	return ends
}

func (w *rewinding) whyHandled() string {
	if len(w.handled) == 0 {
		return ""
	}
	return fmt.Sprintf("%s would run again, although the code has gone on without its result, and may have done that work in another way; "+
		"if it has, do the remaining work by hand; otherwise add --allow-repeats", w.handled)
}
