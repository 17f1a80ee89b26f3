package manage

import (
	"context"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/batchops"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

func (m *Rooms) bindBatches(h api.Handlers) {
	reader := m.Runs.batches()
	retrier := batchops.Retrier{
		Reader: reader, Forecast: m.Repairs.forecast, PreviewRewind: m.Repairs.Preview,
		Rewind: m.Repairs.Rewind, Raise: m.Runs.Raise, RetryNow: m.Repairs.RetryNow,
	}
	status := func(ctx context.Context, c api.Call, id history.InstanceID) (api.Instance, error) {
		return m.Runs.Status(ctx, api.StatusRequest{Instance: c.Instance(id), Run: c.Run})
	}
	api.Bind(h, api.ListBatches, func(ctx context.Context, c api.Call, p api.OneInstance) (api.Batches, error) {
		in, err := status(ctx, c, p.ID)
		if err != nil {
			return api.Batches{}, err
		}
		return m.Runs.Batches(ctx, in)
	})
	api.Bind(h, api.ListFailedItems, func(ctx context.Context, c api.Call, p api.FailedItemsParams) (api.FailedItems, error) {
		in, err := status(ctx, c, p.ID)
		if err != nil {
			return api.FailedItems{}, err
		}
		return reader.FailedItems(ctx, in, p)
	})
	api.Bind(h, api.RetryBatch, func(ctx context.Context, c api.Call, p api.RetryBatchParams) (api.BatchRetry, error) {
		in, err := status(ctx, c, p.ID)
		if err != nil {
			return api.BatchRetry{}, err
		}
		return retrier.Retry(ctx, in, p.Undone, c.Identity)
	})
	api.Bind(h, api.PreviewRetryBatch, func(ctx context.Context, c api.Call, p api.RetryBatchParams) (history.Preview, error) {
		in, err := status(ctx, c, p.ID)
		if err != nil {
			return history.Preview{}, err
		}
		return forCaller(ctx, c, history.Rewind)(retrier.Preview(ctx, in, p.Undone))
	})
	api.Bind(h, api.WaitForBatchRetry, func(ctx context.Context, c api.Call, p api.BatchRetry) (api.RetriedBatches, error) {
		return retrier.Wait(ctx, c.Hub, p)
	})
}

func (rs *Runs) batches() batchops.Reader {
	ts := rs.trees
	return batchops.Reader{Trees: batchops.Trees{Status: ts.Status, History: ts.History, List: ts.List, Batches: ts.Batches, NestedBatches: ts.NestedBatches}, Clock: time.Now}
}

// Batches returns the progress of the batches of a run.
func (rs *Runs) Batches(ctx context.Context, in api.Instance) (api.Batches, error) {
	return rs.batches().List(ctx, in)
}

// BatchesInStatus is [Runs.Batches] for an answer that must come even if another partition has no leader. Callers poll
// open runs, so it looks at those only while they wait for a batch.
func (rs *Runs) BatchesInStatus(ctx context.Context, in api.Instance) ([]history.BatchStatus, error) {
	if !in.Status.Ended() && !builtin.IsOfBatch(in.Name) && !slices.ContainsFunc(in.Causes, family.IsBatch) {
		return nil, nil
	}
	return rs.batchesSoon(ctx, in)
}

// batchTimeout is how long a description of a run waits for its batches.
const batchTimeout = 2 * time.Second

func (rs *Runs) batchesSoon(ctx context.Context, in api.Instance) ([]history.BatchStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, batchTimeout)
	defer cancel()
	list, err := rs.Batches(ctx, in)
	return list.Batches, err
}

// leftToBatch reports whether a job of rewinds passes over a run, because only its batch can run it again.
func leftToBatch(c history.Change, in *api.Instance) bool {
	isItem := in.Parent != nil && builtin.IsPart(in.Parent.Name) && in.Status.Ended()
	return c.Action == history.Rewind && (builtin.IsPart(in.Name) || builtin.IsBatch(in.Name) && c.HasPoint() || isItem && !c.Guard.Has(history.RunAgain, in.Name))
}

// countPurgedWithOthers counts the orchestrations that a job of purges leaves to a batch or its run; see
// [family.Trees.PurgedWith]. Those with steps to check stay anyway, and do not count.
func (rs *Runs) countPurgedWithOthers(ctx context.Context, hub history.TaskHub, f history.Filter) (n int64, _ error) {
	all, err := rs.CountInstances(ctx, CountQuery{Hub: hub, Filter: history.Filter{Name: builtin.AllBatches}})
	if err != nil || all.Groups[""] == 0 || f.TopLevel {
		return 0, err
	}
	held := make(map[history.InstanceID]bool) // by part, for its items
	for _, f := range whereBatchesAre(f) {
		for in, err := range rs.eachInstance(ctx, hub, f) {
			if err != nil {
				return 0, err
			}
			if in.Parent == nil || len(in.ToCheck) > 0 {
				continue
			}
			if held[in.Parent.Instance] {
				n++
			} else if with, err := rs.trees.PurgedWith(ctx, *in, true); err != nil {
				return 0, err
			} else if with != "" {
				n, held[in.Parent.Instance] = n+1, builtin.IsPart(in.Parent.Name)
			}
		}
	}
	return n, nil
}

// whereBatchesAre divides the filter of a job, so that of the many completed runs only batches and parts are read.
func whereBatchesAre(f history.Filter) (all []history.Filter) {
	unfinished := f
	if unfinished.Status = slices.DeleteFunc(slices.Clone(f.Status), func(s history.Status) bool { return s == history.Completed }); len(unfinished.Status) > 0 {
		all = append(all, unfinished)
	}
	if len(unfinished.Status) == len(f.Status) {
		return all
	}
	names := []string{builtin.AllBatches, builtin.AllParts}
	if f.Name != "" {
		names = []string{f.Name}
	}
	for _, name := range names {
		if builtin.IsBatch(name) || builtin.IsPart(name) && !hidesParts(f) {
			completed := f
			completed.Name, completed.Status = name, []history.Status{history.Completed}
			all = append(all, completed)
		}
	}
	return all
}
