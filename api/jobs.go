package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// The operations on jobs, which change many orchestrations.
var (
	StartJob = declare[JobParams, StartedJob](Operation{
		Name: "StartJob", Need: Operator, Effect: Deletes,
		Summary: "Changes all orchestrations that fit a filter and were created before the call; a purge needs the role administer.",
	})
	PreviewJob = declare[JobPreviewParams, JobPreview](Operation{
		Name: "PreviewJob", Need: Reader, Slow: true,
		Summary: "Says which orchestrations a job would change, and whether it would start.",
	})
	GetJob = declare[OneJob, Job](Operation{
		Name: "GetJob", Need: Reader,
		Summary: "Says how far a job is.",
	})
	ListJobs = declare[JobListParams, JobList](Operation{
		Name: "ListJobs", Need: Reader,
		Summary: "Returns a page of the jobs of a task hub, newest first.",
	})
	CancelJob = declare[OneJob, None](Operation{
		Name: "CancelJob", Need: Operator, Effect: Changes,
		Summary: "Ends a job soon; what it has changed stays changed.",
	})
)

// JobParams is the request of [StartJob].
type JobParams struct {
	Filter history.Filter `json:"filter,omitzero"`
	// All must be set if the filter is empty, so that a forgotten one changes nothing.
	All bool `json:"all,omitempty"`
	history.Change
	// AnyNumber lets the job change any number of orchestrations. Without it or Expected, more than 100 are refused.
	AnyNumber bool `json:"anyNumber,omitempty"`
	// Expected lets the job change so many orchestrations. If another number matches, it does not start.
	Expected *int64 `json:"expected,omitempty"`
}

// Need returns what the action needs for a single orchestration.
func (p JobParams) Need() Need { return NeedOf(p.Action) }

// JobPreviewParams is the request of [PreviewJob].
type JobPreviewParams struct {
	JobParams
	// MaxPlans is for how many orchestrations, the newest first, the plans are summed up. 0: 1000.
	MaxPlans int64 `json:"maxPlans,omitempty"`
}

// Need returns [Reader], whatever the action is.
func (JobPreviewParams) Need() Need { return Reader }

// JobPreview is the answer of [PreviewJob].
type JobPreview struct {
	// Refusal says why the job would not start. Empty: it would.
	Refusal string `json:"refusal,omitempty"`
	// Consequences say what the job would do, in sentences for people.
	Consequences []string `json:"consequences,omitempty"`
	// Filter lists the orchestrations. It has only the statuses that the action can change.
	Filter  history.Filter `json:"filter"`
	Matched int64          `json:"matched"`
	// Skipped counts those of them that the job would leave alone: let-fail those that are not parked for a panic, and
	// a purge those with steps to check, and a rewind those without its step, as far as their plans were read.
	Skipped int64 `json:"skipped,omitempty"`
	// Rewinds is set for a rewind, a restart or a fork.
	Rewinds *RewindSummary `json:"rewinds,omitempty"`
}

// Changes returns how many orchestrations the job would change, as far as that is known.
func (p JobPreview) Changes() int64 {
	if n := p.Rewinds; n != nil {
		return max(p.Matched-n.Checked, 0) + n.Accepted + n.WithParent
	}
	return max(p.Matched-p.Skipped, 0)
}

// StartedJob is the answer of [StartJob].
type StartedJob struct {
	ID string `json:"jobId"`
	// Matched is how many orchestrations match now.
	Matched int64 `json:"matched"`
}

// OneJob is a request that only names a job.
type OneJob struct {
	ID string `json:"jobId"`
}

// JobListParams is the request of [ListJobs].
type JobListParams struct {
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// JobList is a page of jobs.
type JobList struct {
	Jobs []Job `json:"jobs,omitempty"`
	// Cursor asks for the next page. It is empty on the last page.
	Cursor string `json:"cursor,omitempty"`
}

// Job changes many orchestrations, in the cluster. It goes on without its caller.
type Job struct {
	ID     string         `json:"jobId"`
	Filter history.Filter `json:"filter"`
	history.Change
	// Caller is who started it, as in the audit log. Empty: that is not known.
	Caller string `json:"caller,omitempty"`
	// Status is Completed if the job has come to its end, and no orchestration has Failed. If one has, it is Failed.
	Status  history.Status `json:"status"`
	Created time.Time      `json:"created"`
	// Completed is zero if it has not ended.
	Completed time.Time `json:"completed,omitzero"`
	// Matched is how many orchestrations matched when the job was started.
	Matched int64 `json:"matched"`
	Done    int64 `json:"done"`
	// Below counts the sub-orchestrations that were purged with their parents.
	Below int64 `json:"below,omitempty"`
	// Skipped ones were gone when their turn came, had another status, or were left to their parents. A purge also
	// skips those with steps to check, and a rewind those without its step.
	Skipped int64 `json:"skipped"`
	Failed  int64 `json:"failed"`
	// Failures describes the first of those that Failed.
	Failures []string `json:"failures,omitempty"`
	// Plans say why the first rewinds, restarts or forks were refused. Each has its objections, and the first steps that need a decision.
	Plans map[history.InstanceID]*history.Plan `json:"plans,omitempty"`
	// Error is why the job ended early.
	Error string `json:"error,omitempty"`
}

// EndedEarly reports whether the job has ended before it came to all orchestrations. It has then not counted its last page.
func (j Job) EndedEarly() bool {
	return j.Status.Ended() && j.Status != history.Completed && (j.Status != history.Failed || j.Error != "")
}
