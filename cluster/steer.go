package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Suspend keeps the code of an instance from running until [Node.Resume].
func (n *Node) Suspend(ctx context.Context, req leader.SuspendRequest) error {
	_, err := invoke(ctx, n.router, suspendRequest, req)
	return err
}

// Resume lets the code of a suspended instance run again.
func (n *Node) Resume(ctx context.Context, req leader.ResumeRequest) error {
	_, err := invoke(ctx, n.router, resumeRequest, req)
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
	start, err := invoke(ctx, n.router, originRequest, origin)
	if err != nil {
		return leader.StartAnswer{}, err
	}
	start.Instance.ID, start.Execution, start.Identity = req.As, req.Execution, req.Identity
	if !inPlace {
		start.Replaces, start.Reuse = "", leader.ReusePolicy{}
		return n.StartInstance(ctx, start)
	}
	start.Reuse = leader.DefaultReuse()
	if req.Run != "" {
		start.Replaces = req.Run
	}
	a, err := n.StartInstance(ctx, start)
	if errors.Is(err, leader.ErrExists) {
		err = fmt.Errorf("%w; restart it under a new ID, or terminate it first", leader.ErrNotEnded)
	}
	return a, err
}

var (
	suspendRequest = request[leader.SuspendRequest, struct{}]{
		method:   "instance/suspend",
		feature:  "a suspended instance",
		instance: func(q leader.SuspendRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.SuspendRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.SuspendRequest) (struct{}, error) {
			return struct{}{}, l.Suspend(ctx, q)
		},
	}
	resumeRequest = request[leader.ResumeRequest, struct{}]{
		method:   "instance/resume",
		feature:  "a suspended instance",
		instance: func(q leader.ResumeRequest) leader.InstanceRef { return q.Instance },
		identity: func(q *leader.ResumeRequest) *leader.RequestIdentity { return &q.Identity },
		call: func(l *leader.Leader, ctx context.Context, q leader.ResumeRequest) (struct{}, error) {
			return struct{}{}, l.Resume(ctx, q)
		},
	}
	originRequest = request[leader.OriginRequest, leader.StartRequest]{
		method:   "instance/origin",
		feature:  "a restart",
		instance: func(q leader.OriginRequest) leader.InstanceRef { return q.Instance },
		call:     (*leader.Leader).Origin,
	}
)
