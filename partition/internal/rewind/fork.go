package rewind

import "github.com/reprise-run/reprise/history"

// ForkTable returns the plan of a fork that begins before the episode cut. undone are the undos of which it would not know.
func (p *Past) ForkTable(of history.InstanceID, cut int64, undone []*Undo, choice history.Undone, refusal error) *history.Plan {
	t := &history.Plan{Stage: history.PlanProposed, Point: history.PointChosen, Objections: ObjectionsOf(refusal)}
	undos, forgotten, refused := p.undosByStep(), make(map[*Undo]bool), RefuseUndone(undone, choice) != nil
	for _, u := range undone {
		forgotten[u] = true
	}
	for _, s := range p.steps() {
		line, u, copied := s.describe(), undos[s.last().ID], s.last().EndedIn() < cut
		if u != nil {
			line.Before, line.Failure = history.WasUndone, ""
		}
		switch line.Fate = history.FateKeep; {
		case line.Kind == history.StepWait:
			continue
		case forgotten[u] && refused:
			line.Fate, line.Reason = history.FateDecide, history.ReasonUndone
		case forgotten[u] && copied:
			line.Reason = history.ReasonRestored
		case copied:
			line.Reason = whyUnchanged(line.Before)
		case s[0].Undo != nil && p.RowOf(s[0].Undo.Since) >= cut:
			line.Reason = history.ReasonUndoForgotten
		case line.Kind == history.StepCall || line.Kind == history.StepMessage:
			line.Fate, line.Reason = history.FateRun, history.ReasonSentAgain
		default:
			line.Fate, line.Reason = history.FateRun, history.ReasonNewKey
		}
		t.Steps = append(t.Steps, s.withUndo(line, u))
	}
	t.Steps = p.withUndoLines(t.Steps, undone, choice)
	Finish(t, of)
	return t
}
