package client

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Change is what a job does to each orchestration.
type Change = history.Change

// Job changes many orchestrations, in the cluster. It goes on without its caller.
type Job struct {
	ID     string
	Filter Filter
	Change
	// Caller is who started it, as in the audit log. Empty: that is not known.
	Caller string
	// Status is Completed when everything is done, although some orchestrations may have Failed.
	Status    history.Status
	Created   time.Time
	Completed time.Time // zero: it has not ended
	// Matched is how many orchestrations matched when the job was started. Skipped ones were gone when
	// their turn came, had another status, or were left to their parents.
	// Failures describes the first of those that Failed.
	Matched, Done, Skipped, Failed int64
	Failures                       []string
	// Plans say why the first rewinds were refused. Each has its objections, and the first steps that need a decision.
	Plans map[history.InstanceID]*history.Plan
	// Error is why the job ended early.
	Error string
}

// JobOption configures [Client.StartJob].
type JobOption func(*jobStart)

type jobStart struct {
	*reprisev1.StartJobRequest
	repeats bool
}

// RepeatAllSteps is [AllowRepeats] for a job. Each job with [history.Restart] needs it.
func RepeatAllSteps() JobOption { return func(r *jobStart) { r.repeats = true } }

// AnyNumber lets a job change any number of orchestrations. Without it, more than 100 are refused.
func AnyNumber() JobOption { return func(r *jobStart) { r.Confirmed = true } }

// Exactly lets a job change n orchestrations. If another number matches, the job does not start.
func Exactly(n int) JobOption {
	if n <= 0 {
		n = -1 // on the wire, 0 says that no number is expected
	}
	return func(r *jobStart) { r.Expected = int64(n) }
}

// StartJob changes all orchestrations that fit a filter and were created before this call. It returns the
// ID of the job, and how many orchestrations match now. The error is [ErrUnconfirmed] if these are too
// many; see [AnyNumber] and [Exactly].
//
// A job for open orchestrations also changes those that come to match the filter while it runs.
func (c *Client) StartJob(ctx context.Context, f Filter, change Change, opts ...JobOption) (id string, matched int64, err error) {
	if err := checkFilter(f); err != nil {
		return "", 0, err
	}
	req := &reprisev1.StartJobRequest{Filter: wire.FromFilter(f), Change: wire.FromChange(change.WithDefaults())}
	start := jobStart{StartJobRequest: req}
	for _, opt := range opts {
		opt(&start)
	}
	if change.Action == history.Restart && !start.repeats {
		return "", 0, fmt.Errorf("start a job: %w", errRepeats("RepeatAllSteps()"))
	}
	what := c.general("job", "start a job")
	what.identity = true
	m, err := ask(ctx, c, what, reprisev1.NewJobServiceClient, reprisev1.JobServiceClient.StartJob, req)
	return m.GetJobId(), m.GetMatched(), err
}

// Job says how far a job is. The error is [ErrNotFound] if there is no such job.
func (c *Client) Job(ctx context.Context, id string) (Job, error) {
	m, err := ask(ctx, c, c.general("job", "read job %q", id), reprisev1.NewJobServiceClient, reprisev1.JobServiceClient.GetJob, &reprisev1.GetJobRequest{JobId: id})
	return jobFromWire(m), err
}

// Jobs yields the jobs of the task hub, the newest first. An error ends the loop.
func (c *Client) Jobs(ctx context.Context) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		req := &reprisev1.ListJobsRequest{}
		for {
			m, err := ask(ctx, c, c.general("jobs", "list jobs"), reprisev1.NewJobServiceClient, reprisev1.JobServiceClient.ListJobs, req)
			if err != nil {
				yield(Job{}, err)
				return
			}
			for _, j := range m.GetJobs() {
				if !yield(jobFromWire(j), nil) {
					return
				}
			}
			if req.Cursor = m.GetCursor(); req.Cursor == "" {
				return
			}
		}
	}
}

// CancelJob ends a job soon. What it has changed stays changed. A job counts in batches of 100 orchestrations, or
// 800 if it is large, so the counts of a canceled job lack the batch that was in progress.
func (c *Client) CancelJob(ctx context.Context, id string) error {
	what := c.general("job", "cancel job %q", id)
	what.identity = true
	_, err := ask(ctx, c, what, reprisev1.NewJobServiceClient, reprisev1.JobServiceClient.CancelJob, &reprisev1.CancelJobRequest{JobId: id})
	return err
}

func jobFromWire(m *reprisev1.Job) Job {
	j := Job{
		ID: m.GetId(), Filter: wire.Filter(m.GetFilter()), Change: wire.Change(m.GetChange()), Caller: m.GetCaller(),
		Status: history.Status(m.GetStatus()), Created: wire.Time(m.GetCreated()), Completed: wire.Time(m.GetCompleted()),
		Matched: m.GetMatched(), Done: m.GetDone(), Skipped: m.GetSkipped(), Failed: m.GetFailed(), Failures: m.GetFailures(), Error: m.GetError(),
	}
	for id, plan := range m.GetPlans() {
		if j.Plans == nil {
			j.Plans = make(map[history.InstanceID]*history.Plan)
		}
		j.Plans[history.InstanceID(id)] = wire.Plan(plan)
	}
	return j
}
