package manage

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/freeze"
)

// Preview says what a change would do to an orchestration, or a purge or a let-fail to an entity. It changes
// nothing. An event needs no name yet. Errors: [api.ErrNotFound], [api.ErrInvalid].
func (rp *Repairs) Preview(ctx context.Context, ref api.InstanceRef, c history.Change) (history.Preview, error) {
	if err := validatePreview(c); err != nil {
		return history.Preview{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	c = withGuard(c)
	if ref.ID.IsEntity() && c.Action == history.Purge {
		return rp.previewEntityPurge(ctx, ref)
	}
	if ref.ID.IsEntity() && c.Action == history.LetFail {
		return rp.previewEntityLetFail(ctx, ref)
	}
	if c.Action == history.Restart || c.Action == history.Fork {
		return rp.previewAnew(ctx, ref, c)
	}
	return rp.preview(ctx, c, api.ForecastRequest{Instance: ref, Action: c.Action, Event: c.Event, Undone: c.Undone, Guard: c.Guard})
}

// previewChange is [Repairs.Preview] for a restart or a fork that may have a chosen ID.
func (rp *Repairs) previewChange(ctx context.Context, ref api.InstanceRef, c history.Change, as history.InstanceID) (history.Preview, error) {
	switch {
	case ref.ID.IsEntity() && c.Action != history.Purge && c.Action != history.LetFail:
		return history.Preview{}, history.ValidateOrchestrationID(ref.ID)
	case as != "" && c.Action != history.Restart && c.Action != history.Fork:
		return history.Preview{}, fmt.Errorf("%w: %s takes no new ID", api.ErrInvalid, c.Action)
	case as == "" || as == ref.ID && c.Action == history.Restart:
		return rp.Preview(ctx, ref, c)
	}
	if err := history.ValidateOrchestrationID(as); err != nil {
		return history.Preview{}, err
	}
	switch _, err := rp.runs.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: ref.Hub, ID: as}}); {
	case err == nil:
		return history.Preview{Refusal: fmt.Sprintf("An instance with the ID %q exists.", as)}, nil
	case !errors.Is(err, api.ErrNotFound):
		return history.Preview{}, err
	}
	c.NewIDs = c.Action == history.Restart
	return rp.Preview(ctx, ref, c)
}

// previewAnew says what a restart or a fork would do.
func (rp *Repairs) previewAnew(ctx context.Context, ref api.InstanceRef, c history.Change) (history.Preview, error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
	refusal, as := preview.Refusal(c, api.Forecast{Instance: in}), ref.ID
	switch {
	case err != nil:
		return history.Preview{}, err
	case rp.layouts.Freeze().Stage != freeze.Thawed:
		return history.Preview{Refusal: preview.Sentences(api.ErrFrozen.Error())}, nil
	case refusal != "":
		return history.Preview{Refusal: refusal}, nil
	case c.Action == history.Fork:
		return rp.previewFork(ctx, ref, c)
	case c.NewIDs:
		as = ""
	}
	plan, err := rp.planAnew(ctx, ref, c, as)
	return plan.Preview, err
}

// previewResolve says what [Repairs.Resolve] would do.
func (rp *Repairs) previewResolve(ctx context.Context, req api.ResolveRequest) (p history.Preview, _ error) {
	if ref := req.Activity.Instance; ref.ID.IsEntity() {
		e, err := rp.runs.Entity(ctx, api.EntityStatusRequest{Entity: ref})
		if err != nil {
			return p, err
		}
		p = preview.ResolveOperation(e, req.Failure != nil)
	} else {
		f, err := rp.forecast(ctx, api.ForecastRequest{Instance: ref, Action: history.RetryNow, Task: req.Activity.TaskID})
		if err != nil {
			return p, err
		}
		p = preview.ResolveActivity(f, req.Failure != nil)
	}
	if rp.layouts.Freeze().Stage != freeze.Thawed {
		return history.Preview{Refusal: preview.Sentences(api.ErrFrozen.Error())}, nil
	}
	return p, nil
}

// PreviewRetry says what [Repairs.RetryNow] would do. Error: [api.ErrNotFound].
func (rp *Repairs) PreviewRetry(ctx context.Context, ref api.InstanceRef, task int32) (history.Preview, error) {
	if task == history.NoID {
		return rp.code.Warden.PreviewRetry(ctx, ref)
	}
	return rp.preview(ctx, history.Change{Action: history.RetryNow}, api.ForecastRequest{Instance: ref, Action: history.RetryNow, Task: task})
}

// Refusals says why actions of jobs are not possible for an orchestration. It reads only the status, so
// [Repairs.Preview] may refuse more. Error: [api.ErrNotFound].
func (rp *Repairs) Refusals(ctx context.Context, ref api.InstanceRef) (map[history.Action]string, error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return nil, err
	}
	all := make(map[history.Action]string)
	for _, action := range history.JobActions() {
		if text := preview.Refusal(history.Change{Action: action}, api.Forecast{Instance: in}); text != "" {
			all[action] = text
		}
	}
	return all, nil
}

// validatePreview is like [history.Change.Validate], but accepts an event without a name.
func validatePreview(c history.Change) error {
	if c.Action == history.RetryNow || c.Action == history.Resolve {
		return fmt.Errorf("%s needs the task of an activity", c.Action)
	}
	if c.Action != history.Raise {
		return c.Validate()
	}
	if len(c.Data) > history.MaxPayloadBytes {
		return fmt.Errorf("event of %d bytes; at most %d are allowed", len(c.Data), history.MaxPayloadBytes)
	}
	if c.Event == "" {
		c.Event = "any"
	}
	return errors.Join(c.Validate(), history.ValidateEventName(c.Event))
}

// preview says what a change would do to an orchestration. It starts from the forecast of the leader.
func (rp *Repairs) preview(ctx context.Context, c history.Change, req api.ForecastRequest) (history.Preview, error) {
	if err := rp.checkRewindOptions(ctx, c.Undone, c.Guard); err != nil {
		return history.Preview{}, err
	}
	f, err := rp.forecast(ctx, req)
	if builtin.IsOfBatch(f.Instance.Name) && (c.Action == history.Terminate || c.Action == history.Suspend || c.Action == history.Purge) {
		c.Recursive = true
	}
	c = rp.runs.limitToFormatLevel(c)
	gone := c.Action == history.Purge && errors.Is(err, api.ErrNotFound)
	if err != nil && !gone {
		return history.Preview{}, err
	}
	if rp.layouts.Freeze().Stage != freeze.Thawed {
		return history.Preview{Refusal: preview.Sentences(api.ErrFrozen.Error())}, nil
	}
	if gone {
		return rp.trees.PreviewPurgeOfGone(ctx, req.Instance, c.Recursive, rp.layouts.Hub(req.Instance.Hub).Archive != "")
	}
	if c.Action == history.Terminate && c.Recursive {
		return rp.trees.PreviewTerminate(ctx, c, f)
	}
	if c.Action == history.Rewind && preview.Fits(c, f) {
		if f.Rewind.Plan == nil && f.Instance.Status != history.Failed { // its leader has the previous release
			return history.Preview{Refusal: preview.Sentences(local.ErrNeedsUpgrade.Error())}, nil
		}
		plan, err := preview.Rewind(ctx, f, c.Undone, c.Guard, rp.rewindSource(nil, c.Reason))
		if text := preview.Refusal(c, api.Forecast{Instance: f.Instance}); text != "" && plan.Refusal != "" {
			plan.Refusal, plan.ShortRefusal = text, "" // the plan has the steps to choose from
		}
		return plan.Preview, err
	}
	if text := preview.Refusal(c, f); text != "" {
		return history.Preview{Refusal: text}, nil
	}
	if c.Action == history.Purge {
		return rp.trees.PreviewPurge(ctx, f.Instance, c.Recursive, rp.layouts.Hub(f.Instance.Ref.Hub).Archive != "")
	}
	return preview.Of(c, f), nil
}

// forecast asks the leader of an instance for the facts from which a preview is made.
func (rp *Repairs) forecast(ctx context.Context, req api.ForecastRequest) (api.Forecast, error) {
	f, err := route.Forecast.Invoke(ctx, rp.router, req)
	if f.Rewind.Plan.UpdateObjections(); f.Obstacle == "" {
		f.Obstacle = f.Rewind.RefuseUnnoted(req.Instance.ID, req.Undone)
	}
	return f, err
}

// previewEntityLetFail says what [Repairs.LetFail] would do to an entity.
func (rp *Repairs) previewEntityLetFail(ctx context.Context, ref api.InstanceRef) (history.Preview, error) {
	e, err := rp.runs.Entity(ctx, api.EntityStatusRequest{Entity: ref})
	if err != nil {
		return history.Preview{}, err
	}
	if !slices.ContainsFunc(e.Causes, history.Cause.MayLetFail) {
		return history.Preview{Refusal: "It is not parked for a panic."}, nil
	}
	return history.Preview{Consequences: []string{
		"Its next operation runs again. If it still panics, it fails, and the state stays as it is.",
		"The operations behind it then run. The next panic parks the entity again.",
	}}, nil
}

// previewEntityPurge says what [Runs.Purge] would do to an entity.
func (rp *Repairs) previewEntityPurge(ctx context.Context, ref api.InstanceRef) (p history.Preview, err error) {
	e, err := rp.runs.DescribeEntity(ctx, ref)
	var status api.Entity
	if err == nil && e.Parked != "" {
		status, err = rp.runs.Entity(ctx, api.EntityStatusRequest{Entity: ref})
	}
	switch {
	case err != nil:
		return p, err
	case e.LockedBy != "":
		p.Refusal = fmt.Sprintf("It is locked by %q. An entity that is in use cannot be purged.", e.LockedBy)
	case slices.ContainsFunc(status.Causes, func(c history.Cause) bool { return c.State == history.CodeStateMismatch }):
		p.Consequences = []string{"Its state, which no node can decode, is deleted for good.", "The operations that wait for it then run on the zero value."}
		return p, nil
	case e.QueueLength+e.ScheduledCount > 0:
		p.Refusal = "Operations wait for it. An entity that is in use cannot be purged."
	case !e.Exists && len(e.Failed) == 0:
		return p, api.ErrNotFound
	}
	if p.Refusal == "" {
		p.Consequences = []string{"Its state is deleted for good. Its next operation creates it again."}
		if len(e.Failed) > 0 {
			p.Consequences = append(p.Consequences, "Its failed signals are deleted, with their inputs.")
		}
	}
	return p, nil
}
