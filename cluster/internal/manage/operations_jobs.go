package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/bulkrewind"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
)

func (m *Rooms) bindJobs(h api.Handlers) {
	api.Bind(h, api.StartJob, func(ctx context.Context, c api.Call, p api.JobParams) (api.StartedJob, error) {
		if err := checkConsent(p); err != nil {
			return api.StartedJob{}, err
		}
		r := jobRequest(ctx, c, p)
		matched, err := m.Repairs.StartJob(ctx, r)
		return api.StartedJob{ID: string(r.ID), Matched: matched}, err
	})
	api.Bind(h, api.PreviewJob, func(ctx context.Context, c api.Call, p api.JobPreviewParams) (api.JobPreview, error) {
		answer, err := m.Repairs.previewJob(ctx, jobRequest(ctx, c, p.JobParams), cmp.Or(max(p.MaxPlans, 0), defaultPlans))
		if refusal := checkConsent(p.JobParams); refusal != nil {
			answer.Refusal = preview.Sentences(refusal.Error())
		}
		answer.Refusal = cmp.Or(answer.Refusal, missingRole(ctx, c, p.Action))
		return answer, err
	})
	api.Bind(h, api.GetJob, func(ctx context.Context, c api.Call, p api.OneJob) (api.Job, error) {
		return m.Repairs.Job(ctx, c.Hub, history.InstanceID(p.ID))
	})
	api.Bind(h, api.ListJobs, func(ctx context.Context, c api.Call, p api.JobListParams) (list api.JobList, err error) {
		list.Jobs, list.Cursor, err = m.Repairs.Jobs(ctx, c.Hub, p.Cursor)
		return list, err
	})
	api.Bind(h, api.CancelJob, func(ctx context.Context, c api.Call, p api.OneJob) (api.None, error) {
		return api.None{}, m.Repairs.CancelJob(ctx, c.Hub, history.InstanceID(p.ID), c.Identity)
	})
}

// checkConsent refuses a job that its caller may not have meant.
func checkConsent(p api.JobParams) error {
	f := p.Filter
	if len(f.Status)+len(f.Tags)+len(f.Where) == 0 { // these may be empty without being nil
		f.Status, f.Tags, f.Where = nil, nil, nil
	}
	if reflect.ValueOf(f).IsZero() && !p.All {
		return fmt.Errorf("%w: the filter is empty; set all to change every orchestration of the task hub", ErrUnconfirmed)
	}
	return nil
}

// jobRequest gives a job the ID of its call, so that a repeated call starts no second one.
func jobRequest(ctx context.Context, c api.Call, p api.JobParams) JobRequest {
	r := JobRequest{
		ID: history.InstanceID(c.Identity.ID), Execution: newExecutionID(), Hub: c.Hub, Filter: p.Filter, Change: p.WithDefaults(),
		Caller: access.CallerOf(ctx).Name, Confirmed: p.AnyNumber, Identity: c.Identity,
	}
	if p.Expected != nil {
		r.Expected = cmp.Or(*p.Expected, -1)
	}
	return r
}

// defaultPlans is for how many orchestrations the dry run of a job plans a rewind, unless its caller wants more.
const defaultPlans = 1000

// previewJob says what [Repairs.StartJob] would do.
func (rp *Repairs) previewJob(ctx context.Context, r JobRequest, maxPlans int64) (p api.JobPreview, err error) {
	if p.Matched, err = rp.prepareJob(ctx, &r); errors.Is(err, ErrUnconfirmed) {
		p.Refusal, err = preview.Sentences(err.Error()), nil
	} else if err != nil {
		return p, err
	}
	p.Filter = r.Filter
	var inBatch int64
	matching := rp.runs.eachInstance(ctx, r.Hub, r.Filter)
	switch r.Change.Action {
	case history.Rewind, history.Restart, history.Fork:
		plans, err := bulkrewind.Count(ctx, matching, func(ctx context.Context, id history.InstanceID) (history.Preview, []history.InstanceID, error) {
			ref := api.InstanceRef{Hub: r.Hub, ID: id}
			if r.Change.Action != history.Rewind || rp.layouts.Freeze().Stage != freeze.Thawed { // no other run is reached then
				one, err := rp.Preview(ctx, ref, r.Change)
				return one, nil, err
			}
			plan, err := rp.planRewind(ctx, rp.inJob(r.ID, r.Hub, r.Change, &r.Filter), ref, r.Change)
			return plan.Preview, slices.Concat(plan.Reached, plan.KeptFailed, plan.Covered), err
		}, func(in *api.Instance) bool { return leftToBatch(r.Change, in) }, r.Change.Guard, maxPlans)
		if err != nil {
			return p, err
		}
		p.Rewinds, p.Skipped = &plans, plans.Missing+plans.InBatch
		p.Refusal = cmp.Or(p.Refusal, preview.NoneAccepted(p))
	case history.LetFail:
		p.Skipped, err = countIf(matching, func(in *api.Instance) bool { return !slices.ContainsFunc(in.Causes, history.Cause.MayLetFail) })
	case history.Purge:
		p.Skipped, err = rp.countWaiting(ctx, r, "check", func(in *api.Instance) bool { return len(in.ToCheck) > 0 })
		if err == nil {
			inBatch, err = rp.runs.countPurgedWithOthers(ctx, r.Hub, r.Filter)
			p.Skipped += inBatch
		}
	}
	if err != nil {
		return p, err
	}
	p.Consequences, err = rp.jobConsequences(ctx, r, p, inBatch)
	return p, err
}

// maxExplained is for how many orchestrations the dry run of a job reads why they have failed.
const maxExplained = 10_000

// jobConsequences counts what else a person should know before a job, and returns all of it as sentences.
func (rp *Repairs) jobConsequences(ctx context.Context, r JobRequest, p api.JobPreview, inBatch int64) ([]string, error) {
	facts := preview.JobFacts{JobPreview: p, Change: r.Change, InBatch: inBatch, HasArchive: rp.layouts.Hub(r.Hub).Archive != ""}
	q := CountQuery{Hub: r.Hub, Filter: r.Filter}.ForUser()
	var counts api.InstanceCounts
	var err error
	switch {
	case r.Change.Action == history.Rewind && !r.Change.OnlyDecides(r.Filter) && !r.Change.HasPoint() && p.Matched <= maxExplained:
		q.By = history.GroupByFailure
		counts, err = rp.runs.CountInstances(ctx, q)
		facts.Failures = counts.Groups
	case r.Change.Action == history.Purge:
		facts.Unread, err = rp.countWaiting(ctx, r, "unread", func(in *api.Instance) bool { return history.CountUntakenEvents(in.Untaken) > 0 })
	}
	return preview.Job(facts), err
}

// countWaiting counts the orchestrations of a job that wait for something. A filter has room for one wait, so if that of
// the job has another one, it asks waits about each orchestration.
func (rp *Repairs) countWaiting(ctx context.Context, r JobRequest, wait string, waits func(*api.Instance) bool) (int64, error) {
	q := CountQuery{Hub: r.Hub, Filter: r.Filter}.ForUser()
	if q.Filter.WaitsFor = cmp.Or(r.Filter.WaitsFor, wait); q.Filter.WaitsFor != wait {
		return countIf(rp.runs.eachInstance(ctx, r.Hub, r.Filter), waits)
	}
	counts, err := rp.runs.CountInstances(ctx, q)
	return counts.Groups[""], err
}

func countIf(all iter.Seq2[*api.Instance, error], counts func(*api.Instance) bool) (n int64, _ error) {
	for in, err := range all {
		if err != nil {
			return 0, err
		}
		if counts(in) {
			n++
		}
	}
	return n, nil
}

// eachInstance yields the orchestrations that fit a user's filter, newest first. An error ends the loop.
func (rs *Runs) eachInstance(ctx context.Context, hub history.TaskHub, f history.Filter) iter.Seq2[*api.Instance, error] {
	return func(yield func(*api.Instance, error) bool) {
		for q := (InstancesQuery{Hub: hub, Filter: f}).ForUser(); ; {
			page, err := rs.Instances(ctx, q)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, in := range page.Instances {
				if !yield(in, nil) {
					return
				}
			}
			if q.Cursor = page.Cursor; q.Cursor == "" {
				return
			}
		}
	}
}
