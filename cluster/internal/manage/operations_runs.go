package manage

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

func (m *Rooms) bindSteering(h api.Handlers) {
	api.Bind(h, api.Cancel, func(ctx context.Context, c api.Call, p api.ReasonParams) (api.None, error) {
		return api.None{}, m.Runs.Cancel(ctx, api.CancelRequest{Instance: c.Instance(p.ID), Run: c.Run, Reason: p.Reason, Identity: c.Identity})
	})
	api.Bind(h, api.Terminate, func(ctx context.Context, c api.Call, p api.TerminateParams) (api.None, error) {
		return api.None{}, m.Runs.Terminate(ctx, api.TerminateRequest{
			Instance: c.Instance(p.ID), Run: c.Run, Reason: history.Payload(p.Reason), Recurse: !p.WithoutChildren, Identity: c.Identity,
		})
	})
	api.Bind(h, api.Suspend, func(ctx context.Context, c api.Call, p api.SuspendParams) (api.None, error) {
		return api.None{}, m.Runs.Suspend(ctx, api.SuspendRequest{
			Instance: c.Instance(p.ID), Run: c.Run, Reason: p.Reason, Recurse: !p.WithoutChildren, Identity: c.Identity,
		})
	})
	api.Bind(h, api.Resume, func(ctx context.Context, c api.Call, p api.ReasonParams) (api.None, error) {
		return api.None{}, m.Runs.Resume(ctx, api.ResumeRequest{Instance: c.Instance(p.ID), Run: c.Run, Reason: p.Reason, Identity: c.Identity})
	})
	api.Bind(h, api.Tag, func(ctx context.Context, c api.Call, p api.TagParams) (api.None, error) {
		return api.None{}, m.Runs.Tag(ctx, api.TagRequest{Instance: c.Instance(p.ID), Run: c.Run, Change: p.TagChange, Identity: c.Identity})
	})
	api.Bind(h, api.Rewind, func(ctx context.Context, c api.Call, p api.RewindParams) (api.None, error) {
		return api.None{}, m.Repairs.Rewind(ctx, api.RewindRequest{
			Instance: c.Instance(p.ID), Run: c.Run, Reason: p.Reason, Undone: p.Undone, Guard: p.Guard, Identity: c.Identity,
		})
	})
	api.Bind(h, api.Restart, func(ctx context.Context, c api.Call, p api.RestartParams) (api.OneInstance, error) {
		var undone history.Undone
		if p.AllowRepeats {
			undone = undone.AllowRepeats()
		}
		req := anewRequest(c, p.ID, p.NewID, undone)
		if p.NewID == "" && !p.RandomID {
			req.As = p.ID
		}
		_, err := m.Repairs.Restart(ctx, req)
		return api.OneInstance{ID: req.As}, err
	})
	api.Bind(h, api.Fork, func(ctx context.Context, c api.Call, p api.ForkParams) (api.Forked, error) {
		req := anewRequest(c, p.ID, p.NewID, p.Undone)
		req.Event, req.Guard = p.Event, p.Guard
		event, err := m.Repairs.Fork(ctx, req)
		return api.Forked{ID: req.As, Event: int(event)}, err
	})
	api.Bind(h, api.Purge, func(ctx context.Context, c api.Call, p api.PurgeParams) (api.Purged, error) {
		n, err := m.Runs.Purge(ctx, api.PurgeRequest{Instance: c.Instance(p.ID), Run: c.Run, Identity: c.Identity}, p.Recursive)
		return api.Purged{Count: n}, err
	})
}

// tagLevel is the format level from which a record says which tags an operator has changed.
const tagLevel = 8

var tagRoute = route.DeclareChange("instance/tag", (*leader.Leader).Tag, func(q *api.TagRequest) (api.InstanceRef, *api.RequestIdentity) {
	return q.Instance, &q.Identity
})

// Tag changes the tags of an orchestration. Errors: [local.ErrNeedsUpgrade], and those of [leader.Leader.Tag].
func (rs *Runs) Tag(ctx context.Context, req api.TagRequest) error {
	if err := rs.router.AwaitLayout(ctx); err != nil {
		return err
	}
	if rs.layouts.FormatLevel() < tagLevel {
		return fmt.Errorf("%w: tags can be changed by hand from format level %d on", local.ErrNeedsUpgrade, tagLevel)
	}
	_, err := tagRoute.Invoke(ctx, rs.router, req)
	return err
}

func anewRequest(c api.Call, of, as history.InstanceID, undone history.Undone) AnewRequest {
	req := AnewRequest{Instance: c.Instance(of), Run: c.Run, Undone: undone, Execution: newExecutionID(), Identity: c.Identity}
	req.As = cmp.Or(as, req.GeneratedID())
	return req
}

// GeneratedID returns As for a caller that has chosen none. Undone and Identity must be set.
func (r AnewRequest) GeneratedID() history.InstanceID {
	if !r.Undone.AllowsRepeats() {
		return preview.CopyID(r.Instance.ID)
	}
	return copyID(api.Call{Identity: cmp.Or(r.Identity, api.NewIdentity())}, r.Instance.ID)
}

// copyID returns an ID for the restart or the fork of an instance. A repeated request gets the same one, and so finds
// what it has started.
func copyID(c api.Call, of history.InstanceID) history.InstanceID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q", of, c.Identity.ID))
	return history.InstanceID(hex.EncodeToString(sum[:16]))
}

func newExecutionID() history.ExecutionID { return history.ExecutionID(api.NewID()) }

func (m *Rooms) bindRepairs(h api.Handlers) {
	api.Bind(h, api.RetryActivity, func(ctx context.Context, c api.Call, p api.TaskParams) (api.None, error) {
		activity, err := pendingActivity(c, p)
		if err == nil {
			err = m.Repairs.RetryNow(ctx, api.RetryNowRequest{Activity: activity, Identity: c.Identity})
		}
		return api.None{}, err
	})
	api.Bind(h, api.ResolveActivity, func(ctx context.Context, c api.Call, p api.ResolveParams) (api.None, error) {
		req, err := resolveRequest(c, p)
		if err == nil {
			err = m.Repairs.Resolve(ctx, req)
		}
		return api.None{}, err
	})
	api.Bind(h, api.LetFail, func(ctx context.Context, c api.Call, p api.AnyInstance) (api.None, error) {
		return api.None{}, m.Repairs.LetFail(ctx, api.LetFailRequest{Instance: c.Instance(p.ID), Run: c.Run, Identity: c.Identity})
	})
}

func pendingActivity(c api.Call, p api.TaskParams) (a api.PendingActivity, err error) {
	if p.ID.IsEntity() && p.TaskID() != history.NoID {
		err = fmt.Errorf("%w: an entity has no activities; leave the task out", api.ErrInvalid)
	}
	return api.PendingActivity{Instance: c.Instance(p.ID), Run: c.Run, TaskID: p.TaskID()}, err
}

func resolveRequest(c api.Call, p api.ResolveParams) (req api.ResolveRequest, err error) {
	if succeeds := p.Result != nil || p.NoResult; succeeds == (p.Failure != nil) || p.Result != nil && p.NoResult {
		return req, fmt.Errorf("%w: give one of result, noResult and failure", api.ErrInvalid)
	}
	req = api.ResolveRequest{Result: history.Payload(p.Result), Failure: p.Failure, Identity: c.Identity}
	req.Activity, err = pendingActivity(c, p.TaskParams)
	return req, err
}

func (m *Rooms) bindPreviews(h api.Handlers) {
	api.Bind(h, api.PreviewChange, func(ctx context.Context, c api.Call, p api.PreviewParams) (history.Preview, error) {
		return forCaller(ctx, c, p.Action)(m.Repairs.previewChange(ctx, c.Instance(p.ID), p.WithDefaults(), p.NewID))
	})
	api.Bind(h, api.PreviewRetry, func(ctx context.Context, c api.Call, p api.TaskParams) (history.Preview, error) {
		activity, err := pendingActivity(c, p)
		if err != nil {
			return history.Preview{}, err
		}
		return forCaller(ctx, c, history.RetryNow)(m.Repairs.PreviewRetry(ctx, activity.Instance, activity.TaskID))
	})
	api.Bind(h, api.PreviewResolve, func(ctx context.Context, c api.Call, p api.ResolveParams) (history.Preview, error) {
		req, err := resolveRequest(c, p)
		if err != nil {
			return history.Preview{}, err
		}
		return forCaller(ctx, c, history.Resolve)(m.Repairs.previewResolve(ctx, req))
	})
	api.Bind(h, api.GetRefusals, func(ctx context.Context, c api.Call, p api.OneInstance) (api.Refusals, error) {
		all, err := m.Repairs.Refusals(ctx, c.Instance(p.ID))
		if err != nil {
			return api.Refusals{}, err
		}
		for _, action := range history.JobActions() {
			if text := cmp.Or(all[action], missingRole(ctx, c, action)); text != "" {
				all[action] = text
			}
		}
		return api.Refusals{ByAction: all}, nil
	})
}

// forCaller returns a function that refuses an action in its preview if the caller lacks the role for it.
func forCaller(ctx context.Context, c api.Call, action history.Action) func(history.Preview, error) (history.Preview, error) {
	return func(p history.Preview, err error) (history.Preview, error) {
		p.Refusal = cmp.Or(p.Refusal, missingRole(ctx, c, action))
		return p, err
	}
}

// missingRole says which role the caller lacks for an action. Empty: none.
func missingRole(ctx context.Context, c api.Call, action history.Action) string {
	if need := api.NeedOf(action); !access.May(ctx, need, string(c.Hub)) {
		return need.Refusal(c.Hub)
	}
	return ""
}
