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

// checkOpenChildren takes the choice to keep a failure from the children that still run. Their parent would undo or
// replace a step that goes on acting. It returns the refusal if the operator has made that choice.
func checkOpenChildren(ctx context.Context, root api.InstanceRef, p *history.Plan, g *history.Guard, from Source) (refusal string, err error) {
	for i := range p.Steps {
		s := &p.Steps[i]
		chosen := g.Has(history.KeepFailure, s.Name)
		if s.Instance == root.ID {
			chosen = g.Chooses(history.KeepFailure, s.Number, s.Name)
		}
		if s.Kind != history.StepChild || s.Target == "" || s.Before == history.WasCompleted || s.Before == history.WasNotAsked ||
			!chosen && !slices.Contains(s.Choices, history.KeepFailure) {
			continue
		}
		child, err := from.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: root.Hub, ID: s.Target}})
		if errors.Is(err, api.ErrNotFound) || err == nil && child.Status.Ended() {
			continue
		} else if err != nil {
			return "", fmt.Errorf("read its sub-orchestration %q: %w", s.Target, err)
		}
		if s.Choices = []history.Choice{history.RunAgain}; chosen {
			s.Fate, s.Reason = history.FateDecide, history.ReasonOvertaken
			refusal = fmt.Sprintf("its sub-orchestration %q still runs, so it has no failure to keep; end it first; to wait for it, use --run-again %s",
				s.Target, shell.Join([]string{s.Name}))
		}
	}
	return refusal, nil
}
