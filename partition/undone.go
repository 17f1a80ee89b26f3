package partition

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// If a saga began to undo its steps behind the cut of a rewind, the code forgets that, and takes their old results for
// effects that are in force. So the operator must choose; see [history.Undone]. With either choice nothing is kept of
// the undo, which must run again if the code fails again.

// undo is what a saga has decided to undo one step.
type undo struct {
	history.UndoNote
	by []*pastDecision
}

// addUndo adds a decision to the undo that its note names.
func (p *past) addUndo(d *pastDecision, note *history.UndoNote) {
	u := p.undoing[note.Since] // a saga undoes one step after the other
	if u == nil || u.Step != note.Step || !slices.Equal(u.Tries, note.Tries) {
		if p.undoing == nil {
			p.undoing = make(map[int32]*undo)
		}
		u = &undo{UndoNote: *note}
		p.undos, p.undoing[note.Since] = append(p.undos, u), u
	}
	u.by, d.undo = append(u.by, d), u
}

// isDone reports whether the undo has certainly had an effect.
func (u *undo) isDone() bool {
	return slices.ContainsFunc(u.by, func(d *pastDecision) bool { return d.hasResult() || !d.isStep() })
}

// mayHaveActed is false if each decision has clearly failed.
func (u *undo) mayHaveActed() bool { return slices.ContainsFunc(u.by, (*pastDecision).mayHaveActed) }

// mayHaveActed reports whether a decision may have had an effect. A child that fails may have done a part of its work.
func (d *pastDecision) mayHaveActed() bool {
	_, sends := history.IntentOf(d.Body)
	return (sends || d.isStep()) && d.isUnclear() || d.Body.Kind() == history.KindSubOrchestrationInstanceCreated
}

// actedSince reports whether a decision of an episode, or of a later one, may have had an effect.
func (p *past) actedSince(row int64) bool {
	for _, d := range p.decisions {
		if d.row >= row && d.mayHaveActed() {
			return true
		}
	}
	return false
}

// isStep reports whether a decision started or did something that may fail.
func (d *pastDecision) isStep() bool { return d.isWork() || d.Body.Kind() == history.KindLocalTaskRun }

// endedIn returns the episode in which the code knew what became of a decision.
func (d *pastDecision) endedIn() int64 {
	switch {
	case !d.isWork():
		return d.row
	case d.outcome != nil:
		return d.outcomeRow
	case d.canceledRow >= 0:
		return d.canceledRow
	}
	return math.MaxInt64
}

// rowOf returns the episode in which a decision, or its local activity, began.
func (p *past) rowOf(id int32) int64 {
	switch d := p.decisions[id]; {
	case d == nil:
		return math.MaxInt64
	case d.local != nil:
		return d.local.first.row
	default:
		return d.row
	}
}

// gaveUpIn returns the episode in which the code failed. That is the last one, unless it has only ended its work
// or undone steps since.
func (p *past) gaveUpIn() int64 { return min(p.windsDownFrom(), p.undoesFrom()) }

// undoesFrom returns the episode since which the code has only undone steps, or else the last one.
func (p *past) undoesFrom() int64 {
	last, atOnce := int64(len(p.rows)-1), p.failedAtOnce()
	if len(p.undos) == 0 {
		return last
	}
	for _, d := range slices.Backward(p.inDecidedOrder()) {
		switch {
		case d.undo != nil && (atOnce || d.undo.isDone() && d.endedIn() >= last):
			last = min(last, p.rowOf(d.undo.Since))
		case d.isStep() && !atOnce:
			return last
		}
	}
	return last
}

// undidInVain is like [past.failedAtOnce] for a saga, whose steps run in any case: it has undone them again since the
// last rewind, and ended with the same error.
func (p *past) undidInVain() bool {
	if len(p.undos) == 0 {
		return false
	}
	for row, events := range slices.Backward(p.rows) {
		for _, e := range slices.Backward(events) {
			if b, ok := e.Body.(*history.ExecutionRewound); ok {
				return b.Failure != "" && b.Failure == p.failureText() && p.rowOf(p.undos[len(p.undos)-1].Since) >= int64(row)
			}
		}
	}
	return false
}

// way says how far a rewind goes back.
type way struct {
	cut int64 // the first episode that is taken again
	// failedIn is the cut that the failure needs. Steps that are redone may need an earlier one.
	failedIn int64
	undone   []*undo // those that the code forgets
}

// wayBack returns the way of a rewind, also if it is refused.
func (p *past) wayBack(choice history.Undone) (way, error) {
	w := way{cut: p.cut()}
	w.failedIn = w.cut
	newest := slices.SortedStableFunc(slices.Values(p.undos), func(x, y *undo) int { return int(y.Since) - int(x.Since) })
	for _, u := range newest {
		if p.rowOf(u.Since) < w.cut || !u.mayHaveActed() {
			continue
		}
		if w.undone = append(w.undone, u); choice.Choice() == history.RedoUndone && len(u.Tries) > 0 {
			w.cut = min(w.cut, p.rowOf(u.Tries[0]))
		}
	}
	err := refuseUndone(w.undone, choice)
	if err == nil && w.cut < p.forkedIn {
		err = errors.New("a saga has undone a step from before the fork, which cannot run again; " + keepOrRestart)
	}
	if err != nil {
		return w, fmt.Errorf("%w: %w", ErrNotRewindable, err)
	}
	return w, nil
}

const keepOrRestart = "restart the orchestration, or restore the effects by hand and use --undone keep"

// refuseUndone says why a choice is not enough for undone steps.
func refuseUndone(all []*undo, choice history.Undone) error {
	if len(all) == 0 || choice.Choice() == history.KeepUndone {
		return nil
	}
	for _, u := range all {
		switch {
		case len(u.Tries) == 0:
			return fmt.Errorf("a saga has undone %q with Saga.Add, which does not say what must run again; %s", u.Step, keepOrRestart)
		case u.OwnKeys:
			return fmt.Errorf("a saga with OwnKeys has undone %s, and the service would ignore a redo as a duplicate; "+
				"start an orchestration with a new key, or restore the effects by hand and use --undone keep", u.Step)
		case !u.isDone():
			return fmt.Errorf("a saga may have undone %s, but the outcome is unknown; check that, and then %s", u.Step, keepOrRestart)
		}
	}
	if choice.Choice() == history.RedoUndone {
		return nil
	}
	return fmt.Errorf("a saga has undone %s; use --undone redo to run undone steps again under new keys, or --undone keep if you have restored their effects by hand",
		history.UndoneText(undoneSteps("", all)))
}

// undoneSteps returns the first [history.MaxReruns] steps.
func undoneSteps(of history.InstanceID, all []*undo) (steps []history.UndoneStep) {
	for _, u := range all[:min(len(all), history.MaxReruns)] {
		steps = append(steps, history.UndoneStep{Instance: of, Step: u.Step})
	}
	return steps
}

// voidUndone marks the decisions of which nothing is kept.
func (w *rewinding) voidUndone(choice history.Undone) {
	for _, u := range w.undone {
		for _, d := range u.by {
			d.void = true
		}
		for _, id := range u.Tries {
			if d := w.past.decisions[id]; d != nil && choice.Choice() == history.RedoUndone {
				d.void = true
			}
		}
	}
}

// whyDated objects to a redo if the code reads the clock again before a step that must not run again. With the time in
// its input, that would be another step. The engine recognizes only a time that is passed on unchanged.
func (w *rewinding) whyDated() string {
	dated := int32(math.MaxInt32)
	for _, u := range w.undone {
		dated = min(dated, u.DatedFrom)
	}
	for _, d := range w.inDecidedOrder() {
		if d.ID >= dated && w.past.rowOf(d.ID) < w.failedIn && w.staysDone(d) {
			return fmt.Sprintf("%q was not undone, and the code has read the clock before it, so a redo might run it twice; %s", d.name(), repeatOrKeep)
		}
	}
	return ""
}

func (d *pastDecision) hasInput() bool {
	if c := d.local; c != nil {
		return len(c.input) > 0 || c.digest != ""
	}
	return d.Omitted > 0 || len(history.PayloadOf(d.Body)) > 0
}

// keepSettled marks the failures that the history loses only because earlier steps are redone. The code went on
// without these steps, for example with a second card, so it must get the same failures again.
func (w *rewinding) keepSettled() {
	if w.cut == w.failedIn {
		return
	}
	later := make(map[*tries]bool)
	for _, d := range slices.Backward(w.inDecidedOrder()) {
		d.settled = d.failed() && d.outcomeRow >= w.cut && d.outcomeRow < w.failedIn
		if t := d.tries; t != nil { // its last try decides
			if !later[t] && d.settled {
				t.failure = d.outcome
			}
			later[t], d.settled = true, t.failure != nil
		}
	}
}
