package rewind

import (
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// A step that has succeeded is redone if it is the point, or comes after it and has the choice [history.Redo]. Nothing is
// kept of it, so it gets a new key. It waits for no later step, because those depend on its result.

// MarkRedone finds these steps. The decisions must have their late outcomes.
func (w *Plan) MarkRedone() {
	undos, undone := w.Past.undosByStep(), make(map[string]bool)
	for _, s := range w.steps {
		undone[s.name()] = undone[s.name()] || undos[s.last().ID] != nil
	}
	until := []int64{0} // for the first so many, the episode in which the last one has ended
	for _, s := range w.steps {
		// For a step that a saga has undone, the choice only confirms the redo. Its name must not reach others then.
		chosen := w.Guard.Has(history.Redo, strconv.Itoa(int(s.number()))) || w.Guard.Has(history.Redo, s.name()) && !undone[s.name()]
		chosen = chosen && w.followsPoint(s.first()) && !s[0].Void && undos[s.last().ID] == nil
		anew := s.completed() && (chosen || w.anew && s[0] == w.from && !s[0].Reopened)
		if anew || s[0].Reopened {
			for _, d := range s {
				d.Void = d.Void || anew
			}
			until = append(until, max(until[len(w.redone)], s.last().EndedIn()))
			w.redone = append(w.redone, s)
		}
	}
	if w.Redoes() {
		w.markWaits(until)
	}
}

// Redoes reports whether a step runs again although it has succeeded, or a child goes back.
func (w *Plan) Redoes() bool { return len(w.redone) > 0 }

// markWaits sets [Decision].BeginsAgain. If a timer fired at once, it would beat a redone step, or leave nobody the time to
// answer the new result. No history tells such a window from a plain sleep, so only the operator can keep a later one
// expired: by its name, or by keeping the failure of a step that it has canceled.
func (w *Plan) markWaits(until []int64) {
	limits := make(map[*Decision]bool)
	for _, d := range w.Past.Decisions {
		if d.IsWork() && !d.HasResult() && w.keepsFailure(d) {
			limits[w.Past.expired[max(d.CanceledRow, d.askedRow)]] = true
		}
	}
	for _, d := range w.Past.Decisions {
		if !d.hasExpired() || d.Row < w.Cut || d.Body.(*history.TimerCreated).FireAt.Equal(w.Past.deadline) {
			continue
		}
		begun := sort.Search(len(w.redone), func(i int) bool { return w.redone[i].first().Row >= d.OutcomeRow })
		stays := limits[d] || w.Guard.Has(history.KeepResult, step{d}.name())
		d.BeginsAgain = d.Row < until[begun] || begun > 0 && !stays
	}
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

// requestKeyOf returns the key that a step has in its input, and the decision that has recorded it; or nil.
func (p *Past) requestKeyOf(s step) (history.StepKey, *Decision) {
	for id := s.first().ID - 1; p.Decisions[id] != nil; id-- {
		b, ok := p.Decisions[id].Body.(*history.PatchApplied)
		if !ok {
			break
		}
		if key, ok := strings.CutPrefix(b.Patch, patches.RequestKey); ok {
			return history.ParseStepKey(key), p.Decisions[id]
		}
	}
	return history.StepKey{}, nil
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
