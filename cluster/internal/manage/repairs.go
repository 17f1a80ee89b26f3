package manage

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/admission"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/memory"
)

// Repairs does what operators do after trouble: rewind, fork, restart, retry and resolve. It previews each change,
// and makes it for many runs as a job.
type Repairs struct {
	runs *Runs
	flow *Flow

	memory    memory.Budget
	layouts   *local.Layouts
	router    *route.Router
	admission *admission.Gate
	code      *dispatch.Code
	trees     *family.Trees
}

// repairActivities retries or resolves the activities of an instance that wait for their next attempt. The error is
// [api.ErrStale] if it has none.
func (rp *Repairs) repairActivities(ctx context.Context, c history.Change, of api.InstanceRef, who api.RequestIdentity) error {
	changed, seen := false, make(map[int32]bool)
	for more := true; more; {
		f, err := rp.forecast(ctx, api.ForecastRequest{Instance: of, Action: history.Resolve, Activity: c.Activity})
		if err != nil {
			return err
		}
		more = false
		for _, task := range f.Failing {
			if seen[task] { // it has failed again
				continue
			}
			seen[task], more = true, f.MoreFailing
			one := who
			one.ID = fmt.Sprintf("%s#%d", who.ID, task)
			err := rp.repairActivity(ctx, c, api.PendingActivity{Instance: of, TaskID: task}, one)
			if err != nil && !errors.Is(err, api.ErrStale) {
				return err
			}
			changed = changed || err == nil
		}
	}
	if !changed {
		return api.ErrStale
	}
	return nil
}

// repairActivity retries or resolves one activity, as a job's change says.
func (rp *Repairs) repairActivity(ctx context.Context, c history.Change, a api.PendingActivity, who api.RequestIdentity) error {
	if c.Action == history.RetryNow {
		return rp.RetryNow(ctx, api.RetryNowRequest{Activity: a, Identity: who})
	}
	req := api.ResolveRequest{Activity: a, Result: history.Payload(c.Data), Identity: who}
	if c.Data == nil {
		req.Failure = &history.Failure{Type: "error", Message: c.Reason}
	}
	return rp.Resolve(ctx, req)
}

// LetFail lets an instance fail that is parked instead. Errors: those of [leader.Leader.LetFail].
func (rp *Repairs) LetFail(ctx context.Context, req api.LetFailRequest) error {
	_, err := route.LetFail.Invoke(ctx, rp.router, req)
	return err
}

// RetryNow lets the next attempt of an activity begin now. It returns when that is committed.
// Errors: those of [leader.Leader.RetryNow].
func (rp *Repairs) RetryNow(ctx context.Context, req api.RetryNowRequest) error {
	if req.Activity.TaskID == history.NoID {
		return rp.code.Warden.Retry(ctx, req.Activity.Instance, req.Activity.Run)
	}
	_, err := route.RetryNow.Invoke(ctx, rp.router, req)
	return err
}

// Resolve ends a pending activity by hand. It returns when that is committed. Errors:
// those of [leader.Leader.Resolve].
func (rp *Repairs) Resolve(ctx context.Context, req api.ResolveRequest) error {
	_, err := route.Resolve.Invoke(ctx, rp.router, req)
	if ref := req.Activity.Instance; err == nil && ref.ID.IsEntity() {
		rp.code.Warden.Resolved(ref)
	}
	return err
}
