package rewind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
)

// A step that has succeeded is redone if it is the point, or comes after it and has the choice [history.Redo]. Nothing is
// kept of it, so it gets a new key. It waits for no later step, because those depend on its result.
//
// Redone steps, undone steps that run again, and children that go back are renewed: they get a new result. The messages,
// waits and children that came after one may be answers to its old result; see messages.go, waits.go and laterchildren.go.

// renewal is a step that is renewed.
type renewal struct {
	step
	redone bool
}

// findRenewed returns these steps, the oldest first. It objects if the operator has given the number of a step that
// would keep its result. Below [history.RerunLevel] it leaves out undone steps, because no node knows the choices for
// what has followed them.
func (w *Way) findRenewed(p *Past, o Options) (renewed []renewal, refusal error) {
	steps, undos, undone := p.steps(), p.undosByStep(), make(map[string]bool)
	for _, s := range steps {
		undone[s.name()] = undone[s.name()] || undos[s.last().ID] != nil
	}
	w.firstUndone = nil
	forgotten := make(map[*Undo]bool)
	for _, u := range w.Undone {
		forgotten[u] = true
	}
	for _, s := range steps {
		if s[0] != s.whole()[0] {
			continue
		}
		s = s.whole()
		u := undos[s.last().ID]
		again := forgotten[u] && o.Choice.Choice() == history.RedoUndone
		// For a step that a saga has undone, the choice only confirms the redo. Its name must not reach others then.
		byNumber := o.Guard.Has(history.Redo, strconv.Itoa(int(s.number())))
		chosen := byNumber || o.Guard.Has(history.Redo, s.name()) && !undone[s.name()]
		chosen = chosen && w.mayRedo(s.first()) && !forgotten[s[0].Undo] && u == nil
		succeeded := s.completed() && (s[0].keyed == nil || s.last().HasResult())
		anew := succeeded && (chosen || w.anew && s[0] == w.from && !s[0].Reopened)
		if again && !o.FailuresOnly && w.firstUndone == nil {
			w.firstUndone = s[0]
		}
		if anew || s[0].Reopened || again && !o.FailuresOnly {
			renewed = append(renewed, renewal{s, anew})
		} else if byNumber && succeeded && !again && !forgotten[s[0].Undo] && refusal == nil {
			refusal = Refuse(history.ObjectionFrom, "step %d would keep its result despite --redo, because it began before the point or was undone; "+
				"go back to it with --from %[1]d", s.number())
		}
	}
	return renewed, refusal
}

// MarkRedone marks the redone steps, and the waits that start from zero. It objects if one of those needs a decision.
// The decisions must have their late outcomes.
func (w *Plan) MarkRedone() (refusal error) {
	if w.point == history.PointChosen && w.from != nil && w.from.hasExpired() {
		w.from.BeginsAgain = true
	}
	w.renewed, refusal = w.findRenewed(w.Past, w.Options)
	for _, s := range w.renewed {
		for _, d := range s.step {
			if d.Void = d.Void || s.redone; s.redone && d.keyed != nil && d != s.step[0] { // nothing is kept of the attempts, so they can be one step
				d.retries, s.step[0].retriedBy = s.step[0], d
			}
		}
	}
	if w.Redoes() {
		w.steps = w.Past.steps()
		w.markWaits()
	}
	return cmp.Or(NotRewindable(refusal), w.refuseWaits())
}

// Redoes reports whether a step is renewed.
func (w *Plan) Redoes() bool { return len(w.renewed) > 0 }

// mayRedo reports whether [history.Redo] reaches a decision.
func (w *Way) mayRedo(d *Decision) bool {
	return w.followsPoint(d) || w.firstUndone != nil && d.ID > w.firstUndone.ID
}

// followsPoint reports whether the code has made a decision after the point.
func (w *Way) followsPoint(d *Decision) bool {
	return d.Row >= w.failedIn || w.anew && d.ID > w.from.ID
}

// IsRedone reports whether the step has succeeded, and runs again from its beginning although nothing has undone it.
// m may be nil.
func (m *Mark) IsRedone() bool {
	return m != nil && m.Again && m.Step.Before == history.WasCompleted && m.Step.Reason != history.ReasonRewound
}

// openLocal returns the pause before an attempt of a local activity, if the history ends without that attempt.
func (p *Past) openLocal() (pause *Decision, name string) {
	for _, d := range slices.Backward(p.InDecidedOrder()) {
		if name, _ := history.BeginsLocal(d.Body); name != "" {
			return d, name
		}
		if k := d.Body.Kind(); k != history.KindPatchApplied && k != history.KindExecutionCompleted {
			break
		}
	}
	return nil, ""
}
