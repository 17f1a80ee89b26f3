package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/crashes"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Suspend keeps the code of an instance from running until [Node.Resume]. Below [history.FamilyLevel], it suspends no
// children, like the nodes of the previous release.
func (n *Node) Suspend(ctx context.Context, req leader.SuspendRequest) error {
	if err := n.router.AwaitLayout(ctx); err != nil {
		return err
	}
	req.Recurse = req.Recurse && n.suspendsFamilies()
	_, err := route.Suspend.Invoke(ctx, n.router, req)
	return err
}

func (n *Node) suspendsFamilies() bool { return n.layouts.FormatLevel() >= history.FamilyLevel }

// atLevel returns what a change does at the format level of the cluster. The node must have a layout.
func (n *Node) atLevel(c history.Change) history.Change {
	c.Recursive = c.Recursive && (c.Action != history.Suspend || n.suspendsFamilies())
	return c
}

// Resume lets the code of a suspended instance run again.
func (n *Node) Resume(ctx context.Context, req leader.ResumeRequest) error {
	_, err := route.Resume.Invoke(ctx, n.router, req)
	return err
}

// LetFail lets an instance fail that is parked instead. Errors: those of [leader.Leader.LetFail].
func (n *Node) LetFail(ctx context.Context, req leader.LetFailRequest) error {
	_, err := route.LetFail.Invoke(ctx, n.router, req)
	return err
}

// RestartRequest starts an instance again, with its old input.
type RestartRequest struct {
	Instance leader.InstanceRef
	Run      leader.Run
	// As is the ID of the new instance. If it is that of the old one, the new one replaces it.
	As        history.InstanceID
	Execution history.ExecutionID
	Identity  leader.RequestIdentity
}

// Restart starts an instance again; see [leader.Leader.Origin]. An instance that has not ended can be
// restarted only under another ID.
//
// The request takes effect once: the partition of the new instance remembers the start. If a copy of
// the request comes after that, it reads what the first copy started, but starts nothing.
func (n *Node) Restart(ctx context.Context, req RestartRequest) (leader.StartAnswer, error) {
	inPlace := req.As == req.Instance.ID
	origin := leader.OriginRequest{Instance: req.Instance, Run: req.Run}
	if inPlace {
		origin.Run = "" // an earlier copy may have replaced that run; the start checks it
	}
	start, err := route.Origin.Invoke(ctx, n.router, origin)
	if err != nil {
		return leader.StartAnswer{}, err
	}
	start.Instance.ID, start.Execution, start.Identity = req.As, req.Execution, req.Identity
	start.Replaces, start.Reuse = cmp.Or(req.Run, start.Replaces), leader.DefaultReuse()
	if !inPlace {
		start.Replaces, start.Reuse = "", leader.ReusePolicy{}
	}
	again, err := n.reopening(ctx, req.Instance, req.As, false)
	if err != nil {
		return leader.StartAnswer{}, err
	}
	var a leader.StartAnswer
	err = again.Do(ctx, req.Identity, func() (err error) {
		if start.Scheduled = again.Scheduled; again.Refusal != "" {
			start.Replaces = leader.Run(req.Execution) // so only the repetition of a start succeeds
		}
		a, err = n.StartInstance(ctx, start)
		switch {
		case again.Refusal != "" && (errors.Is(err, leader.ErrReplaced) || errors.Is(err, leader.ErrNotFound)):
			err = &scheduleError{again.Refusal, leader.ErrNotEnded}
		case inPlace && errors.Is(err, leader.ErrExists):
			err = fmt.Errorf("%w; restart it under a new ID, or terminate it first", leader.ErrNotEnded)
		}
		return err
	})
	return a, err
}

// RetryNow lets the next attempt of an activity begin now. It returns when that is committed.
// Errors: those of [leader.Leader.RetryNow].
func (n *Node) RetryNow(ctx context.Context, req leader.RetryNowRequest) error {
	if req.Activity.TaskID == history.NoID {
		return n.retryHeld(ctx, req.Activity)
	}
	_, err := route.RetryNow.Invoke(ctx, n.router, req)
	return err
}

// Resolve ends a pending activity by hand. It returns when that is committed. Errors:
// those of [leader.Leader.Resolve].
func (n *Node) Resolve(ctx context.Context, req leader.ResolveRequest) error {
	_, err := route.Resolve.Invoke(ctx, n.router, req)
	if ref := req.Activity.Instance; err == nil && ref.ID.IsEntity() { // the operations behind it get a try
		entity, _ := ref.ID.Entity()
		n.code.guard.Retry(crashes.Subject{Name: "@" + entity, Hub: ref.Hub, Instance: ref.ID})
	}
	return err
}

// Terminate ends an instance without running its code. With Recurse, it returns when all sub-orchestrations
// have ended, too, even if the instance had ended before. After an error, some may still run; repeat the call.
func (n *Node) Terminate(ctx context.Context, req leader.TerminateRequest) error {
	return n.trees.Terminate(ctx, req)
}

// Purge deletes an orchestration that has ended, or an entity that is not in use, and returns how many
// instances it has deleted. With children, it first deletes the sub-orchestrations that the instance has
// started, at any depth, also below runs that are gone, and those of the runs that it has replaced.
// Those that have not ended stay, with their own.
//
// The children come first, so that a repeated request finds those that are left. Each has an identity that
// belongs to the request, so the number is right even then. Errors: [ErrNeedsUpgrade], and those of
// [leader.Leader.Purge].
func (n *Node) Purge(ctx context.Context, req leader.PurgeRequest, children bool) (int64, error) {
	return n.trees.Purge(ctx, req, children)
}
