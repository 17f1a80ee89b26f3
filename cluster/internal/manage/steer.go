package manage

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// Suspend keeps the code of an instance from running until [Runs.Resume]. Below [history.FamilyLevel], it suspends no
// children, like the nodes of the previous release.
func (rs *Runs) Suspend(ctx context.Context, req api.SuspendRequest) error {
	if err := rs.router.AwaitLayout(ctx); err != nil {
		return err
	}
	recurse, err := rs.recurses(ctx, req.Instance, req.Recurse)
	if err != nil {
		return err
	}
	req.Recurse = recurse && rs.suspendsFamilies()
	_, err = route.Suspend.Invoke(ctx, rs.router, req)
	return err
}

// recurses reports whether a request covers the children of an instance. For a batch, it always does.
func (rs *Runs) recurses(ctx context.Context, ref api.InstanceRef, asked bool) (bool, error) {
	if asked {
		return true, nil
	}
	return rs.trees.InBatch(ctx, ref)
}

// suspendsFamilies reports whether all nodes can suspend the children of an instance with it.
func (rs *Runs) suspendsFamilies() bool { return rs.layouts.FormatLevel() >= history.FamilyLevel }

// limitToFormatLevel returns what a change does at the format level of the cluster. The node must have a layout.
func (rs *Runs) limitToFormatLevel(c history.Change) history.Change {
	c.Recursive = c.Recursive && (c.Action != history.Suspend || rs.suspendsFamilies())
	return c
}

// Resume lets the code of a suspended instance run again.
func (rs *Runs) Resume(ctx context.Context, req api.ResumeRequest) error {
	_, err := route.Resume.Invoke(ctx, rs.router, req)
	return err
}

// Terminate ends an instance without running its code. With Recurse, it returns when all sub-orchestrations
// have ended, too, even if the instance had ended before. After an error, some may still run; repeat the call.
func (rs *Runs) Terminate(ctx context.Context, req api.TerminateRequest) (err error) {
	if req.Recurse, err = rs.recurses(ctx, req.Instance, req.Recurse); err != nil {
		return err
	}
	return rs.trees.Terminate(ctx, req)
}

// Purge deletes an orchestration that has ended, or an entity that is not in use, and returns how many
// instances it has deleted. With children, it first deletes the sub-orchestrations that the instance has
// started, at any depth, also below runs that are gone, and those of the runs that it has replaced.
// Those that have not ended stay, with their own. Without children, it still deletes the batches of the instance.
//
// The children come first, so that a repeated request finds those that are left. Each has an identity that
// belongs to the request, so the number is right even then. Errors: [local.ErrNeedsUpgrade], [family.ErrInBatch], and
// those of [leader.Leader.Purge].
func (rs *Runs) Purge(ctx context.Context, req api.PurgeRequest, children bool) (int64, error) {
	return rs.trees.Purge(ctx, req, children)
}
