package rewind

import (
	"bytes"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// These objections are for rewinds without a guard, which behave as in release 0.5. They guess from the history what
// the code will do. A guarded rewind needs none of them, because it sees what the code does; see [Claims].

// A step that gets another input after a rewind is another step, and acts a second time. So the engine learns which
// times to overlook, and a rewind is refused if it might change the input of a step that is in force.

// staysDone reports whether a decision must not act again under a new key, and has an input that might change.
func (w *Plan) staysDone(d *Decision) bool {
	last := d.lastTry()
	staysFailed := d.failure() != nil && d.EndedIn() < w.failedIn && (last.EndedIn() < w.failedIn || last.MayHaveActed())
	return !d.Void && w.Past.RowOf(d.ID) >= w.Cut && d.hasInput() && (d.MayHaveActed() || staysFailed)
}

// mayChange reports whether a decision must not act again, and has an input or a receiver that might change.
func (w *Plan) mayChange(d *Decision) bool {
	intent, _ := history.IntentOf(d.Body)
	return w.staysDone(d) || intent.Target != "" && !d.Void && d.MayHaveActed()
}

func (w *Plan) whyLaterTime() string {
	if len(w.AfterClock) == 0 {
		return ""
	}
	return fmt.Sprintf("the code has read the clock before %s, which may have acted, and might do so again with a later time; "+
		"to repeat nothing, do the remaining work by hand, or deploy code that gives these steps their recorded input before you allow repeats; "+
		"add --allow-repeats if no input there depends on o.Now(), or if repeats do no harm; with --dry-run, that also names such steps of sub-orchestrations",
		w.AfterClock)
}

// stepsAfterClock returns the steps that have acted, and before which the code will read the clock again. Nobody can tell
// what it computes from the time: an input, or the ID of a receiver. left are the steps that earlier rewinds have kept.
func (w *Plan) stepsAfterClock(left []history.KeptDecision) (names stepnames.List) {
	staying, dated := int64(0), int32(math.MaxInt32)
	for _, events := range w.Past.Rows[:w.Cut] {
		staying += int64(len(events))
	}
	for _, d := range w.Past.InDecidedOrder() {
		if d.clockRead > staying {
			dated = min(dated, d.ID)
		}
		firstTry := d.ID
		if task, ok := d.Body.(*history.TaskScheduled); ok {
			firstTry -= task.SinceFirst
		}
		if firstTry >= dated && w.mayChange(d) {
			names = names.With(d.Name())
		}
	}
	for _, d := range left {
		if (d.Done || d.Unclear) && dated < math.MaxInt32 {
			names = names.With(d.Intent.Name)
		}
	}
	return names
}

// whyChained objects to a redo if a step that was not undone has an ID in its input that a redone step has made.
// The search misses short IDs, and whatever the code computes. So in a guarded history, any output counts, also one that
// is still to come.
func (w *Plan) whyChained() string {
	if len(w.Undone) == 0 {
		return ""
	}
	madeBy := make(map[string]*Decision) // nil: an input had it first
	var anyMaker, hiddenMaker *Decision  // redone steps that may have made an ID, and one that no search would find
	for _, d := range w.Past.InDecidedOrder() {
		if w.Past.RowOf(d.ID) < w.Cut || d.Void && d.Undo != nil {
			continue
		}
		input, output := history.PayloadOf(d.Body), history.Payload(nil)
		if d.Local != nil {
			input, output = d.Local.Input, input
		} else if d.HasResult() {
			output = history.PayloadOf(d.Outcome.Body)
		}
		unchecked := hiddenMaker
		if hidesIDs(input) || d.Local != nil && d.Local.Digest != "" {
			unchecked = anyMaker
		}
		if unchecked != nil && w.mayChange(d) {
			return fmt.Sprintf("%q was not undone, and nobody can check whether its input or receiver has an output of %q, so a redo might run it twice; %s",
				d.Name(), unchecked.Name(), repeatOrKeep)
		}
		for _, id := range idsIn(input) {
			if maker := madeBy[id]; maker == nil {
				madeBy[id] = nil
			} else if w.staysDone(d) {
				return fmt.Sprintf("%q was not undone, and its input has an output of %q, so a redo would run it twice; %s",
					d.Name(), maker.Name(), repeatOrKeep)
			}
		}
		if !d.Void {
			continue
		}
		if hidesIDs(output) || w.Past.Guarded && (len(output) > 0 || !d.lastTry().HasResult()) {
			anyMaker, hiddenMaker = d, d
		}
		for _, id := range idsIn(output) {
			if _, known := madeBy[id]; !known {
				madeBy[id], anyMaker = d, d
			}
		}
	}
	return ""
}

const repeatOrKeep = "add --allow-repeats if that does no harm, or " + keepOrRestart

var fieldName = regexp.MustCompile(`"[^"]*":`)

// maxSearchedBytes bounds what idsIn reads of a payload, because the partition waits meanwhile.
const maxSearchedBytes = 4 << 10

func hidesIDs(p history.Payload) bool { return p.Encrypted() || len(p) > maxSearchedBytes }

// idsIn returns the words in the values of a payload that look like an ID: they have three bytes, and a digit.
func idsIn(p history.Payload) (ids []string) {
	if p.Encrypted() {
		return nil
	}
	values := fieldName.ReplaceAll(p[:min(len(p), maxSearchedBytes)], nil)
	for word := range bytes.FieldsFuncSeq(values, func(r rune) bool { return strings.ContainsRune(` {}[],"/=`, r) }) {
		if len(word) >= 3 && bytes.ContainsAny(word, "0123456789") {
			ids = append(ids, string(word))
		}
	}
	return ids
}

// whyDated objects to a redo if the code reads the clock again before a step that must not run again. With the time in
// its input, that would be another step. The engine recognizes only a time that is passed on unchanged.
func (w *Plan) whyDated() string {
	dated := int32(math.MaxInt32)
	for _, u := range w.Undone {
		dated = min(dated, u.DatedFrom)
	}
	for _, d := range w.Past.InDecidedOrder() {
		if d.ID >= dated && w.Past.RowOf(d.ID) < w.failedIn && w.staysDone(d) {
			return fmt.Sprintf("%q was not undone, and the code has read the clock before it, so a redo might run it twice; %s", d.Name(), repeatOrKeep)
		}
	}
	return ""
}

// A rewind takes back each error behind its cut. The code may have acted because of one: it has paid in another way, or
// with a default for the missing result, or has refunded. Or it has only collected the error. The history cannot tell
// which, and neither can the final error, so the operator must.

// lastAct returns the first try of the last step that may have acted and stays in force, or nil. retried are the tries
// of activities that another has followed. The tries must have been joined and settled.
func (w *Plan) lastAct() (lastAct *Decision, retried map[*Decision]bool) {
	lastTries := make(map[*Tries]*Decision)
	retried, firstTry := make(map[*Decision]bool), make(map[*Decision]*Decision)
	for _, d := range w.Past.InDecidedOrder() {
		first, before := d, lastTries[d.Tries]
		if d.Tries != nil {
			lastTries[d.Tries] = d
		}
		// Only the tries of an activity share a key. Each try of a child or a call is a step of its own.
		if before != nil {
			first, retried[before] = firstTry[before], true
		} else if d.Local != nil {
			first = d.Local.First
		}
		firstTry[d] = first
		if d.MayHaveActed() && d.Undo == nil && !d.Void && !d.Skipped && (lastAct == nil || first.ID > lastAct.ID) {
			lastAct = first
		}
	}
	return lastAct, retried
}

// handledFailures returns the steps that run again, and after whose end another step may have acted. left are the
// steps that earlier rewinds have kept.
func (w *Plan) handledFailures(left []history.KeptDecision) (names stepnames.List) {
	if !w.Past.Guarded {
		return nil
	}
	all := w.Past.InDecidedOrder()
	lastAct, retried := w.lastAct()
	if slices.ContainsFunc(left, mayBeInForce) { // a kept step has no place in the history, so it counts as the last
		lastAct = &Decision{Event: history.Event{ID: math.MaxInt32}, Row: int64(len(w.Past.Rows) - 1)}
	}
	if lastAct == nil {
		return nil
	}
	givenUp := w.Past.givenUp(retried)
	// These episodes have a timer that is open at the cut, and that has fired or was given up before lastAct.
	waited, leftWaiting := make(map[int64]bool), make(map[int64]bool)
	inTime := make(map[[2]int64]bool) // a timer that has begun and ended with a successful step was its time limit
	for _, d := range all {
		if d.HasResult() {
			inTime[[2]int64{d.Row, d.EndedIn()}] = true
		}
	}
	for _, d := range all {
		if d.Body.Kind() != history.KindTimerCreated || !d.IsOpen(w.Cut) {
			continue
		}
		if row, ok := givenUp[d]; ok && row <= lastAct.Row && !inTime[[2]int64{d.Row, row}] {
			leftWaiting[d.Row] = true
		} else if d.Outcome != nil && d.OutcomeRow <= lastAct.Row {
			waited[d.Row] = true
		}
	}
	for _, d := range all {
		row, ok := givenUp[d]
		if !ok || lastAct.ID <= d.ID || lastAct.Row < row || d.Skipped {
			continue
		}
		// Another try follows a wait that was canceled, or in which the time of all tries ran out: the rewind resumes it.
		if w.RunsAgain(d) || d.mayRetry() && (leftWaiting[row] || waited[row] && d.scheduleToClose() > 0) {
			names = names.With(d.Name())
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
func (w *Plan) otherErrors(lastAct *Decision) stepnames.List {
	for row := w.Cut; row <= lastAct.Row; row++ {
		for _, e := range w.Past.Rows[row] {
			if e.Body.Kind() == history.KindExecutionCancelRequested {
				return stepnames.List{"the canceled wait"}
			}
			if codecs.TextOf(e.Body) != "" {
				return stepnames.List{"the codec"}
			}
			// A retry has overcome it. But the code goes on from here, and gets later events and results in another order.
			if of, ok := history.OutcomeOf(e.Body); ok && history.FailureIn(e.Body) != nil && row >= w.failedIn {
				if d := w.Past.Decisions[of]; d != nil && !d.awaited {
					return stepnames.List{}.With("the failed try of " + d.Name())
				}
			}
		}
	}
	return nil
}

// givenUp returns the steps and timers that have failed for good or were canceled, each with the episode of its end.
func (p *Past) givenUp(retried map[*Decision]bool) map[*Decision]int64 {
	ends := make(map[*Decision]int64)
	failures, _ := p.failures()
	for _, d := range failures {
		if !retried[d] {
			ends[d] = d.EndedIn()
		}
	}
	for _, d := range p.Decisions {
		open := d.IsWork() && !d.Failed() && !d.HasResult() || d.Body.Kind() == history.KindTimerCreated
		if row := max(d.CanceledRow, d.askedRow); row >= 0 && open && !retried[d] {
			ends[d] = row
		}
	}
	return ends
}

func (w *Plan) whyHandled() string {
	if len(w.Handled) == 0 {
		return ""
	}
	return fmt.Sprintf("%s would run again, although the code has gone on without its result; if a later step has replaced it, "+
		"has undone work, or would get another input now, do the remaining work by hand; otherwise add --allow-repeats", w.Handled)
}

// whyReordered objects to a rewind if the code must wait, or look for an event, before it reaches a step that stays in
// force. Events and kept results then arrive at once, and time limits begin anew, so the code may take another branch.
// left are the steps that earlier rewinds have kept.
func (w *Plan) whyReordered(left []history.KeptDecision) string {
	if !w.Past.Guarded {
		return ""
	}
	name, row := "", int64(-1)
	if d, _ := w.lastAct(); d != nil {
		name, row = d.Name(), d.Row
	}
	if i := slices.IndexFunc(left, mayBeInForce); i >= 0 { // the code has given up before it reached that step again
		if end := max(w.Past.gaveUpIn(), w.Past.rewoundIn()); end > row {
			name, row = left[i].Intent.Name, end
		}
	}
	if row < w.Cut || row == w.Cut && (w.Cut == 0 || !w.Past.looksIn(w.Cut-1)) {
		return ""
	}
	return fmt.Sprintf("%q may have acted, and events and results may arrive in another order now, so the code might run another step in its place; "+
		"add --allow-repeats if it would decide the same, or do the remaining work by hand", name)
}

// unexplained returns the text of the final error without that of the failures outside the chains of tries. An error of
// the code may equal a try's failure, and without a guard nothing would stop that step from acting twice.
func (p *Past) unexplained(chains [][]*Decision) string {
	if p.End.Failure == nil {
		return ""
	}
	text, retried := p.End.Failure.Message, make(map[*Decision]bool)
	for _, d := range slices.Concat(chains...) {
		retried[d] = true
	}
	for _, d := range p.InDecidedOrder() {
		if d.Failed() && !retried[d] {
			text = strings.Replace(text, d.failureText(), "", 1)
		}
	}
	return text
}
