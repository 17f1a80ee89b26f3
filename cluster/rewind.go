package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/preview"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Rewind lets an instance that has failed run on from before its failure. It returns when that is
// committed. Errors: [ErrNeedsUpgrade], and those of [leader.Leader.Rewind].
func (n *Node) Rewind(ctx context.Context, req leader.RewindRequest) error {
	if err := n.checkChoice(ctx, req.Undone); err != nil {
		return err
	}
	if !n.layouts.AtLevel(layout.EffectsLevel) {
		req.Undone = ""
	} else if plan, err := n.planRewind(ctx, req.Instance, req.Undone); err == nil {
		req.Found = plan.Found // only the leader may refuse: it may have done an earlier copy of the request
	} else if !errors.Is(err, leader.ErrNotFound) {
		return err
	}
	_, err := route.Rewind.Invoke(ctx, n.router, req)
	return err
}

// checkChoice refuses a choice for undone steps that the cluster does not know.
func (n *Node) checkChoice(ctx context.Context, choice history.Undone) error {
	if err := choice.Validate(); err != nil {
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	if err := n.router.AwaitLayout(ctx); err != nil || choice != history.RedoUndone {
		return err
	}
	return n.layouts.NeedsLevel(layout.EffectsLevel, "redoing undone steps")
}

func (n *Node) planRewind(ctx context.Context, ref leader.InstanceRef, choice history.Undone) (preview.RewindPlan, error) {
	root, err := n.forecast(ctx, leader.ForecastRequest{Instance: ref, Action: history.Rewind, Undone: choice})
	if err != nil {
		return preview.RewindPlan{}, err
	}
	return preview.Rewind(ctx, root, choice, preview.Source{Forecast: n.forecast, Notes: n.missingNotes})
}

// missingNotes lets the code replay a history of an earlier release. known is false if no code can do that.
func (n *Node) missingNotes(ctx context.Context, ref leader.InstanceRef) (notes history.Notes, known bool, err error) {
	if !n.layouts.AtLevel(layout.EffectsLevel) {
		return nil, false, nil
	}
	answer, err := n.Query(ctx, leader.QueryRequest{Instance: ref, Name: history.NotesQuery})
	if errors.Is(err, leader.ErrUnbound) || errors.Is(err, leader.ErrNoHandler) || answer.Failure != nil {
		return nil, false, nil
	}
	if err == nil {
		err = json.Unmarshal(answer.Result, &notes)
	}
	if err != nil {
		return nil, false, fmt.Errorf("replay %q to find undone steps: %w", ref.ID, err)
	}
	return notes, true, nil
}

// undoneSteps returns the steps for which a rewind needs a choice. If that cannot be found out soon, there are none:
// the rewind checks for itself.
func (n *Node) undoneSteps(ctx context.Context, ref leader.InstanceRef) []history.UndoneStep {
	if !n.layouts.AtLevel(layout.EffectsLevel) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, failoverPatience)
	defer cancel()
	plan, err := n.planRewind(ctx, ref, history.KeepUndone)
	if err != nil {
		return nil
	}
	return plan.Undone
}
