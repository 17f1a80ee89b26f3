package rewind

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// A redo relies on the new idempotency key. A service that never gets Reprise's key may go by the order number, answer
// "paid already" for a charge that was refunded, and so let the run ship an unpaid order.

// mayIgnoreRedo reports whether it is not known that the last try of a step has read its key. The steps of a child do not
// tell their parent. An entity needs no key, because it carries out each call once.
func (d *Decision) mayIgnoreRedo() bool {
	switch KindOf(d.Body) {
	case history.StepLocal:
		return !d.KeyWasRead()
	case history.StepActivity:
		return d.Outcome == nil || !d.Outcome.KeyWasRead()
	case history.StepChild:
		return true
	}
	return false
}

// refuseUnreadKeys objects to the redo of undone steps that need [history.Redo], and lack it. It sets [Decision].keyUnread.
func (p *Past) refuseUnreadKeys(undone []*Undo, o Options) (err error) {
	if o.Choice.Choice() != history.RedoUndone || o.FailuresOnly { // below that level, no history tells, and no node knows the choice
		return nil
	}
	for _, u := range undone { // none is without tries; see [RefuseUndone]
		last := p.Decisions[u.Tries[len(u.Tries)-1]]
		if last == nil || !last.mayIgnoreRedo() {
			continue
		}
		if o.Guard.Chooses(history.Redo, p.numberOf(last, u), last.Name()) {
			continue
		}
		why := "its function has not read its idempotency key, as far as the history tells"
		if last.firstTry().keyUnread = true; childOf(last) != "" {
			why = "its steps may not use their idempotency keys"
		}
		err = cmp.Or(err, Refuse(history.ObjectionDecision, "a saga has undone %q, and %s; a service that goes by the order number would take the redo for a duplicate, and do nothing; "+
			"check that it acts again, and add --redo %s; otherwise restore the effect by hand and use --undone keep", last.Name(), why, shell.Join([]string{last.Name()})))
	}
	return err
}
