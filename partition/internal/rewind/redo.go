package rewind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
)

// A step that has succeeded is redone if it is the point, or comes after it and has the choice [history.Redo]. Nothing is
// kept of it, so it gets a new key. It waits for no later step, because those depend on its result.

// MarkRedone finds these steps, and the waits that start from zero. It objects if one of those needs a decision, or
// if the operator has given the number of a step that would keep its result. The decisions must have their late outcomes.
func (w *Plan) MarkRedone() (refusal error) {
	if w.point == history.PointChosen && w.from != nil && w.from.hasExpired() {
		w.from.BeginsAgain = true
	}
	undos, undone := w.Past.undosByStep(), make(map[string]bool)
	for _, s := range w.steps {
		undone[s.name()] = undone[s.name()] || undos[s.last().ID] != nil
	}
	for _, s := range w.steps {
		if s[0] != s.whole()[0] {
			continue
		}
		s = s.whole()
		// For a step that a saga has undone, the choice only confirms the redo. Its name must not reach others then.
		byNumber := w.Guard.Has(history.Redo, strconv.Itoa(int(s.number())))
		chosen := byNumber || w.Guard.Has(history.Redo, s.name()) && !undone[s.name()]
		chosen = chosen && w.followsPoint(s.first()) && !s[0].Void && undos[s.last().ID] == nil
		succeeded := s.completed() && (s[0].keyed == nil || s.last().HasResult())
		anew := succeeded && (chosen || w.anew && s[0] == w.from && !s[0].Reopened)
		if anew || s[0].Reopened {
			for _, d := range s {
				if d.Void = d.Void || anew; d.keyed != nil && d != s[0] { // nothing is kept of the attempts, so they can be one step
					d.retries, s[0].retriedBy = s[0], d
				}
			}
			w.redone = append(w.redone, s)
		} else if byNumber && succeeded && !s[0].Void && refusal == nil {
			refusal = Refuse(history.ObjectionFrom, "step %d would keep its result despite --redo, because it began before the point or was undone; "+
				"go back to it with --from %[1]d", s.number())
		}
	}
	if w.Redoes() {
		w.steps = w.Past.steps()
		w.markWaits()
	}
	return cmp.Or(NotRewindable(refusal), w.refuseWaits())
}

// Redoes reports whether a step runs again although it has succeeded, or a child goes back.
func (w *Plan) Redoes() bool { return len(w.redone) > 0 }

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
