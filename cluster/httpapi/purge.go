package httpapi

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/purgejob"
	"github.com/reprise-run/reprise/history"
)

// purgeWait is how long a request waits until all instances that match are purged.
const purgeWait = 20 * time.Second

var errNoneMatched = fmt.Errorf("%w: no instance matches that has ended and has no steps to check", api.ErrNotFound)

// purged is the result of a purge.
type purged struct {
	Deleted int64              `json:"instancesDeleted"`
	Job     history.InstanceID `json:"jobId,omitempty"` // only while it goes on
}

func (h *Handler) purge(ctx context.Context, c *call) (answer, error) {
	n, err := h.node.Runs().Purge(ctx, api.PurgeRequest{Instance: c.ref}, false)
	return found(purged{Deleted: n}), err
}

// purgeMatching purges with a job, which goes on if the caller or this node goes away.
func (h *Handler) purgeMatching(ctx context.Context, c *call) (answer, error) {
	filter, err := c.query.purgeFilter()
	if err != nil {
		return answer{}, err
	}
	result, err := purgejob.Run(ctx, h.node.Repairs(), purgejob.Request{
		Hub: c.ref.Hub, Filter: filter, Identity: api.NewIdentity(), Execution: history.ExecutionID(api.NewID()),
		Wait: func(job api.InstanceRef, matched int64) error {
			c.about.Job = fmt.Sprintf("%s: %s %d instances", job.ID, history.Purge, matched)
			_, _, err := h.await(c, job, "", purgeWait)
			return err
		},
	})
	if err != nil {
		return answer{}, err
	}
	return purgeAnswer(result)
}

func (q *query) purgeFilter() (history.Filter, error) {
	// If a misspelled filter were ignored, the purge would delete too much.
	q.only("createdTimeFrom", "createdTimeTo", "runtimeStatus", "instanceIdPrefix", "where", "release", "taskHub", "connection", "code")
	q.notEmpty("createdTimeTo", "runtimeStatus", "instanceIdPrefix", "taskHub")
	f := q.filter()
	switch {
	case q.err != nil:
		return f, q.err
	case f.Created.From.IsZero():
		return f, invalid("a purge of many instances needs the parameter createdTimeFrom")
	}
	return f, nil
}

func purgeAnswer(r purgejob.Result) (answer, error) {
	switch {
	case r.Running != "":
		return answer{status: http.StatusAccepted, body: purged{r.Deleted, r.Running}}, nil
	case r.Deleted == 0:
		return answer{}, errNoneMatched
	}
	return found(purged{Deleted: r.Deleted}), nil
}
