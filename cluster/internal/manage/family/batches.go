package family

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// ErrInBatch: a purge would take a piece out of a batch, which needs it to list or retry its failed items.
var ErrInBatch = api.Errorf(api.CodeRefused, "a batch is deleted only as a whole")

// Batches returns the batches that a run has started, the newest first. For a run without one, it asks nobody.
func (ts *Trees) Batches(ctx context.Context, in api.Instance) (all []*api.Instance, _ error) {
	if !in.HasBatch && !slices.ContainsFunc(in.Causes, IsBatch) {
		return nil, nil
	}
	filter := history.Filter{Parent: in.Ref.ID, Name: builtin.AllBatches, Created: history.Period{From: in.Created.Add(-childClockLag)}}
	var children []child
	for cursor, more := "", true; more; more = cursor != "" {
		page, err := ts.List(ctx, in.Ref.Hub, filter, cursor)
		if err != nil {
			return nil, fmt.Errorf("search for the batches of %q: %w", in.Ref.ID, err)
		}
		for _, b := range page.Instances {
			all, children = append(all, b), append(children, childOf(b))
		}
		cursor = page.Cursor
	}
	if len(all) == 0 {
		return nil, nil
	}
	run, err := ts.lineageOf(ctx, in)
	own := make(map[history.InstanceID]bool)
	for _, c := range run.own(children) {
		own[c.id] = true
	}
	return slices.DeleteFunc(all, func(b *api.Instance) bool { return !own[b.Ref.ID] }), err
}

// NestedBatches yields the batches below a run that have not completed, except those that it has started itself. They are
// few, and its items may be millions, so it goes up from those of the task hub.
func (ts *Trees) NestedBatches(ctx context.Context, root api.Instance) iter.Seq2[*api.Instance, error] {
	filter := history.Filter{
		Name: builtin.AllBatches, Created: history.Period{From: root.Created.Add(-childClockLag)},
		Status: []history.Status{history.Running, history.Suspended, history.Failed, history.Canceled, history.Terminated},
	}
	return func(yield func(*api.Instance, error) bool) {
		run, err := ts.lineageOf(ctx, root)
		known := make(map[history.InstanceID]bool)
		for cursor, more := "", true; more && err == nil; more = cursor != "" {
			var page Page
			page, err = ts.List(ctx, root.Ref.Hub, filter, cursor)
			for i := 0; i < len(page.Instances) && err == nil; i++ {
				b, below := page.Instances[i], false
				if b.Parent == nil || b.Parent.Instance == root.Ref.ID || b.Ref == root.Ref {
					continue
				}
				if root.Parent == nil && len(b.Ancestors) > 0 && b.Ancestors[0] != root.Ref.ID { // its tree has another top
					continue
				}
				if below, err = ts.isBelow(ctx, b, run, known); below && !yield(b, nil) {
					return
				}
			}
			cursor = page.Cursor
		}
		if err != nil {
			yield(nil, fmt.Errorf("search for the batches below %q: %w", root.Ref.ID, err))
		}
	}
}

// isBelow reports whether an instance is a descendant of a run. known has the answers for others.
func (ts *Trees) isBelow(ctx context.Context, in *api.Instance, run lineage, known map[history.InstanceID]bool) (bool, error) {
	switch {
	case in.Parent == nil || in.Parent.Instance.IsEntity():
		return false, nil
	case in.Parent.Instance == run.ref.ID:
		return len(run.own([]child{childOf(in)})) > 0, nil
	}
	for _, id := range slices.Backward(append(slices.Clone(in.Ancestors), in.Parent.Instance)) { // retention leaves gaps
		if id == run.ref.ID {
			return !in.Created.Before(run.created), nil
		}
		if below, ok := known[id]; ok {
			return below, nil
		}
		above, err := ts.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: run.ref.Hub, ID: id}})
		if err == nil {
			known[id] = false // IDs that are used again can form a circle
			known[id], err = ts.isBelow(ctx, &above, run, known)
			return known[id], err
		}
		if UnlessGone(err) != nil {
			return false, err
		}
	}
	return false, nil
}

// IsBatch reports whether a run waits for a batch.
func IsBatch(c history.Cause) bool { return c.Kind == history.WaitsForChild && builtin.IsBatch(c.Name) }

// InBatch reports whether a run is a batch or a part. What ends, suspends or deletes one covers all below it.
func (ts *Trees) InBatch(ctx context.Context, ref api.InstanceRef) (bool, error) {
	if history.ValidateOrchestrationID(ref.ID) != nil {
		return false, nil
	}
	in, err := ts.Status(ctx, api.StatusRequest{Instance: ref})
	return builtin.IsOfBatch(in.Name), UnlessGone(err)
}

// PurgedWith returns the run without which a purge does not take an ended one, or "". A part and an item that is not done
// stay as long as their batch does. A batch stays as long as its run does, unless a person has named it.
func (ts *Trees) PurgedWith(ctx context.Context, in api.Instance, byFilter bool) (history.InstanceID, error) {
	if in.Parent == nil || !in.Status.Ended() {
		return "", nil
	}
	isItem := builtin.IsPart(in.Parent.Name) && in.Status != history.Completed
	if !isItem && !builtin.IsPart(in.Name) && (!byFilter || !builtin.IsBatch(in.Name)) {
		return "", nil
	}
	parent, err := ts.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: in.Parent.Instance}})
	if err == nil && isItem && parent.Parent != nil {
		parent, err = ts.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: parent.Parent.Instance}})
	} else if err == nil && builtin.IsBatch(in.Name) { // another run may have got the ID
		var run lineage
		if run, err = ts.lineageOf(ctx, parent); err == nil && len(run.own([]child{childOf(&in)})) == 0 {
			return "", nil
		}
	}
	if err != nil {
		return "", UnlessGone(err)
	}
	return parent.Ref.ID, nil
}

// refuseInBatch returns [ErrInBatch] if a run is only purged with another one.
func (ts *Trees) refuseInBatch(ctx context.Context, in api.Instance, byFilter bool) error {
	with, err := ts.PurgedWith(ctx, in, byFilter)
	if with == "" {
		return err
	}
	return fmt.Errorf("%w: it belongs to %q; purge that instead", ErrInBatch, with)
}

// purgeBatches deletes the batches of a run before a purge without children, and returns how many runs these had.
func (ts *Trees) purgeBatches(ctx context.Context, req api.PurgeRequest, in api.Instance) (purged int64, _ error) {
	if !purgeable(req, in.Status.Ended(), len(in.ToCheck) > 0) {
		return 0, nil
	}
	all, err := ts.Batches(ctx, in)
	if err != nil {
		return 0, UnlessGone(err)
	}
	for _, b := range all {
		one := api.PurgeRequest{Instance: b.Ref, SparesChecks: req.SparesChecks, Identity: req.Identity}
		if one.Identity.ID != "" {
			one.Identity.ID = string(history.ChildExecution(history.ExecutionID(req.Identity.ID+string(b.Ref.ID)), 0))
		}
		n, err := ts.purgeTree(ctx, one)
		if UnlessGone(err) != nil && !errors.Is(err, api.ErrNotEnded) && !errors.Is(err, api.ErrStepsToCheck) { // these stay, like other children
			return purged, fmt.Errorf("purge its batch %q: %w", b.Ref.ID, err)
		}
		purged += n
	}
	return purged, nil
}
