package family

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// shortHistory is up to how many events it is cheaper to read a history than to ask each partition for children.
const shortHistory = 1000

// Batches returns the batches that a run has started, the newest first. For most runs without one, it asks only their
// own partition.
func (ts *Trees) Batches(ctx context.Context, in api.Instance) (all []*api.Instance, _ error) {
	if may, err := ts.mayHaveBatch(ctx, in); !may {
		return nil, err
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

func (ts *Trees) mayHaveBatch(ctx context.Context, in api.Instance) (bool, error) {
	switch {
	case in.OnWorker || builtin.IsPart(in.Name):
		return false, nil
	case in.HistoryEvents > shortHistory || slices.ContainsFunc(in.Causes, IsBatch):
		return true, nil
	}
	page, err := ts.History(ctx, api.HistoryRequest{Instance: in.Ref, Run: api.Run(in.Execution), Outline: true})
	if errors.Is(err, api.ErrReplaced) { // it has had other executions
		return true, nil
	}
	return page.NextEpisode != 0 || slices.ContainsFunc(page.Events, func(e history.Event) bool {
		b, ok := e.Body.(*history.SubOrchestrationInstanceCreated)
		return ok && builtin.IsBatch(b.Name)
	}), UnlessGone(err)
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

// purgeBatches begins a purge without children. It deletes the batches of the run, and returns how many runs these had.
// whole says that the run is a batch or a part itself.
func (ts *Trees) purgeBatches(ctx context.Context, req api.PurgeRequest) (purged int64, whole bool, err error) {
	if history.ValidateOrchestrationID(req.Instance.ID) != nil {
		return 0, false, nil
	}
	in, err := ts.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: req.Run})
	if err != nil || builtin.IsOfBatch(in.Name) || !purgeable(req, in.Status.Ended(), len(in.ToCheck) > 0) {
		return 0, builtin.IsOfBatch(in.Name), UnlessGone(err)
	}
	all, err := ts.Batches(ctx, in)
	if err != nil {
		return 0, false, UnlessGone(err)
	}
	for _, b := range all {
		one := api.PurgeRequest{Instance: b.Ref, SparesChecks: req.SparesChecks, Identity: req.Identity}
		if one.Identity.ID != "" {
			one.Identity.ID = string(history.ChildExecution(history.ExecutionID(req.Identity.ID+string(b.Ref.ID)), 0))
		}
		n, err := ts.Purge(ctx, one, true)
		if UnlessGone(err) != nil && !errors.Is(err, api.ErrNotEnded) && !errors.Is(err, api.ErrStepsToCheck) { // these stay, like other children
			return purged, false, fmt.Errorf("purge its batch %q: %w", b.Ref.ID, err)
		}
		purged += n
	}
	return purged, false, nil
}
