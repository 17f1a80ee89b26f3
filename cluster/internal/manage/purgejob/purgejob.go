package purgejob

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// Cluster starts and describes jobs, as [cluster.Repairs] does.
type Cluster interface {
	StartJob(ctx context.Context, r manage.JobRequest) (matched int64, err error)
	Job(ctx context.Context, hub history.TaskHub, id history.InstanceID) (api.Job, error)
}

// Request says what to purge.
type Request struct {
	Hub       history.TaskHub
	Filter    history.Filter
	Recursive bool
	// Identity gives the job its ID, so a repeated request waits for the same job.
	Identity  api.RequestIdentity
	Execution history.ExecutionID
	// Wait returns when the job has ended, or when the caller has waited for long enough. An error ends the
	// request, but not the job.
	Wait func(job api.InstanceRef, matched int64) error
}

// Result says how far a purge has come.
type Result struct {
	Deleted int64 // with the children
	// Running is the job if it goes on; empty if the purge is complete.
	Running history.InstanceID
}

// Run purges with a job, which goes on if the caller or this node goes away. It is an error if the job has
// ended without purging all instances.
func Run(ctx context.Context, c Cluster, r Request) (Result, error) {
	if len(r.Filter.Status) > 0 && !slices.ContainsFunc(r.Filter.Status, history.Status.Ended) {
		return Result{}, nil // only ended instances are purged
	}
	id := history.InstanceID(r.Identity.ID)
	matched, err := c.StartJob(ctx, manage.JobRequest{
		ID: id, Execution: r.Execution, Hub: r.Hub, Filter: r.Filter, Change: history.Change{Action: history.Purge, Recursive: r.Recursive},
		Caller: access.CallerOf(ctx).Name, Confirmed: true, Identity: r.Identity,
	})
	if err != nil {
		return Result{}, fmt.Errorf("purge instances: %w", err)
	}
	if err := r.Wait(api.InstanceRef{Hub: jobs.Hub, ID: id}, matched); err != nil {
		return Result{}, fmt.Errorf("wait for job %s, which purges the instances: %w", id, err)
	}
	job, err := c.Job(ctx, r.Hub, id)
	if err != nil {
		return Result{}, fmt.Errorf("read job %s, which purges the instances: %w", id, err)
	}
	result := Result{Deleted: job.Done + job.Below}
	switch {
	case !job.Status.Ended():
		result.Running = id
	case job.Status != history.Completed || job.Failed > 0:
		// A job that is canceled does not count the page that it works on.
		return Result{}, fmt.Errorf("job %s did not finish, but purged at least %d of %d instances; \"reprise job\" says why", id, job.Done, job.Matched)
	}
	return result, nil
}
