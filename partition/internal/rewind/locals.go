package rewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A rewind keeps one row for each call of a local activity that loses an attempt. The executor uses it, because the
// activity runs there. An attempt without a note has no row: nobody knows to which call it belongs.

// LocalCall has the attempts of one call of a local activity.
type LocalCall struct {
	// First is the decision with which it began, and last its last attempt.
	First, Last *Decision
	// Name is the key that follows from first. key is the one that it had.
	Name, Key string
	Input     history.Payload
	Digest    string
	Unclear   bool // an attempt may have acted
}

// addLocal adds an attempt to its call.
func (p *Past) addLocal(d *Decision, note *history.LocalNote) {
	run, ok := d.Body.(*history.LocalTaskRun)
	first := p.Decisions[d.ID-note.SinceFirst]
	if !ok || first == nil {
		return
	}
	if run.Attempt == 1 {
		first.Local = &LocalCall{First: first, Name: history.TaskKey(first.DecidedBy, first.ID), Input: note.Input, Digest: note.Digest}
		p.locals = append(p.locals, first.Local)
	}
	if c := first.Local; c != nil {
		d.Local, c.Last, c.Key = c, d, cmp.Or(note.Key, c.Name)
		c.Unclear = c.Unclear || d.IsUnclear()
	}
}

// StoppedBehind reports whether the code has not got the new outcome of an attempt: it has paused just behind it, and
// has not gone on.
func (p *Past) StoppedBehind(attempt *Decision) bool {
	pause := p.Rows[attempt.Row][len(p.Rows[attempt.Row])-1]
	if !p.savesLocalIn(attempt.Row) || pause.ID != attempt.ID+1 || slices.ContainsFunc(p.Rows[attempt.Row+1:], runsCode) {
		return false
	}
	note, err := pause.Note()
	return err != nil || !note.Again // if in doubt, readers get an item twice
}

// runsCode reports whether paused code goes on in an episode. It does not in one that only suspends, resumes or terminates it.
func runsCode(episode []history.Event) bool {
	steers := false
	for _, e := range episode {
		switch e.Body.Kind() {
		case history.KindExecutionSuspended, history.KindExecutionResumed, history.KindExecutionTerminated:
			steers = true
		case history.KindOrchestratorStarted, history.KindExecutionCompleted:
		default:
			return true
		}
	}
	return !steers
}

// settleLocals marks the failed calls without which the code went on. Within the episode of the failure, the cut
// cannot tell them from the others; see [Past.wayToFailure].
func (w *Plan) settleLocals() {
	if len(w.Past.locals) == 0 {
		return
	}
	wentOn, last := false, w.failedIn
	for last < int64(len(w.Past.Rows)-1) && w.Past.savesLocalIn(last) {
		last++
	}
	for _, d := range slices.Backward(w.Past.InDecidedOrder()) {
		inFailure := d.Row >= w.failedIn && d.Row <= last
		if c := d.Local; c != nil && c.Last == d && !d.HasResult() && !w.losesRetry(d) && !d.undoesRerun() {
			before := wentOn && !w.wrapped[d]
			if w.point == history.PointChosen && w.from != nil {
				before = d.ID < w.from.ID
			}
			d.Settled = !w.followsPoint(d) && !d.backOff.atCut || inFailure && before
		}
		wentOn = wentOn || inFailure && d.Undo == nil && d.HasResult()
	}
}

// losesRetry reports whether the history loses an attempt after which retries may have been due. Such a call has not
// failed, but was ended from outside. If its retries have no end, it would get a kept failure for ever.
func (w *Plan) losesRetry(d *Decision) bool { return d.Row >= w.Cut && d.backOff.retryDue }
