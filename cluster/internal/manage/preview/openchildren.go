package preview

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
)

// checkOpenChildren keeps a parent from going on without a child that still runs. It would undo or replace a step that goes
// on acting. So such a child has no failure to keep, and cannot be ignored. It returns the refusal of these choices.
func checkOpenChildren(ctx context.Context, root api.InstanceRef, p *history.Plan, g *history.Guard, from Source) (refusal string, err error) {
	for i := range p.Steps {
		s := &p.Steps[i]
		chosen := func(c history.Choice) bool {
			return g.Has(c, s.Name) || s.Instance == root.ID && g.Chooses(c, s.Number, s.Name)
		}
		fails := chosen(history.KeepFailure) || slices.Contains(s.Choices, history.KeepFailure)
		if s.Kind != history.StepChild || s.Target == "" || s.Before == history.WasCompleted || s.Before == history.WasNotAsked ||
			!fails && !chosen(history.Ignore) {
			continue
		}
		child, err := from.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: root.Hub, ID: s.Target}})
		if errors.Is(err, api.ErrNotFound) || err == nil && child.Status.Ended() {
			continue
		} else if err != nil {
			return "", fmt.Errorf("read its sub-orchestration %q: %w", s.Target, err)
		}
		if fails {
			s.Choices = []history.Choice{history.RunAgain}
		}
		if chosen(history.KeepFailure) {
			s.Fate, s.Reason = history.FateDecide, history.ReasonOvertaken
			refusal = fmt.Sprintf("its sub-orchestration %q still runs, so it has no failure to keep; end it first; to wait for it, use --run-again %s",
				s.Target, shell.Join([]string{s.Name}))
		} else if chosen(history.Ignore) {
			refusal = stillRuns(s.Target)
		}
	}
	if refusal != "" || p.MoreSteps == 0 {
		return refusal, nil
	}
	return checkUnlistedChildren(ctx, root, g, from)
}

// checkUnlistedChildren is for the children that a long plan leaves out. A decision reaches them by their name.
func checkUnlistedChildren(ctx context.Context, root api.InstanceRef, g *history.Guard, from Source) (refusal string, _ error) {
	for _, d := range g.With().Decisions {
		if d.HasNumber() || d.Choice != history.KeepFailure && d.Choice != history.Ignore {
			continue
		}
		if child, err := from.OpenChild(ctx, root, d.Step); err != nil {
			return "", fmt.Errorf("list its sub-orchestrations: %w", err)
		} else if child != "" {
			return stillRuns(child), nil
		}
	}
	return "", nil
}

func stillRuns(child history.InstanceID) string {
	return fmt.Sprintf("its sub-orchestration %q still runs, and would act beside the steps that replace it; cancel or terminate that one, and then try again", child)
}
