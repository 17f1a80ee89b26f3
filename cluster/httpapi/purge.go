package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// purgeWait is how long a request waits until all instances that match are purged.
const purgeWait = 20 * time.Second

var errNoneMatched = fmt.Errorf("%w: no instance that has ended matches", leader.ErrNotFound)

// purged is the result of a purge.
type purged struct {
	Deleted int64              `json:"instancesDeleted"`
	Job     history.InstanceID `json:"jobId,omitempty"` // only while it goes on
}

func (h *Handler) purge(ctx context.Context, c *call) (answer, error) {
	n, err := h.node.Purge(ctx, leader.PurgeRequest{Instance: c.ref}, false)
	return found(purged{Deleted: n}), err
}

// purgeMatching purges with a job, which goes on if the caller or this node goes away.
func (h *Handler) purgeMatching(ctx context.Context, c *call) (answer, error) {
	filter, err := c.query.purgeFilter()
	if err != nil {
		return answer{}, err
	}
	id := history.InstanceID(newID())
	matched, err := h.node.StartJob(ctx, cluster.JobRequest{
		ID: id, Execution: history.ExecutionID(newID()), Hub: c.ref.Hub, Filter: filter, Change: history.Change{Action: history.Purge},
		Caller: access.CallerOf(ctx).Name, Confirmed: true, Identity: leader.RequestIdentity{ID: string(id), Sent: time.Now()},
	})
	if err != nil {
		return answer{}, fmt.Errorf("purge instances: %w", err)
	}
	c.about.Job = fmt.Sprintf("%s: %s %d instances", id, history.Purge, matched)
	if _, _, err := h.await(c, leader.InstanceRef{Hub: jobs.Hub, ID: id}, "", purgeWait); err != nil {
		return answer{}, err
	}
	job, err := h.node.Job(ctx, c.ref.Hub, id)
	if err != nil {
		return answer{}, fmt.Errorf("read job %s, which purges the instances: %w", id, err)
	}
	return purgeResult(job)
}

func (q *query) purgeFilter() (history.Filter, error) {
	// If a misspelled filter were ignored, the purge would delete too much.
	q.only("createdTimeFrom", "createdTimeTo", "runtimeStatus", "instanceIdPrefix", "taskHub", "connection", "code")
	f := q.filter()
	switch {
	case q.err != nil:
		return f, q.err
	case f.Created.From.IsZero():
		return f, invalid("a purge of many instances needs the parameter createdTimeFrom")
	case len(f.Status) > 0 && !slices.ContainsFunc(f.Status, history.Status.Ended):
		return f, errNoneMatched
	}
	return f, nil
}

func purgeResult(job jobs.View) (answer, error) {
	switch done := job.Progress.Done; {
	case !job.Status.Ended():
		return answer{status: http.StatusAccepted, body: purged{done, job.ID}}, nil
	case job.Status != history.Completed || job.Progress.Failed > 0:
		return answer{}, fmt.Errorf("job %s purged only %d of %d instances; \"reprise job\" says why", job.ID, done, job.Matched)
	case done == 0:
		return answer{}, errNoneMatched
	default:
		return found(purged{Deleted: done}), nil
	}
}
