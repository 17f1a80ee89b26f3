package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// If a saga began to undo its steps behind the cut of a rewind, the code forgets that, and takes their old results for
// effects that are in force. So the operator must choose; see [history.Undone]. With either choice nothing is kept of
// the undo, which must run again if the code fails again.

// Undo is what a saga has decided to undo one step.
type Undo struct {
	history.UndoNote
	By []*Decision
	// stepRunsAgain is set if the step may act anew. The old undo cannot stand for the undo of that.
	stepRunsAgain bool
}

// AddUndo adds a decision to the undo that its note names.
func (p *Past) AddUndo(d *Decision, note *history.UndoNote) {
	u := p.undoing[note.Since] // a saga undoes one step after the other
	if u == nil || u.Step != note.Step || !slices.Equal(u.Tries, note.Tries) {
		if p.undoing == nil {
			p.undoing = make(map[int32]*Undo)
		}
		u = &Undo{UndoNote: *note}
		p.Undos, p.undoing[note.Since] = append(p.Undos, u), u
	}
	u.By, d.Undo, d.undoCall = append(u.By, d), u, note.DatedFrom
}

// isDone reports whether the undo has certainly had an effect.
func (u *Undo) isDone() bool {
	return slices.ContainsFunc(u.By, func(d *Decision) bool { return d.HasResult() || !d.IsStep() })
}

// MayHaveActed is false if each decision has clearly failed.
func (u *Undo) MayHaveActed() bool { return slices.ContainsFunc(u.By, (*Decision).MayHaveActed) }

// numberOf returns the number that a try of an undone step has in the plan. Only the tries of an activity share theirs.
func (p *Past) numberOf(try *Decision, u *Undo) int32 {
	shares := func(id int32) bool { return p.Decisions[id] != nil && p.Decisions[id].firstTry() == try.firstTry() }
	return u.Tries[slices.IndexFunc(u.Tries, shares)]
}

// undoesRerun reports whether a decision belongs to the undo of a step that runs again.
func (d *Decision) undoesRerun() bool { return d.Undo != nil && d.Undo.stepRunsAgain }

// rememberedUndos returns the IDs of the tries whose undo the code does not forget, even if that has failed.
func (w *Plan) rememberedUndos() map[int32]bool {
	tries := make(map[int32]bool)
	for _, u := range w.Past.Undos {
		for _, id := range u.Tries {
			tries[id] = !w.forgets(w.Past, u)
		}
	}
	return tries
}

// gaveUpIn returns the episode in which the code failed. That is the last one, unless it has only ended its work
// or undone steps since.
func (p *Past) gaveUpIn() int64 { return min(p.windsDownFrom(), p.undoesFrom()) }

// undoesFrom returns the episode since which the code has only undone steps, or else the last one.
func (p *Past) undoesFrom() int64 {
	last := int64(len(p.Rows) - 1)
	for _, d := range slices.Backward(p.InDecidedOrder()) {
		if d.Undo != nil && d.Undo.isDone() && d.EndedIn() >= last {
			last = min(last, p.RowOf(d.Undo.Since))
		} else if d.IsStep() {
			break
		}
	}
	return last
}

const keepOrRestart = "restart the orchestration, or restore the effects by hand and use --undone keep"

// RefuseUndone says why a choice is not enough for undone steps.
func RefuseUndone(all []*Undo, choice history.Undone) error {
	if len(all) == 0 || choice.Choice() == history.KeepUndone {
		return nil
	}
	for _, u := range all {
		switch {
		case len(u.Tries) == 0:
			return Refuse(history.ObjectionUndone, "a saga has undone %q with a function that does not say what must run again; %s", u.Step, keepOrRestart)
		case u.OwnKeys:
			return Refuse(history.ObjectionUndone, "a saga with OwnKeys has undone %s, and the service would ignore a redo as a duplicate; "+
				"start an orchestration with a new key, or restore the effects by hand and use --undone keep", u.Step)
		case !u.isDone():
			return Refuse(history.ObjectionUndone, "a saga may have undone %s, but the outcome is unknown; check that, and then %s", u.Step, keepOrRestart)
		}
	}
	if choice.Choice() == history.RedoUndone {
		return nil
	}
	return Refuse(history.ObjectionUndone, "a saga has undone %s; use --undone redo to run undone steps again under new keys, or --undone keep if you have restored their effects by hand",
		history.UndoneText(UndoneSteps("", all)))
}

// mayRedoUndone reports whether all undone steps can run again.
func (w *Plan) mayRedoUndone() bool {
	isBeforeFork := func(u *Undo) bool { return w.Action == "" && w.Past.RowOf(u.Tries[0]) < w.Past.forkedIn }
	return RefuseUndone(w.Undone, history.RedoUndone) == nil && !slices.ContainsFunc(w.Undone, isBeforeFork)
}

// UndoneSteps returns the first [history.MaxReruns] steps.
func UndoneSteps(of history.InstanceID, all []*Undo) (steps []history.UndoneStep) {
	for _, u := range all[:min(len(all), history.MaxReruns)] {
		steps = append(steps, history.UndoneStep{Instance: of, Step: u.Step})
	}
	return steps
}

// voidUndone marks the decisions of which nothing is kept.
func (w *Plan) voidUndone() {
	for _, u := range w.Undone {
		for _, d := range u.By {
			d.Void = true
		}
		for _, id := range u.Tries {
			if d := w.Past.Decisions[id]; d != nil {
				d.forgotten, d.Void = true, d.Void || w.Choice.Choice() == history.RedoUndone
			}
		}
	}
}

// keepSettled marks the failures that the history loses only because earlier steps are redone. The code went on
// without these steps, for example with a second card, so it must get the same failures again. So it does
// where a later try has succeeded, and where the operator has said so. A step whose retry was due has not failed yet.
func (w *Plan) keepSettled() {
	later, overcome := make(map[*Tries]bool), w.Past.overcomeTries(w.wrapped)
	for _, d := range slices.Backward(w.Past.InDecidedOrder()) {
		wentOn := d.OutcomeRow < w.failedIn && !d.backOff.retryDue && !d.undoesRerun()
		d.Settled = d.Failed() && d.OutcomeRow >= w.Cut && (wentOn || !d.Void && (overcome[d] != nil || w.keepsFailure(d)))
		if t := d.Tries; t != nil { // its last try decides
			if !later[t] && d.Settled {
				t.Failure = new(*d.Outcome)
				t.Failure.Body = &history.TaskFailed{TaskID: d.ID, Failure: d.keptFailure()}
			}
			later[t], d.Settled = true, t.Failure != nil
		} else if d.Settled && d.backOff.retryDue && overcome[d] == nil {
			d.Outcome = new(*d.Outcome)
			d.Outcome.Body = FailureOf(KindOf(d.Body), d.ID, d.keptFailure())
		}
	}
}

func (w *Plan) keepsFailure(d *Decision) bool {
	return w.Guard.Chooses(history.KeepFailure, d.firstTry().ID, d.Name())
}
