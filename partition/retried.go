package partition

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// The code also retries children and calls of entities. If a later try has succeeded, the failed ones must not run
// again. The history does not name their first try, so a rewind knows a retry by its shape: a failure starts a
// timer, and when that fires, the code decides the same again. All tries share one encoding of the input.

// skipRetried makes one step of the tries of each child or call that has succeeded in the end. The code gets the
// result from the first try that it waits for again.
func (w *rewinding) skipRetried() {
	all := w.inDecidedOrder()
	earlier := w.past.earlierTries(all)
	var chains [][]*pastDecision // each from the success back to the first try
	overcome := make(map[*pastDecision]bool)
	for _, d := range all {
		if earlier[d] == nil || !d.hasResult() || d.void {
			continue
		}
		chain := []*pastDecision{d}
		for try := earlier[d]; try != nil; try = earlier[try] {
			chain, overcome[try] = append(chain, try), true
		}
		chains = append(chains, chain)
	}
	if len(chains) == 0 {
		return
	}
	text := w.past.unexplained(all, overcome)
	for _, chain := range chains {
		named := func(d *pastDecision) bool { return d.failureText() != "" && strings.Contains(text, d.failureText()) }
		if !slices.ContainsFunc(chain[1:], named) { // otherwise it was a loop, and the failure still matters
			w.moveResult(chain[0], chain[1:])
		}
	}
}

// moveResult skips the failed tries that the history loses. If one is open at the cut, it takes the place of the success.
func (w *rewinding) moveResult(success *pastDecision, failed []*pastDecision) {
	for _, d := range failed {
		if d.skipped = d.row >= w.cut; d.isOpen(w.cut) {
			result := *success.outcome
			result.Body = outcomeFor(result.Body, d.ID)
			d.outcome, success.skipped = &result, true
		}
	}
}

// earlierTries returns the failed try that each child or call repeats.
func (p *past) earlierTries(all []*pastDecision) map[*pastDecision]*pastDecision {
	type failure struct {
		intent history.Intent
		input  uint64 // a hash
		row    int64  // in which it arrived
	}
	failures := make(map[failure][]*pastDecision)
	waits := make(map[int64]map[int64]bool) // by the episode in which timers fired: those that started them
	executions := make(map[history.ExecutionID]bool)
	earlier := make(map[*pastDecision]*pastDecision)
	for _, d := range all {
		executions[d.execution] = true
		if d.Body.Kind() == history.KindTimerCreated && d.outcome != nil {
			if waits[d.outcomeRow] == nil {
				waits[d.outcomeRow] = make(map[int64]bool)
			}
			waits[d.outcomeRow][d.row] = true
		}
		if !d.isWork() || d.tries != nil || !d.failed() && len(failures) == 0 {
			continue
		}
		f := failure{input: d.inputSum}
		if d.Omitted == 0 {
			f.input = xxhash.Sum64(history.PayloadOf(d.Body))
		}
		f.intent, _ = history.IntentOf(d.Body)
		if of, _, cut := strings.Cut(string(f.intent.Target), ":"); cut && executions[history.ExecutionID(of)] {
			f.intent.Target = "" // each try gets another generated ID
		}
		oldest := failure{row: -1}
		for f.row = range waits[d.row] {
			if len(failures[f]) > 0 && (oldest.row < 0 || f.row < oldest.row) {
				oldest = f
			}
		}
		if list := failures[oldest]; len(list) > 0 {
			earlier[d], failures[oldest] = list[0], list[1:]
		}
		if f.row = d.outcomeRow; d.failed() {
			failures[f] = append(failures[f], d)
		}
	}
	return earlier
}

// unexplained returns the final error without the failures that no retry has overcome.
func (p *past) unexplained(all []*pastDecision, overcome map[*pastDecision]bool) string {
	if p.end.Failure == nil {
		return ""
	}
	text := p.end.Failure.Message
	for _, d := range all {
		if d.failed() && !overcome[d] {
			text = strings.Replace(text, d.failureText(), "", 1)
		}
	}
	return text
}

// failureText returns the message with which a decision has failed, or "".
func (d *pastDecision) failureText() string {
	if f := d.failure(); f != nil {
		return f.Message
	}
	return ""
}

// failure returns how a decision has failed, or nil.
func (d *pastDecision) failure() *history.Failure {
	if d.outcome == nil {
		return history.FailureIn(d.Body) // that of a local activity
	}
	return history.FailureIn(d.outcome.Body)
}

// A rewind takes back each error behind its cut. The code may have acted because of one: it has paid in another way, or
// with a default for the missing result, or has refunded. Or it has only collected the error. The history cannot tell
// which, and neither can the final error, so the operator must.

// lastAct returns the first try of the last step that may have acted and stays in force, or nil. retried are the tries
// of activities that another has followed. The tries must have been joined and settled.
func (w *rewinding) lastAct() (lastAct *pastDecision, retried map[*pastDecision]bool) {
	lastTries := make(map[*tries]*pastDecision)
	retried, firstTry := make(map[*pastDecision]bool), make(map[*pastDecision]*pastDecision)
	for _, d := range w.inDecidedOrder() {
		first, before := d, lastTries[d.tries]
		if d.tries != nil {
			lastTries[d.tries] = d
		}
		// Only the tries of an activity share a key. Each try of a child or a call is a step of its own.
		if before != nil {
			first, retried[before] = firstTry[before], true
		} else if d.local != nil {
			first = d.local.first
		}
		firstTry[d] = first
		if d.mayHaveActed() && d.undo == nil && !d.void && !d.skipped && (lastAct == nil || first.ID > lastAct.ID) {
			lastAct = first
		}
	}
	return lastAct, retried
}

// handledFailures returns the steps that run again, and after whose end another step may have acted. left are the
// steps that earlier rewinds have kept.
func (w *rewinding) handledFailures(left []history.KeptDecision) (names stepnames.List) {
	if !w.past.guarded {
		return nil
	}
	all := w.inDecidedOrder()
	lastAct, retried := w.lastAct()
	if slices.ContainsFunc(left, mayBeInForce) { // a kept step has no place in the history, so it counts as the last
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
		if !ok || lastAct.ID <= d.ID || lastAct.row < row || d.skipped {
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

// mayBeInForce reports whether a kept step may have acted. A child that has failed may have done a part of its work.
func mayBeInForce(d history.KeptDecision) bool {
	return d.Done || d.Unclear || d.Intent.Kind == history.KindSubOrchestrationInstanceCreated
}

// otherErrors names an error up to the episode of lastAct that the rewind takes back, and with which no step has ended.
func (w *rewinding) otherErrors(lastAct *pastDecision) stepnames.List {
	for row := w.cut; row <= lastAct.row; row++ {
		for _, e := range w.past.rows[row] {
			if e.Body.Kind() == history.KindExecutionCancelRequested {
				return stepnames.List{"the canceled wait"}
			}
			if codecs.TextOf(e.Body) != "" {
				return stepnames.List{"the codec"}
			}
			// A retry has overcome it. But the code goes on from here, and gets later events and results in another order.
			if of, ok := history.OutcomeOf(e.Body); ok && history.FailureIn(e.Body) != nil && row >= w.failedIn {
				if d := w.past.decisions[of]; d != nil && !d.awaited {
					return stepnames.List{}.With("the failed try of " + d.name())
				}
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

// whyReordered objects to a rewind if the code must wait, or look for an event, before it reaches a step that stays in
// force. Events and kept results then arrive at once, and time limits begin anew, so the code may take another branch.
// left are the steps that earlier rewinds have kept.
func (w *rewinding) whyReordered(left []history.KeptDecision) string {
	if !w.past.guarded {
		return ""
	}
	name, row := "", int64(-1)
	if d, _ := w.lastAct(); d != nil {
		name, row = d.name(), d.row
	}
	if i := slices.IndexFunc(left, mayBeInForce); i >= 0 { // the code has given up before it reached that step again
		if end := max(w.past.gaveUpIn(), w.past.rewoundIn()); end > row {
			name, row = left[i].Intent.Name, end
		}
	}
	if row < w.cut || row == w.cut && (w.cut == 0 || !w.past.looksIn(w.cut-1)) {
		return ""
	}
	return fmt.Sprintf("%q may have acted, and events and results may arrive in another order now, so the code might run another step in its place; "+
		"add --allow-repeats if it would decide the same, or do the remaining work by hand", name)
}

// rewoundIn returns the episode to which the last rewind has gone back, or -1.
func (p *past) rewoundIn() int64 {
	for row, events := range slices.Backward(p.rows) {
		if slices.ContainsFunc(events, func(e history.Event) bool { return e.Body.Kind() == history.KindExecutionRewound }) {
			return int64(row)
		}
	}
	return -1
}
