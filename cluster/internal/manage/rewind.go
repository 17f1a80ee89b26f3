package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// Rewind lets an instance run on from before its failure, or from another step. It returns when that is
// committed. An instance that still claims its steps gets the decisions. Errors: those of
// [leader.Leader.Rewind].
func (rp *Repairs) Rewind(ctx context.Context, req api.RewindRequest) error {
	return rp.rewindFor(ctx, nil, req)
}

// rewindFor is [Repairs.Rewind] for a job, which may be nil.
func (rp *Repairs) rewindFor(ctx context.Context, job *preview.InJob, req api.RewindRequest) error {
	if err := rp.checkRewindOptions(ctx, req.Undone, req.Guard); err != nil {
		return err
	}
	req.Guard = req.Guard.With() // a leader of the previous release guards only if there is one
	plan, err := rp.planRewind(ctx, job, req.Instance, req.Undone, req.Guard)
	if err == nil {
		req.Guard, req.Found = plan.Guard, plan.Found // only the leader may refuse: it may have done an earlier copy of the request
	} else if !errors.Is(err, api.ErrNotFound) {
		return err
	}
	if plan.Top != "" { // the run that the caller means is not the one that the leader checks
		if _, err := rp.runs.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: req.Run}); err != nil {
			return err
		}
		req.Instance.ID, req.Run = plan.Top, ""
	}
	send := func() error {
		if req.Found != nil {
			req.Found.Refusal = cmp.Or(req.Found.Refusal, plan.Reopening.Refusal)
		}
		_, err := route.Rewind.Invoke(ctx, rp.router, req)
		return err
	}
	err = plan.Reopening.Do(ctx, req.Identity, send)
	if errors.Is(err, api.ErrNotRewindable) { // jobs store the plan
		return preview.Refused(err, plan.Plan)
	}
	return err
}

// withGuard gives a rewind without decisions an empty guard. Nodes of the previous release guard only if there is one.
func withGuard(c history.Change) history.Change {
	if c.Action == history.Rewind {
		c.Guard = c.Guard.With()
	}
	return c
}

// checkRewindOptions refuses an invalid choice for undone steps or an invalid guard, and waits for the layout.
func (rp *Repairs) checkRewindOptions(ctx context.Context, choice history.Undone, guard *history.Guard) error {
	if err := cmp.Or(choice.Validate(), guard.Validate()); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := rp.router.AwaitLayout(ctx); err != nil || !guard.NeedsRerunLevel() || rp.layouts.FormatLevel() >= history.RerunLevel {
		return err
	}
	return fmt.Errorf("%w before a rewind can take these choices", local.ErrNeedsUpgrade)
}

// planRewind finds out what a rewind would repeat, and what speaks against it.
func (rp *Repairs) planRewind(ctx context.Context, job *preview.InJob, ref api.InstanceRef, choice history.Undone, guard *history.Guard) (preview.RewindPlan, error) {
	root, err := rp.forecast(ctx, api.ForecastRequest{Instance: ref, Action: history.Rewind, Undone: choice, Guard: guard})
	if err != nil {
		return preview.RewindPlan{}, err
	}
	return preview.Rewind(ctx, root, choice, guard, rp.rewindSource(job))
}

// rewindSource returns what the plan of a rewind reads from other partitions.
func (rp *Repairs) rewindSource(job *preview.InJob) preview.Source {
	return preview.Source{
		Forecast: rp.forecast, Notes: rp.replaySagaNotes, UndoneAbove: rp.undoneByAncestors, WentOnAbove: rp.ancestorThatContinued,
		Displacement: rp.queueRefusal, HasSaga: rp.hasSaga, Schedules: rp.flow.ScheduledRuns(), Status: rp.runs.Status, Job: job,
	}
}

// undoneByAncestors implements [preview.Source].UndoneAbove.
func (rp *Repairs) undoneByAncestors(ctx context.Context, child api.Instance) (_ []history.UndoneStep, clause string, _ error) {
	const (
		rewindIt = "; rewind that orchestration, or restore the effects by hand and use --undone keep"
		gone     = "whose history is gone, so a saga may have undone steps; check the effects by hand and use --undone keep"
	)
	for range history.MaxDepth {
		if child.Parent == nil || child.Parent.Instance.IsEntity() {
			break
		}
		ref := api.InstanceRef{Hub: child.Ref.Hub, ID: child.Parent.Instance}
		parent, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
		unknown := []history.UndoneStep{{Instance: ref.ID, Step: preview.UnknownSteps}}
		if errors.Is(err, api.ErrNotFound) {
			if !child.BelowSaga {
				return nil, gone, nil
			}
			return unknown, gone, nil
		}
		saga := &partition.ParentSaga{Child: child.Ref.ID}
		if err == nil && !parent.OnWorker {
			err = rp.readEpisodes(ctx, ref, saga.Add)
		}
		known := true
		if err == nil && mayHaveUndone(parent.Status) && saga.MayLackNotes() {
			saga = &partition.ParentSaga{Child: child.Ref.ID}
			if saga.Notes, known, err = rp.replaySagaNotes(ctx, ref); err == nil {
				err = rp.readEpisodes(ctx, ref, saga.Add)
			}
		}
		switch undone := saga.Undone(ref.ID); {
		case errors.Is(err, api.ErrNotFound):
			continue // it was rewound or purged meanwhile
		case err != nil:
			return nil, "", fmt.Errorf("read its parent %q: %w", ref.ID, err)
		case saga.IsUndo():
			return nil, "", nil
		case len(undone) > 0:
			return undone, "whose saga has undone " + history.UndoneText(undone) + rewindIt, nil
		case !known:
			return unknown, "whose saga has undone " + preview.UnknownSteps + rewindIt, nil
		case (child.BelowSaga || parent.BelowSaga) && !parent.OnWorker && !saga.KnowsChild():
			return unknown, gone, nil
		case !parent.Status.Ended() && saga.MayUndo() && child.Status != history.Completed:
			return unknown, "whose saga may still undo steps; wait for its end, or use --undone keep", nil
		}
		if child = parent; !parent.OnWorker && !saga.KnowsChild() {
			clause = gone
		}
	}
	return nil, clause, nil
}

// ancestorThatContinued implements [preview.Source].WentOnAbove. A parent that has completed may have passed the failure on, too.
func (rp *Repairs) ancestorThatContinued(ctx context.Context, child api.Instance) (_ history.InstanceID, clause string, _ error) {
	for depth := range history.MaxDepth {
		if child.Parent == nil || child.Parent.Instance.IsEntity() {
			break
		}
		ref, saga := api.InstanceRef{Hub: child.Ref.Hub, ID: child.Parent.Instance}, &partition.ParentSaga{Child: child.Ref.ID}
		parent, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
		if err == nil {
			err = rp.readEpisodes(ctx, ref, saga.Add)
		}
		switch {
		case depth == 0 && child.Status == history.Completed:
			return ref.ID, "which has used its result", nil
		case errors.Is(err, api.ErrNotFound):
			return ref.ID, "whose history is gone", nil
		case err != nil:
			return "", "", fmt.Errorf("read its parent %q: %w", ref.ID, err)
		case saga.IsUndo():
			return "", "", nil
		case !parent.Status.Ended():
			return ref.ID, "which has not ended", nil
		case saga.MayHaveReplaced():
			return ref.ID, "which has gone on without it", nil
		}
		if takesTurns, err := rp.flow.ScheduledRuns().TakesTurns(ctx, parent); err != nil {
			return "", "", fmt.Errorf("read the schedule of its parent %q: %w", ref.ID, err)
		} else if takesTurns {
			return ref.ID, "whose schedule goes on without it", nil
		}
		child = parent
	}
	return "", "", nil
}

// mayHaveUndone reports whether a status is one with which sagas end after their undo steps.
func mayHaveUndone(s history.Status) bool { return s == history.Failed || s == history.Canceled }

// readEpisodes calls add with each episode of a history.
func (rp *Repairs) readEpisodes(ctx context.Context, ref api.InstanceRef, add func([]history.Event) error) error {
	var read historyMemory
	defer read.release()
	for next := (api.HistoryRequest{Instance: ref}); ; {
		page, err := rp.runs.History(ctx, next)
		if err != nil {
			return err
		}
		for _, episode := range byEpisode(page.Events) {
			if err := add(episode); err != nil {
				return err
			}
		}
		if page.NextEpisode == 0 {
			return nil
		}
		if err := read.reserve(ctx, rp.memory.Replays); err != nil {
			return err
		}
		next.Execution, next.FromEpisode = page.Execution, page.NextEpisode
	}
}

// replaySagaNotes lets the code replay a history of an earlier release. known is false if no code can do that.
func (rp *Repairs) replaySagaNotes(ctx context.Context, ref api.InstanceRef) (notes history.Notes, known bool, err error) {
	answer, err := rp.runs.Query(ctx, api.QueryRequest{Instance: ref, Name: history.NotesQuery})
	if errors.Is(err, contract.ErrUnbound) || errors.Is(err, contract.ErrNoHandler) || answer.Failure != nil {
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

// queueRefusal returns why the queue of a run would not take it back at an age, or "". A newer run may still come
// afterwards, so the owner checks again when the run asks.
func (rp *Repairs) queueRefusal(ctx context.Context, in api.Instance, age history.QueueAge) (string, error) {
	if in.Queue == nil || age == 0 || in.Queue.Validate() != nil {
		return "", nil
	}
	a, err := route.QueuePosition.Invoke(ctx, rp.router, api.PositionRequest{Instance: in.Ref, Queue: in.Queue.Queue, Key: in.Queue.Key, Age: age})
	if err != nil {
		return "", fmt.Errorf("ask the owner of queue %q: %w", in.Queue.Queue, err)
	}
	return a.Refusal, nil
}
