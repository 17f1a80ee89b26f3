package partition

import (
	"cmp"
	"errors"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// A run that has not ended is stopped by the entry that rewinds it. It never has an end, so nobody hears of one. Its
// steps without an outcome count as unknown, and its children run on until the code asks for them again. A suspension stays.

// readInbox adds the messages that wait for such a run to the untaken ones, and returns the outcomes that the code gets again.
// It refuses the rewind if the run cannot be stopped now.
func (w *rewinding) readInbox(s Reader) (outcomes []history.Event, refusal error) {
	r := w.r
	if r.Status.Ended() {
		return nil, nil
	}
	inbox, err := ReadInbox(s, w.a)
	if err != nil {
		return nil, err
	}
	for _, m := range inbox {
		switch e := m.Event; {
		case e.Body.Kind() == history.KindExecutionRewound:
			refusal = rewind.Refuse(history.ObjectionFrom, "its code has not run since its last rewind; try again when it has")
		case rewind.IsSent(e.Body), rewind.IsWantedCancellation(e):
			w.untaken, w.Past.HasUntaken = append(w.untaken, e), true
		case rewind.Succeeded(e.Body), e.Body.Kind() == history.KindEntityOperationFailed:
			outcomes = append(outcomes, e)
		}
	}
	if r.Children > 0 && r.PassedDown(w.a.ID).By != "" { // no resumption would reach those for which the code has not asked again
		refusal = rewind.Refuse(history.ObjectionFrom, "it is suspended together with its sub-orchestrations; resume it, or suspend it without them")
	}
	return outcomes, rewind.NotRewindable(refusal)
}

// stopTime sets what an end would have set for the timers.
func (w *rewinding) stopTime() {
	stopped := w.now
	if w.r.guard != nil {
		stopped = cmp.Or(w.r.guard.stopped, stopped)
	}
	w.r.Completed, w.Past.Stopped = w.now, stopped
	w.pause = max(w.now.Sub(stopped), time.Millisecond) // the leader may still have the old keys
}

// stop deletes all that the run has pending, like [endExecution].
func (w *rewinding) stop(fx *Effects) error {
	r := w.r
	if state, _ := placeAtCut(w.Plan); state != PlaceHeld || !r.HasPlace() {
		if err := releasePlace(w, w.a, r, Turn{Ended: w.now}, &history.ExecutionCompleted{Status: history.Failed}, fx); err != nil {
			return err
		}
	}
	unpark(w, w.a, r)
	r.Awaits, r.Updates, r.Retries, r.bases, r.Overrun, r.LetFail, r.UntriedIn = nil, nil, nil, nil, nil, false, 0
	if r.checks != nil { // these need no check while the code runs, and its next turn names them again
		r.checks = new(*r.checks)
		r.checks.inForce = nil
	}
	return errors.Join(forgetFormerChildren(w, w.a, r), abandonChildren(w, w.a, r, nil, fx), releaseEntities(w, w.a, r, fx), deletePending(w, w.a, r))
}
