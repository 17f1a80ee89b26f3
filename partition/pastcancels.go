package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
)

// From edition 2 on, the code waits for the outcome of a step that it cancels. A success is kept like any other. A
// failure follows from the request: it stays if the request does, and otherwise the step runs again.

// askedInVain reports whether the rewind takes back the request after which a step has failed.
func (w *rewinding) askedInVain(d *pastDecision) bool {
	return d.awaited && d.askedRow >= w.cut && !d.hasResult()
}

// staysCanceled reports whether an activity was asked to end before the cut, and has got no outcome. It must not begin
// again, so it gets [pastDecision.unknownOutcome].
func (w *rewinding) staysCanceled(d *pastDecision) bool {
	return d.isCanceledActivity() && d.askedRow < w.cut && d.isOpen(w.cut) && d.outcome == nil
}

func (d *pastDecision) isCanceledActivity() bool {
	return d.awaited && d.Body.Kind() == history.KindTaskScheduled
}

func (d *pastDecision) unknownOutcome(now time.Time) *InboxMessage {
	return &InboxMessage{Event: arrivedEvent(now, &history.TaskFailed{TaskID: d.ID, Failure: &history.Failure{
		Type: history.FailureOutcomeUnknown, NonRetriable: true, MayHaveActed: true,
		Message: fmt.Sprintf("activity %q was canceled, and had no outcome before the rewind or the fork", d.name()),
	}})}
}

// windsDownFrom returns the episode of [history.Note].GaveUp, or else the last one.
func (p *past) windsDownFrom() int64 {
	events := int64(0)
	for row := range p.rows {
		if events += int64(len(p.rows[row])); p.gaveUp > 0 && p.gaveUp <= events {
			return int64(row)
		}
	}
	return int64(len(p.rows) - 1)
}

// whyCleanedUp objects to a rewind if a step has run while the failed code ended its work. The code would forget that,
// and go on without its lease, for example.
func (w *rewinding) whyCleanedUp() string {
	if w.past.gaveUp == 0 {
		return ""
	}
	from := w.past.windsDownFrom()
	for _, d := range w.inDecidedOrder() {
		beforeFailure := d.row < from || d.awaited && d.askedRow == from
		if !beforeFailure && d.mayHaveActed() && d.undo == nil && !d.void && !d.skipped {
			return fmt.Sprintf("%q has run in or after the turn of the failure, perhaps to clean up; restore what it has undone, and add --allow-repeats", d.name())
		}
	}
	return ""
}
