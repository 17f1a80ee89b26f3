package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// Limiters returns the limiters of a task hub, sorted by name. Errors: [rpc.ErrUnavailable].
func (fl *Flow) Limiters(ctx context.Context, hub history.TaskHub) ([]history.LimiterState, error) {
	parts, err := fl.runs.partitions()
	if err != nil {
		return nil, err
	}
	owned := make([][]history.LimiterState, len(parts))
	err = route.InParallel(len(parts), func(i int) (err error) {
		if owned[i], err = route.Limiters.Read(ctx, fl.router, api.LimitersRequest{Partition: parts[i].ID, Hub: hub}); err != nil {
			return fmt.Errorf("list the limiters of partition %d: %w", parts[i].ID, err)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	all := slices.Concat(owned...)
	slices.SortFunc(all, func(a, b history.LimiterState) int { return cmp.Compare(a.Name, b.Name) })
	return all, nil
}

// Limiter returns a limiter with a page of its keys, or with one key. Errors: [api.ErrNotFound], [api.ErrInvalid],
// [rpc.ErrUnavailable].
func (fl *Flow) Limiter(ctx context.Context, hub history.TaskHub, q history.LimiterQuery) (history.LimiterDetail, error) {
	return route.Limiter.Invoke(ctx, fl.router, api.LimiterRequest{Hub: hub, Query: q})
}

// ChangeLimiter changes a limiter or one of its keys. When that is committed, it returns the limiter as it is then; of
// a deleted one, only the name. Errors: as for [Flow.Limiter].
func (fl *Flow) ChangeLimiter(ctx context.Context, hub history.TaskHub, c history.LimiterChange, who api.RequestIdentity) (history.LimiterState, error) {
	if _, err := route.ChangeLimiter.Invoke(ctx, fl.router, api.ChangeLimiterRequest{Hub: hub, Change: c, Identity: who}); err != nil {
		return history.LimiterState{}, err
	}
	if !c.Delete {
		d, err := fl.Limiter(ctx, hub, history.LimiterQuery{Limiter: c.Limiter, Max: 1})
		if !errors.Is(err, api.ErrNotFound) { // else somebody has deleted it since
			return d.LimiterState, err
		}
	}
	return history.LimiterState{Name: c.Limiter}, nil
}

// hasNoLimiters reports whether a task hub is known to have no limiters.
func (fl *Flow) hasNoLimiters(ctx context.Context, hub history.TaskHub) bool {
	all, err := fl.Limiters(ctx, hub)
	return err == nil && len(all) == 0
}
