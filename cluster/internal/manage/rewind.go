package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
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
	plan, err := rp.planRewind(ctx, job, req.Instance, history.Change{Undone: req.Undone, Guard: req.Guard, Reason: req.Reason})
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
func (rp *Repairs) planRewind(ctx context.Context, job *preview.InJob, ref api.InstanceRef, c history.Change) (preview.RewindPlan, error) {
	root, err := rp.forecast(ctx, api.ForecastRequest{Instance: ref, Action: history.Rewind, Undone: c.Undone, Guard: c.Guard})
	if err != nil {
		return preview.RewindPlan{}, err
	}
	return preview.Rewind(ctx, root, c.Undone, c.Guard, rp.rewindSource(job, c.Reason))
}

// rewindSource returns what the plan of a rewind reads from other partitions.
func (rp *Repairs) rewindSource(job *preview.InJob, reason string) preview.Source {
	return preview.Source{
		Forecast: rp.forecast, Displacement: rp.queueRefusal, HasSaga: rp.hasSaga, Schedules: rp.flow.ScheduledRuns(), Status: rp.runs.Status, Job: job, Reason: reason,
		OpenChild: rp.openChild,
	}
}

// openChild is [preview.Source].OpenChild.
func (rp *Repairs) openChild(ctx context.Context, parent api.InstanceRef, name string) (history.InstanceID, error) {
	open := []history.Status{history.Pending, history.Running, history.Suspended}
	for q := (InstancesQuery{Hub: parent.Hub, Filter: history.Filter{Parent: parent.ID, Name: name, Status: open}, Limit: 1}); ; {
		page, err := rp.runs.Instances(ctx, q)
		if len(page.Instances) > 0 {
			return page.Instances[0].Ref.ID, err
		}
		if q.Cursor = page.Cursor; err != nil || q.Cursor == "" {
			return "", err
		}
	}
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
