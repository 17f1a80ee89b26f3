package partition

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
)

// ForkPoint finds out whether a fork would rely on a step that a saga has undone later, or may still undo. Add the
// whole history.
type ForkPoint struct {
	// Notes are those that the history lacks.
	Notes history.Notes

	past         rewind.Past
	rows, copied int64
	noted        bool // the end says that no note is missing
	actsLater    bool // something starts behind the copied episodes
	later        int  // counts these steps
}

// Add takes the next episode. copied says that the fork is to have it.
func (f *ForkPoint) Add(episode []history.Event, copied bool) error {
	if f.rows == 0 {
		f.past = *rewind.NewPast("", f.Notes)
	}
	for _, e := range episode {
		f.past.Add(e.WithoutPayload(), f.rows, "")
		f.noted = e.Body.Kind() == history.KindExecutionCompleted && e.HasNote()
		note, err := f.past.NoteOf(e)
		if err != nil {
			return err
		}
		if d := f.past.Decisions[e.ID]; d != nil {
			if d.Extra = nil; note.Undo != nil {
				f.past.AddUndo(d, note.Undo)
			} else if !copied {
				f.actsLater = f.actsLater || d.MayHaveActed()
				f.keepForPlan(d)
			}
		}
	}
	if f.rows++; copied {
		f.copied = f.rows
	}
	return nil
}

// keepForPlan forgets a decision behind the copied episodes, unless the plan has room for it.
func (f *ForkPoint) keepForPlan(d *rewind.Decision) {
	isStep := rewind.KindOf(d.Body) != ""
	if isStep && !rewind.IsFurtherTry(d.Body) {
		f.later++
	}
	if !isStep || f.later > history.MaxPlannedSteps {
		delete(f.past.Decisions, d.ID)
	}
}

// MayLackNotes reports whether a decision that the fork does not get may be an undo without a note.
func (f *ForkPoint) MayLackNotes() bool { return f.actsLater && !f.noted }

// Episodes returns with how many episodes the fork begins. To redo steps, it begins before their results. The error is
// an [history.ErrNotForkable].
func (f *ForkPoint) Episodes(choice history.Undone) (int, error) {
	cut, _, err := f.way(choice)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", history.ErrNotForkable, err)
	}
	return int(cut), nil
}

// Plan says what the fork does with each step of the original, also if it is refused.
func (f *ForkPoint) Plan(original history.InstanceID, choice history.Undone) *history.Plan {
	cut, undone, err := f.way(choice)
	plan := f.past.ForkTable(original, cut, undone, choice, err)
	plan.MoreSteps += max(f.later-history.MaxPlannedSteps, 0)
	return plan
}

// way returns the first episode that the fork does not get, the undos of which it does not know, and an objection.
func (f *ForkPoint) way(choice history.Undone) (int64, []*rewind.Undo, error) {
	p, cut, firstEnd := &f.past, f.copied, int64(math.MaxInt64)
	for _, d := range p.Decisions {
		if _, acts := history.IntentOf(d.Body); acts || d.IsStep() {
			firstEnd = min(firstEnd, d.EndedIn())
		}
	}
	endOf := func(u *rewind.Undo) int64 { return u.By[len(u.By)-1].EndedIn() }
	var undone []*rewind.Undo
	for _, u := range slices.SortedStableFunc(slices.Values(p.Undos), func(x, y *rewind.Undo) int { return cmp.Compare(endOf(y), endOf(x)) }) {
		if endOf(u) < cut || !u.MayHaveActed() {
			continue
		}
		if len(u.Tries) == 0 { // it may have undone anything
			if firstEnd < cut {
				undone = append(undone, u)
			}
			continue
		}
		step := p.Decisions[u.Tries[len(u.Tries)-1]]
		if step == nil || step.EndedIn() >= f.copied {
			continue // the fork does it itself
		}
		if undone = append(undone, u); choice.Choice() == history.RedoUndone {
			if cut = min(cut, step.EndedIn()); step.Body.Kind() == history.KindEntityOperationCalled {
				cut = min(cut, step.Row) // a fork cannot wait for an entity
			}
		}
	}
	if err := rewind.RefuseUndone(undone, choice); err != nil {
		return cut, undone, err
	}
	if cut == 0 {
		return cut, undone, rewind.Refuse(history.ObjectionUndone, "a saga has undone the very first step; restart the orchestration under a new ID instead")
	}
	// No beginning is known to be safe: an undo can reach the steps of an earlier execution, or find those of the
	// original by a key in the input.
	if !choice.AllowsRepeats() {
		return cut, undone, rewind.Refuse(history.ObjectionRepeats, "any fork of this run would run its later steps a second time, and either run could undo a step that both share; "+
			"if that does no harm, add --allow-repeats")
	}
	return cut, undone, nil
}
