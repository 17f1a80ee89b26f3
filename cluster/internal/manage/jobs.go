package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/actions"
)

// ErrUnconfirmed: a filter matches more instances than the caller has confirmed. Nothing was done.
var ErrUnconfirmed = api.Errorf(api.CodeUnconfirmed, "the change is not confirmed")

// Unconfirmed is how many instances a job may change without [JobRequest].Confirmed or Expected.
const Unconfirmed = 100

// JobRequest starts a job.
type JobRequest struct {
	ID        history.InstanceID
	Execution history.ExecutionID // chosen by the node that took the request
	Hub       history.TaskHub
	Filter    history.Filter
	Change    history.Change
	Caller    string // who asks for it, for people
	// Confirmed lets the job change any number of instances, Expected exactly this number; below 0: none.
	// 0: the caller expects no number in particular.
	Confirmed bool
	Expected  int64
	Identity  api.RequestIdentity
}

// StartJob starts a job that changes all instances that match a filter now. It returns how many these
// are. A repeated request starts no second job, because it has the same ID.
// Errors: [ErrUnconfirmed], [local.ErrNeedsUpgrade] if not all orchestrations are in the lists yet, and those
// of [Runs.Instances] and [Runs.StartInstance].
func (rp *Repairs) StartJob(ctx context.Context, r JobRequest) (matched int64, err error) {
	if known, err := rp.Job(ctx, r.Hub, r.ID); err == nil || !errors.Is(err, api.ErrNotFound) {
		return known.Matched, err // an earlier attempt of this request has started it
	}
	if matched, err = rp.prepareJob(ctx, &r); err != nil {
		return matched, err
	}
	start, err := jobs.Start(r.ID, r.Execution, jobs.Job{Hub: r.Hub, Filter: r.Filter, Change: r.Change, Matched: matched, Caller: r.Caller}, r.Identity)
	if err != nil {
		return matched, err
	}
	_, err = rp.runs.StartInstance(ctx, start)
	return matched, err
}

// prepareJob gives a request the filter and the change that its job stores, and checks whether that may start. It also
// returns the number of matching instances with a refusal because of that number.
func (rp *Repairs) prepareJob(ctx context.Context, r *JobRequest) (matched int64, err error) {
	if r.Filter, err = r.Change.Fitting(r.Filter); err != nil {
		return 0, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if err := rp.checkRewindOptions(ctx, r.Change.Undone, r.Change.Guard); err != nil {
		return 0, err
	}
	if what := needsRerunLevel(r.Change, r.Filter); what != "" && rp.layouts.FormatLevel() < history.RerunLevel {
		return 0, fmt.Errorf("%w before a job can %s", local.ErrNeedsUpgrade, what)
	}
	r.Change.Activity = ""
	if actions.Of(r.Change.Action).Activities {
		if rp.layouts.FormatLevel() < history.RepairLevel {
			return 0, fmt.Errorf("%w before a job can %s activities", local.ErrNeedsUpgrade, r.Change.Action)
		}
		wait, _ := history.ParseWait(r.Filter.WaitsFor) // Fitting has checked it
		r.Change.Activity = wait.Target
	}
	if to, sent := &r.Filter.Created.To, r.Identity.Sent; !sent.IsZero() && (to.IsZero() || to.After(sent)) { // a dry run has no such time
		*to = sent // not those that the job itself starts
	}
	r.Change = rp.runs.limitToFormatLevel(withGuard(r.Change)) // a node of the previous release may run the job
	counts, err := rp.runs.CountInstances(ctx, CountQuery{Hub: r.Hub, Filter: r.Filter}.ForUser())
	if err != nil {
		return 0, err
	}
	switch matched = counts.Groups[""]; {
	case counts.Incomplete: // the job would pass over the others, and say that everything is done
		return matched, fmt.Errorf("%w to end: it still looks for the orchestrations of the older release; try again in a few minutes", local.ErrNeedsUpgrade)
	case r.Expected != 0 && matched != max(r.Expected, 0):
		return matched, fmt.Errorf("%w: %d instances match, and %d were expected", ErrUnconfirmed, matched, max(r.Expected, 0))
	case r.Expected == 0 && !r.Confirmed && matched > Unconfirmed:
		return matched, fmt.Errorf("%w: %d instances match, which is more than %d", ErrUnconfirmed, matched, Unconfirmed)
	}
	return matched, nil
}

// needsRerunLevel says what a job would do that a node of the previous release cannot, or "". Such a node may run it.
func needsRerunLevel(c history.Change, f history.Filter) string {
	switch {
	case c.Action == history.Rewind && !c.OnlyDecides(f) && !slices.Equal(f.Status, []history.Status{history.Failed}):
		return "rewind orchestrations that have not failed; select the failed ones by their status"
	case c.Action == history.Restart && !c.Undone.AllowsRepeats():
		return "guard restarts; allow repeats if all steps may run again"
	case c.Action == history.Fork:
		return "fork"
	}
	return ""
}

// errNoJob is the [api.ErrNotFound] of a job.
var errNoJob = &api.Error{Code: api.CodeNotFound, Message: "no such job", Err: api.ErrNotFound}

// Job describes a job of a task hub. Error: [api.ErrNotFound].
func (rp *Repairs) Job(ctx context.Context, hub history.TaskHub, id history.InstanceID) (api.Job, error) {
	in, err := rp.runs.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: id}, Payloads: true})
	if errors.Is(err, api.ErrNotFound) || err == nil && !jobs.Belongs(in, hub) {
		err = errNoJob
	}
	if err != nil {
		return api.Job{}, err
	}
	return jobs.Describe(in)
}

// Jobs lists the jobs of a task hub, the newest first. cursor is that of the page before.
func (rp *Repairs) Jobs(ctx context.Context, hub history.TaskHub, cursor string) (all []api.Job, next string, err error) {
	list, err := rp.runs.Instances(ctx, InstancesQuery{Hub: jobs.Hub, Filter: jobs.OfHub(hub), Payloads: true, Cursor: cursor})
	if err != nil {
		return nil, "", err
	}
	for _, in := range list.Instances {
		v, err := jobs.Describe(*in)
		if err != nil {
			return nil, "", err
		}
		all = append(all, v)
	}
	return all, list.Cursor, nil
}

// CancelJob ends a job before its next page. What it has changed stays changed.
func (rp *Repairs) CancelJob(ctx context.Context, hub history.TaskHub, id history.InstanceID, identity api.RequestIdentity) error {
	if _, err := rp.Job(ctx, hub, id); err != nil {
		return err
	}
	return rp.runs.Cancel(ctx, api.CancelRequest{Instance: api.InstanceRef{Hub: jobs.Hub, ID: id}, Identity: identity})
}

// JobRunner implements [jobs.Cluster].
type JobRunner struct{ repairs *Repairs }

// Use must be called before a job runs. The registry of a node needs the runner before the rooms exist.
func (r *JobRunner) Use(repairs *Repairs) { r.repairs = repairs }

// Page returns the next instances that a job must change.
func (r *JobRunner) Page(ctx context.Context, j jobs.Job, after string, limit int) (ids []history.InstanceID, next string, err error) {
	list, err := r.repairs.runs.Instances(ctx, InstancesQuery{Hub: j.Hub, Filter: j.Filter, Limit: limit, Cursor: after}.ForUser())
	if err == nil && j.Change.Action == history.Rewind {
		list.Instances = slices.DeleteFunc(list.Instances, func(in *api.Instance) bool { return leftToBatch(j.Change, in) })
		leave := r.repairs.trees.LeaveToParents
		if j.Change.Guard.With().WithParents {
			leave = family.OnePerTree
		}
		list.Instances, err = leave(ctx, r.bulkRewind(reprise.Attempt(ctx).Instance, j), list.Instances)
	}
	for _, in := range list.Instances {
		ids = append(ids, in.Ref.ID)
	}
	return ids, list.Cursor, err
}

// Matching returns those of the instances that still match the job's filter.
func (r *JobRunner) Matching(ctx context.Context, j jobs.Job, ids []history.InstanceID) (still []history.InstanceID, _ error) {
	for _, id := range ids {
		matches := false
		in, err := r.repairs.runs.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: j.Hub, ID: id}})
		if err == nil {
			matches, err = r.repairs.trees.Matches(ctx, j.Filter, &in)
		}
		if family.UnlessGone(err) != nil {
			return nil, fmt.Errorf("check whether %q still matches: %w", id, err)
		}
		if matches {
			still = append(still, id)
		}
	}
	return still, nil
}

// changeTimeout is how long a job waits for one instance, before it tries again. slowChangeTimeout is for a change that
// reads a whole tree or history, because another attempt would begin anew.
const changeTimeout, slowChangeTimeout = 30 * time.Second, 10 * time.Minute

// bulkRewind describes a job of rewinds, so that it can leave children to the rewinds of their parents.
func (r *JobRunner) bulkRewind(id history.InstanceID, j jobs.Job) family.BulkRewind {
	return family.BulkRewind{ID: id, Filter: j.Filter, AnyStatus: j.Change.HasPoint(), Reaches: func(ctx context.Context, ref api.InstanceRef) ([]history.InstanceID, error) {
		ctx, cancel := context.WithTimeout(ctx, slowChangeTimeout)
		defer cancel()
		plan, err := r.repairs.planRewind(ctx, r.repairs.inJob(id, j.Hub, j.Change, &j.Filter), ref, withGuard(j.Change))
		if errors.Is(jobError(ctx, err), jobs.ErrAgain) {
			return nil, err
		}
		return slices.Concat(plan.Reached, plan.KeptFailed, plan.Covered), nil // the job reports any other error when it comes to this instance
	}}
}

// inJob returns nil unless a job has a point or decisions. If its filter is nil, that is read when it is needed.
func (rp *Repairs) inJob(id history.InstanceID, hub history.TaskHub, c history.Change, f *history.Filter) *preview.InJob {
	if g := c.Guard.With(); !c.HasPoint() && !g.WithParents && len(g.Decisions) == 0 {
		return nil
	}
	return &preview.InJob{ID: id, Matches: func(ctx context.Context, in *api.Instance) (bool, error) {
		if f == nil {
			job, err := rp.Job(ctx, hub, id)
			if err != nil {
				return false, err
			}
			f = &job.Filter
		}
		return rp.trees.Matches(ctx, *f, in)
	}}
}

// refusedRewind returns [jobs.ErrSkipped] instead of a refusal if the instance needs no rewind of its own any more.
func (r *JobRunner) refusedRewind(ctx context.Context, c history.Change, ref api.InstanceRef, refusal error) error {
	in, err := r.repairs.runs.Status(ctx, api.StatusRequest{Instance: ref})
	if err != nil {
		return err
	}
	if !preview.Fits(c, api.Forecast{Instance: in}) {
		return jobs.ErrSkipped
	}
	follows, err := r.repairs.trees.ParentWentFirst(ctx, in, c.HasPoint())
	if follows {
		return jobs.ErrSkipped
	}
	return cmp.Or(err, refusal)
}

// applyChange does to one instance what a job does to many, except for a purge.
func (rp *Repairs) applyChange(ctx context.Context, c history.Change, of api.InstanceRef, who api.RequestIdentity) (err error) {
	switch c.Action {
	case history.Cancel:
		return rp.runs.Cancel(ctx, api.CancelRequest{Instance: of, Reason: c.Reason, Identity: who})
	case history.Terminate:
		var reason history.Payload
		if c.Reason != "" {
			if reason, err = json.Marshal(c.Reason); err != nil {
				return fmt.Errorf("encode the reason: %w", err)
			}
		}
		return rp.runs.Terminate(ctx, api.TerminateRequest{Instance: of, Reason: reason, Recurse: c.Recursive, Identity: who})
	case history.Suspend:
		return rp.runs.Suspend(ctx, api.SuspendRequest{Instance: of, Reason: c.Reason, Recurse: c.Recursive, Identity: who})
	case history.Resume:
		return rp.runs.Resume(ctx, api.ResumeRequest{Instance: of, Reason: c.Reason, Identity: who})
	case history.Rewind:
		job := rp.inJob(reprise.Attempt(ctx).Instance, of.Hub, c, nil)
		return rp.rewindFor(ctx, job, api.RewindRequest{Instance: of, Undone: c.Undone, Guard: c.Guard, Reason: c.Reason, Identity: who})
	case history.Restart, history.Fork:
		execution := history.ExecutionID(who.ID) // the same if the request is repeated
		req := AnewRequest{Instance: of, Undone: c.Undone, Guard: c.Guard, As: preview.CopyID(of.ID), Execution: execution, Identity: who}
		if c.Undone.AllowsRepeats() {
			req.As = history.InstanceID(execution)
		}
		if c.Action == history.Fork {
			_, err = rp.Fork(ctx, req)
			return err
		}
		if !c.NewIDs {
			req.As = of.ID
		}
		_, err = rp.Restart(ctx, req)
		return err
	case history.LetFail:
		return rp.LetFail(ctx, api.LetFailRequest{Instance: of, Identity: who})
	case history.RetryNow, history.Resolve:
		return rp.repairActivities(ctx, c, of, who)
	case history.Raise:
		return rp.runs.Raise(ctx, api.RaiseRequest{Instance: of, Name: c.Event, Data: history.Payload(c.Data), Identity: who})
	}
	return fmt.Errorf("%w: %w", api.ErrInvalid, c.Validate()) // a job of a newer release
}

// Apply makes a job's change to one instance. It returns how many other instances a purge has deleted with it.
func (r *JobRunner) Apply(ctx context.Context, c history.Change, instance api.InstanceRef, identity api.RequestIdentity) (below int64, err error) {
	identity.ByActivity = true
	timeout := changeTimeout
	if c.Recursive || c.Action == history.Rewind || c.Action == history.Restart {
		timeout = slowChangeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if c.Action == history.Purge {
		purged, err := r.repairs.runs.Purge(ctx, api.PurgeRequest{Instance: instance, Identity: identity, SparesChecks: true}, c.Recursive)
		if err != nil {
			return purged, jobError(ctx, err)
		}
		return purged - 1, nil
	}
	err = r.repairs.applyChange(ctx, c, instance, identity)
	for after, refused := retryAfter(err); refused && ctx.Err() == nil; after, refused = retryAfter(err) {
		select {
		case <-time.After(after):
			err = r.repairs.applyChange(ctx, c, instance, identity)
		case <-ctx.Done():
		}
	}
	if refused, ok := errors.AsType[*preview.RefusedError](err); ok && refused.Plan.Point == history.PointMissing {
		return 0, jobs.ErrSkipped
	}
	if errors.Is(err, api.ErrNotRewindable) {
		err = r.refusedRewind(ctx, c, instance, err)
	}
	return 0, jobError(ctx, err)
}

// jobError says what the error of a change means for a job.
func jobError(ctx context.Context, err error) error {
	switch {
	case errors.As(err, new(*scheduleError)): // the instance still needs the change, so it is not just skipped
	case errors.Is(err, api.ErrNotFound), errors.Is(err, api.ErrEnded), errors.Is(err, api.ErrNotEnded), errors.Is(err, api.ErrStale),
		errors.Is(err, api.ErrSuspendedAbove), errors.Is(err, api.ErrStepsToCheck), errors.Is(err, family.ErrInBatch):
		return fmt.Errorf("%w: %w", jobs.ErrSkipped, err)
	case errors.Is(err, rpc.ErrUnavailable), errors.Is(err, api.ErrNotLeading), errors.Is(err, api.ErrOverloaded),
		errors.Is(err, api.ErrHubLimit), errors.Is(err, api.ErrFrozen), errors.Is(err, api.ErrNoSpace), ctx.Err() != nil && err != nil:
		return fmt.Errorf("%w: %w", jobs.ErrAgain, err)
	}
	return err
}
