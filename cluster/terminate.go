package cluster

import (
	"context"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Terminate ends an instance without running its code.
func (n *Node) Terminate(ctx context.Context, req leader.TerminateRequest) error {
	if req.Strict {
		if err := n.layouts.NeedsLevel(layout.WorkerLevel, "a termination that spares critical sections"); err != nil {
			return err
		}
	}
	if _, err := route.Terminate.Invoke(ctx, n.router, req); err != nil || !req.Recurse {
		return err
	}
	in, err := n.Status(ctx, leader.StatusRequest{Instance: req.Instance, Run: req.Run})
	if err != nil || !in.OnWorker || in.Status != history.Terminated {
		return unlessGone(err)
	}
	return n.terminateBelow(ctx, req)
}

// terminateBelow terminates all that still runs below an instance that has ended. Leaders pass a termination
// on only to children that are awaited. The Durable Task SDKs also expect it to reach those that a finished
// child has left behind. It walks the tree as a purge does, but deletes nothing.
func (n *Node) terminateBelow(ctx context.Context, req leader.TerminateRequest) error {
	finder := childFinder{node: n}
	walk := treePurge{
		children: func(ctx context.Context, of leader.PurgeRequest, from int64) ([]leader.PurgeRequest, int64, error) {
			if of.Parent != "" && from == 0 {
				if err := n.terminateChild(ctx, of, req.Reason); err != nil {
					return nil, 0, unlessGone(err)
				}
			}
			return finder.purgesOfChildren(ctx, of, from)
		},
		purge:   func(context.Context, leader.PurgeRequest) (int64, error) { return 0, nil },
		helpers: make(chan struct{}, purgedAtOnce-1),
	}
	_, err := walk.run(ctx, leader.PurgeRequest{Instance: req.Instance, Run: req.Run})
	return err
}

// terminateChild terminates a child, unless another instance has its ID.
func (n *Node) terminateChild(ctx context.Context, child leader.PurgeRequest, reason history.Payload) error {
	in, err := n.Status(ctx, leader.StatusRequest{Instance: child.Instance})
	if err != nil || in.Status.Ended() || !child.IsChild(in.Parent) {
		return err
	}
	_, err = route.Terminate.Invoke(ctx, n.router, leader.TerminateRequest{Instance: child.Instance, Reason: reason, Recurse: true})
	return err
}
