package family

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/reprise-run/reprise/cluster/internal/preview"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition/leader"
)

// Terminate ends an instance, and with Recurse all below it. Node.Terminate of package cluster has the contract.
func (ts *Trees) Terminate(ctx context.Context, req leader.TerminateRequest) error {
	if err := ts.Router.AwaitLayout(ctx); err != nil {
		return err
	}
	if req.Strict {
		if err := ts.Layouts.NeedsLevel(layout.WorkerLevel, "a termination that spares critical sections"); err != nil {
			return err
		}
	}
	if !req.Recurse || !ts.Layouts.AtLevel(layout.ManagementLevel) { // nodes below it cannot search
		_, err := route.Terminate.Invoke(ctx, ts.Router, req)
		return err
	}
	run, err := ts.terminateRoot(ctx, req)
	if err != nil || run == "" {
		return err
	}
	// Leaders pass a termination on only to children that are awaited.
	below := descent{trees: ts, ends: true, running: func(ctx context.Context, m member) error {
		_, err := route.Terminate.Invoke(ctx, ts.Router, leader.TerminateRequest{Instance: m.ref, Run: leader.Run(m.first), Reason: req.Reason, Recurse: true})
		return err
	}}
	if err := below.run(ctx, req.Instance, run); err != nil {
		return fmt.Errorf("it has ended, but sub-orchestrations may still run: %w", err)
	}
	return nil
}

// terminateRoot terminates an instance, and returns which run that was, if that is known. Leaders below
// [layout.RolloutLevel] do not say so. Then it is the present run, also if the request is repeated after a restart.
func (ts *Trees) terminateRoot(ctx context.Context, req leader.TerminateRequest) (leader.Run, error) {
	if ts.Layouts.AtLevel(layout.RolloutLevel) {
		return route.TerminateRun.Invoke(ctx, ts.Router, req)
	}
	for anyRun := req.Run == ""; ; {
		if anyRun {
			origin, err := route.Origin.Invoke(ctx, ts.Router, leader.OriginRequest{Instance: req.Instance})
			if err != nil && !errors.Is(err, leader.ErrNotFound) {
				return "", err
			}
			req.Run = origin.Replaces
		}
		_, err := route.Terminate.Invoke(ctx, ts.Router, req)
		if !anyRun || !errors.Is(err, leader.ErrReplaced) { // otherwise a start came between the two requests
			return req.Run, err
		}
	}
}

// PreviewTerminate returns the preview of a recursive termination.
func (ts *Trees) PreviewTerminate(ctx context.Context, c history.Change, f leader.Forecast) (history.Preview, error) {
	root, err := ts.lineageOf(ctx, f.Instance)
	if err != nil {
		return history.Preview{}, err
	}
	var others atomic.Int64
	below := descent{trees: ts, limit: maxPreviewPages, running: func(_ context.Context, m member) error {
		if !m.awaited {
			others.Add(1)
		}
		return nil
	}}
	err = below.run(ctx, root.ref, leader.Run(root.first))
	if err != nil && !errors.Is(err, errEnoughPages) {
		return history.Preview{}, err
	}
	return preview.TerminateTree(c, f, int(others.Load()), err != nil), nil
}
