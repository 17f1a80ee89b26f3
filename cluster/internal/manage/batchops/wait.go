package batchops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// A wait looks at a batch after pollEvery, and then less and less often.
const (
	pollEvery    = 50 * time.Millisecond
	maxPollEvery = time.Second
)

// Wait returns when each item of a retry has had another try, or when a batch cannot go on without a person.
func (r Retrier) Wait(ctx context.Context, hub history.TaskHub, retry api.BatchRetry) (api.RetriedBatches, error) {
	out := api.RetriedBatches{Batches: []history.BatchStatus{}, Repaired: true}
	if retry.ID == "" || retry.Time.IsZero() {
		return api.RetriedBatches{}, fmt.Errorf("%w: the request lacks the instanceId or the time of a retry; send the whole answer of RetryBatch", api.ErrInvalid)
	}
	for _, retried := range retry.Batches {
		b, held, err := r.await(ctx, hub, retried, retry.Time)
		if err != nil {
			return out, err
		}
		if out.Batches = append(out.Batches, b.BatchStatus); held != "" && !slices.Contains(out.HeldUp, held) {
			out.HeldUp = append(out.HeldUp, held)
		}
		switch {
		case b.Status.Ended() || held != "" || b.Retrying > 0:
			out.Repaired = out.Repaired && b.Status == history.Completed
		case out.Repaired:
			failed, err := r.hasFailedItem(ctx, b)
			if err != nil {
				return out, err
			}
			out.Repaired = !failed
		}
	}
	in, err := r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: hub, ID: retry.ID}})
	if err != nil {
		return out, err
	}
	below, err := r.nestedBelow(ctx, in, nil)
	if err != nil {
		return out, err
	}
	out.RetryNext, out.Repaired = below.ids, out.Repaired && len(below.ids) == 0 && !below.more
	left, err := r.leftOut(ctx, in, retry)
	for _, b := range left {
		if b.Failed+b.SetAside > 0 || b.Status == history.Failed {
			out.Batches, out.Repaired = append(out.Batches, b.BatchStatus), false
		}
	}
	return out, err
}

// leftOut returns the batches from before a retry that it has not touched, unless they have completed.
func (r Reader) leftOut(ctx context.Context, in api.Instance, retry api.BatchRetry) ([]batch, error) {
	found, err := r.find(ctx, in)
	if err != nil {
		return nil, err
	}
	return r.readAll(ctx, slices.DeleteFunc(found, func(b *api.Instance) bool {
		return isCompleted(b) || b.Created.After(retry.Time) || slices.ContainsFunc(retry.Batches, func(x api.RetriedBatch) bool { return x.ID == b.Ref.ID })
	}))
}

// await polls, because the items are in many runs. held says why it has given up.
func (r Reader) await(ctx context.Context, hub history.TaskHub, retried api.RetriedBatch, at time.Time) (b batch, held string, err error) {
	// A batch has quiet moments between two steps of a retry, so two looks in a row must agree.
	for pause, quiet := pollEvery, 0; ; pause = min(2*pause, maxPollEvery) {
		var top api.Instance
		if retried.Rewound != "" { // first, because it ends after the batch
			if top, err = r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: hub, ID: retried.Rewound}}); err != nil {
				return b, "", err
			}
		}
		if b, err = r.read(ctx, api.InstanceRef{Hub: hub, ID: retried.ID}); err != nil {
			return b, "", err
		}
		busy := true
		switch {
		case b.Status == history.Failed && retried.Rewound != "" && b.Execution == retried.Execution: // its run has not called it yet
			if top.Status.Ended() {
				return b, fmt.Sprintf("%q has ended without calling its batch again", top.Ref.ID), nil
			} else if held = heldBy(top); held != "" {
				return b, held, nil
			}
		case b.Status.Ended():
			return b, "", nil
		case b.heldBy() != "":
			return b, b.heldBy(), nil
		default:
			if busy, err = r.isRetrying(ctx, b, at); err != nil {
				return b, "", err
			}
		}
		if quiet++; busy {
			quiet = 0
		} else if quiet == 2 {
			return b, "", nil
		}
		if !chans.Sleep(ctx, pause) {
			return b, "", ctx.Err()
		}
	}
}

// heldBy says what a run waits for, if that needs a person.
func heldBy(in api.Instance) string {
	if in.Status == history.Suspended {
		return fmt.Sprintf("%q is suspended", in.Ref.ID)
	}
	for _, c := range in.Causes {
		if c.Kind == history.WaitsForCode && c.NeedsPerson || c.Kind == history.WaitsForDecision && c.State != history.WorkHeld {
			return fmt.Sprintf("%q waits for %s", in.Ref.ID, c)
		}
	}
	return ""
}

func (b batch) heldBy() string {
	held := heldBy(b.run)
	for _, part := range b.parts {
		held = cmp.Or(held, heldBy(part.Instance))
	}
	return held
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
		rewound, err := r.wasRewound(ctx, part)
		if err != nil {
			return false, err
		}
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
			return len(page.Items) > 0 || page.Gone > 0, err
		}
	}
}
