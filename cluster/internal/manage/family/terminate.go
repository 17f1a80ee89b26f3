package family

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// Terminate ends an instance, and with Recurse all below it. Node.Terminate of package cluster has the contract.
func (ts *Trees) Terminate(ctx context.Context, req api.TerminateRequest) error {
	if !req.Recurse {
		_, err := route.Terminate.Invoke(ctx, ts.Router, req)
		return err
	}
	run, err := route.TerminateRun.Invoke(ctx, ts.Router, req)
	if err != nil || run == "" {
		return err
	}
	// Leaders pass a termination on only to children that are awaited.
	below := descent{trees: ts, ends: true, running: func(ctx context.Context, m member) error {
		_, err := route.Terminate.Invoke(ctx, ts.Router, api.TerminateRequest{Instance: m.ref, Run: api.Run(m.first), Reason: req.Reason, Recurse: true})
		return err
	}}
	if err := below.run(ctx, req.Instance, run); err != nil {
		return fmt.Errorf("it has ended, but sub-orchestrations may still run: %w", err)
	}
	return nil
}

// PreviewTerminate returns the preview of a recursive termination.
func (ts *Trees) PreviewTerminate(ctx context.Context, c history.Change, f api.Forecast) (history.Preview, error) {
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
	err = below.run(ctx, root.ref, api.Run(root.first))
	if err != nil && !errors.Is(err, errEnoughPages) {
		return history.Preview{}, err
	}
	return preview.TerminateTree(c, f, int(others.Load()), err != nil), nil
}
