package client

import (
	"context"
	"iter"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Change is what a job does to each orchestration.
type Change = history.Change

// Job changes many orchestrations, in the cluster. It goes on without its caller.
type Job = api.Job

// JobOption configures [Client.StartJob].
type JobOption func(*api.JobParams)

// RepeatAllSteps is [AllowRepeats] for a job. Without it, a run counts as failed if its restart or its fork would repeat
// a step. It overrules no objection to a rewind.
func RepeatAllSteps() JobOption {
	return func(p *api.JobParams) {
		if p.Action == history.Restart || p.Action == history.Fork {
			p.Undone = p.Undone.AllowRepeats()
		}
	}
}

// AnyNumber lets a job change any number of orchestrations. Without it, more than 100 are refused.
func AnyNumber() JobOption { return func(p *api.JobParams) { p.AnyNumber = true } }

// Exactly lets a job change n orchestrations. If another number matches, the job does not start.
func Exactly(n int) JobOption {
	return func(p *api.JobParams) { p.Expected = new(int64(n)) }
}

// StartJob changes all orchestrations that fit a filter and were created before this call. It returns the
// ID of the job, and how many orchestrations match now. The error is [ErrUnconfirmed] if these are too
// many; see [AnyNumber] and [Exactly].
//
// A job for open orchestrations also changes those that come to match the filter while it runs.
func (c *Client) StartJob(ctx context.Context, f Filter, change Change, opts ...JobOption) (id string, matched int64, err error) {
	p := api.JobParams{Filter: f, All: true, Change: change}
	for _, opt := range opts {
		opt(&p)
	}
	started, err := Do(ctx, c, api.StartJob, p)
	return started.ID, started.Matched, err
}

// Job says how far a job is. The error is [ErrNotFound] if there is no such job.
func (c *Client) Job(ctx context.Context, id string) (Job, error) {
	return Do(ctx, c, api.GetJob, api.OneJob{ID: id})
}

// Jobs yields the jobs of the task hub, the newest first. An error ends the loop.
func (c *Client) Jobs(ctx context.Context) iter.Seq2[Job, error] {
	return eachItem(func(cursor string) ([]Job, string, error) {
		page, err := Do(ctx, c, api.ListJobs, api.JobListParams{Cursor: cursor})
		return page.Jobs, page.Cursor, err
	})
}

// CancelJob ends a job soon. What it has changed stays changed. A job counts in batches of 100 orchestrations, or
// 800 if it is large, so the counts of a canceled job lack the batch that was in progress.
func (c *Client) CancelJob(ctx context.Context, id string) error {
	_, err := Do(ctx, c, api.CancelJob, api.OneJob{ID: id})
	return err
}
