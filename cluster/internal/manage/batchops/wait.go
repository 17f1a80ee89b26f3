package batchops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// A wait looks at a batch after pollEvery, and then less and less often.
const (
	pollEvery    = 50 * time.Millisecond
	maxPollEvery = time.Second
)

// Wait returns when each item of a retry has had another try, or when a batch cannot go on without a person.
func (r Reader) Wait(ctx context.Context, hub history.TaskHub, retry api.BatchRetry) (api.RetriedBatches, error) {
	out := api.RetriedBatches{Batches: []history.BatchStatus{}, Repaired: true}
	if len(retry.Batches) > api.MaxBatches {
		return out, fmt.Errorf("%w: a retry of %d batches", api.ErrInvalid, len(retry.Batches))
	}
	for _, retried := range retry.Batches {
		b, held, err := r.await(ctx, hub, retried, retry.Time)
		if err != nil {
			return out, err
		}
		out.Batches = append(out.Batches, b.BatchStatus)
		switch {
		case b.Status.Ended() || held || b.Retrying > 0:
			out.Repaired = out.Repaired && b.Status == history.Completed
		case out.Repaired:
			failed, err := r.hasFailedItem(ctx, b)
			if err != nil {
				return out, err
			}
			out.Repaired = !failed
		}
	}
	return out, nil
}

// await polls, because the items are in many runs. held says that it has given up.
func (r Reader) await(ctx context.Context, hub history.TaskHub, retried api.RetriedBatch, at time.Time) (b batch, held bool, err error) {
	// A batch has quiet moments between two steps of a retry, so two looks in a row must agree.
	for pause, quiet := pollEvery, 0; ; pause = min(2*pause, maxPollEvery) {
		var top api.Instance
		if retried.Rewound != "" { // first, because it ends after the batch
			if top, err = r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: hub, ID: retried.Rewound}}); err != nil {
				return b, false, err
			}
		}
		if b, err = r.read(ctx, api.InstanceRef{Hub: hub, ID: retried.ID}); err != nil {
			return b, false, err
		}
		busy := true
		switch {
		case b.Status == history.Failed && retried.Rewound != "" && b.Execution == retried.Execution: // its run has not called it yet
			if top.Status.Ended() || isHeld(top) {
				return b, true, nil
			}
		case b.Status.Ended():
			return b, false, nil
		case isHeld(b.run) || slices.ContainsFunc(b.parts, func(p openPart) bool { return isHeld(p.Instance) }):
			return b, true, nil
		default:
			if busy, err = r.isRetrying(ctx, b, at); err != nil {
				return b, false, err
			}
		}
		if quiet++; busy {
			quiet = 0
		} else if quiet == 2 {
			return b, false, nil
		}
		if !chans.Sleep(ctx, pause) {
			return b, false, ctx.Err()
		}
	}
}

func isHeld(in api.Instance) bool {
	return in.Status == history.Suspended || slices.ContainsFunc(in.Causes, func(c history.Cause) bool {
		return c.Kind == history.WaitsForCode && c.NeedsPerson || c.Kind == history.WaitsForDecision && c.State != history.WorkHeld
	})
}

// isRetrying reports whether an open batch still works on a retry, or is about to end.
func (r Reader) isRetrying(ctx context.Context, b batch, at time.Time) (bool, error) {
	if b.Running+b.Retrying == 0 && !slices.ContainsFunc(b.run.Causes, mayWake) {
		return true, nil
	}
	underWay := func(c history.Cause) bool { return !mayWake(c) && c.State != history.CodeBacksOff }
	for _, part := range b.parts {
		if !part.Created.Before(at) {
			continue
		}
		_, err := r.Trees.Status(ctx, api.StatusRequest{Instance: part.Ref, Run: api.Run(part.Execution)})
		if family.UnlessGone(err) != nil {
			return false, err
		}
		rewound := errors.Is(err, api.ErrReplaced) // it has not begun with this execution
		if rewound && len(part.items) == 0 {
			return true, nil
		}
		for _, item := range part.items {
			if rewound && len(item.failing) == 0 || slices.ContainsFunc(item.failing, underWay) {
				return true, nil
			}
		}
	}
	if b.Running == 0 { // all wait for later attempts, and may leave no room for other items
		return false, nil
	}
	return r.hasFailedPart(ctx, b.run.Ref, at)
}

// hasFailedItem does not rely on the count, which may lag.
func (r Reader) hasFailedItem(ctx context.Context, b batch) (bool, error) {
	for p := (api.FailedItemsParams{Limit: 1}); ; {
		page, err := r.FailedItems(ctx, b.run, p)
		if p.Cursor = page.Cursor; err != nil || len(page.Items) > 0 || p.Cursor == "" {
			return len(page.Items) > 0, err
		}
	}
}
