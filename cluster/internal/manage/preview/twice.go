package preview

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// To name a step that has succeeded is the decision to run it again, but only once. Commands get repeated: after a timeout,
// with a further decision, or for the runs that were refused. So a run remembers the words of its points, and the same
// words redo nothing without [history.Redo].

// pointWords returns [history.EarlierExecution].Point. child is set if a request means only that run below the top one.
func pointWords(g *history.Guard, child history.InstanceID) string {
	if g.From == "" {
		return ""
	}
	return fmt.Sprintf("%s %q %s", g.Pick, g.From, child)
}

// rewindsOf returns the executions from which only rewinds have led to the present one.
func rewindsOf(in api.Instance) (all []history.EarlierExecution) {
	next := in.Execution
	for _, e := range slices.Backward(in.Earlier) {
		if e.ReplacedBy == history.Rewind && e.Next == next {
			all, next = append(all, e), e.ID
		}
	}
	return all
}

// wasAtPoint reports whether the run of the request has gone back to this point before, alone or with one above it.
func (s *search) wasAtPoint() bool {
	same := func(e history.EarlierExecution) bool {
		return e.Point == pointWords(s.guard, "") || e.Point == pointWords(s.guard, s.line[0].Ref.ID)
	}
	withParent := func(e history.EarlierExecution) bool { return e.Point == "" || same(e) } // a child gets no words
	return s.guard.From != "" && slices.ContainsFunc(rewindsOf(s.line[0]), withParent) &&
		slices.ContainsFunc(s.line, func(in api.Instance) bool { return slices.ContainsFunc(rewindsOf(in), same) })
}

// isRedone reports whether a step has succeeded, and runs again.
func isRedone(s history.PlannedStep) bool {
	return s.Before == history.WasCompleted && s.Fate == history.FateRun && s.Reason != history.ReasonRewound
}

// refuseSecondRedo objects to the steps that the repetition of a request would redo. A job skips such a run.
func (t *rewoundTree) refuseSecondRedo() {
	if !t.wasAtPoint() {
		return
	}
	first := ""
	for i, s := range t.plan.Steps {
		byNumber := s.Instance == t.line[0].Ref.ID && t.guard.Has(history.Redo, strconv.Itoa(int(s.Number)))
		if !isRedone(s) || byNumber || t.guard.Has(history.Redo, s.Name) {
			continue
		}
		line := &t.plan.Steps[i]
		if line.Fate, line.Reason, line.Choices = history.FateDecide, history.ReasonActed, []history.Choice{history.Redo}; first == "" {
			first = s.Name
		}
	}
	if first == "" {
		return
	}
	t.refuse(fmt.Sprintf("it has gone back to that point before, and %q would act once more; if you want that, add --redo %s; to give only decisions, leave out --from",
		first, shell.Join([]string{first})), history.ObjectionDecision)
	if t.from.Job != nil {
		t.plan.Point = history.PointMissing
	}
}
