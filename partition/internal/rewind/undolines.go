package rewind

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// withUndoLines adds a line for each forgotten undo that the line of its step does not show, because an operator restores
// only what the plan marks. lines must be sorted.
func (p *Past) withUndoLines(lines []history.PlannedStep, forgotten []*Undo, choice history.Undone) []history.PlannedStep {
	if len(forgotten) == 0 {
		return lines
	}
	plain := history.PlannedStep{Number: history.NoID, Kind: history.StepUndo, Fate: history.FateKeep, Reason: history.ReasonRestored}
	if RefuseUndone(forgotten, choice) != nil {
		plain.Fate, plain.Reason = history.FateDecide, history.ReasonUndone
	}
	// With their old keys, a service or a child takes these steps for done.
	repeated := make(map[int32]history.PlannedStep)
	for _, s := range lines {
		if s.Before != history.WasUndone && s.Fate != history.FateKeep && s.Kind != history.StepCall && choice.Choice() == history.KeepUndone {
			repeated[s.Number] = s
		}
	}
	added := make(map[int32]history.PlannedStep) // by the first decision of the undo
	for _, u := range forgotten {
		line := plain
		if line.Name = u.Step; len(u.Tries) > 0 {
			s, ok := repeated[u.Tries[0]]
			if !ok || p.isAtMostOnce(p.Decisions[s.Number]) { // its service has no keys, so it acts again
				continue
			}
			line.Name, line.Target = s.Name, s.Target
		}
		for _, call := range u.calls() {
			if line.Before = outcomeOfUndo(call); slices.ContainsFunc(call, (*Decision).MayHaveActed) {
				added[call[0].ID] = line
			}
		}
	}
	var all []history.PlannedStep
	for _, id := range slices.Sorted(maps.Keys(added)) {
		for len(lines) > 0 && lines[0].Number < id {
			all, lines = append(all, lines[0]), lines[1:]
		}
		all = append(all, added[id])
	}
	return append(all, lines...)
}

func (p *Past) isAtMostOnce(d *Decision) bool {
	b, ok := d.Body.(*history.TaskScheduled)
	return ok && (b.Options.Promises().AtMostOnce || p.IsBoundOnce != nil && p.IsBoundOnce(b.Name))
}

// calls returns the decisions of each function that has run.
func (u *Undo) calls() (all [][]*Decision) {
	for i, d := range u.By {
		if i == 0 || len(u.Tries) == 0 && d.undoCall != u.By[i-1].undoCall {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], d)
	}
	return all
}

// outcomeOfUndo says whether the last try of each step of an undo has succeeded.
func outcomeOfUndo(by []*Decision) history.StepOutcome {
	open := make(map[request]bool)
	for _, d := range by {
		if d.HasResult() {
			delete(open, d.firstTry().request())
		} else if d.IsStep() {
			open[d.firstTry().request()] = true
		}
	}
	if len(open) > 0 {
		return history.WasMaybeUndone
	}
	return history.WasUndone
}
