package manage

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// bindOperations returns a handler for each operation of package api.
func (m *Rooms) bindOperations() api.Handlers {
	h := api.Handlers{}
	m.bindStarts(h)
	m.bindMessages(h)
	m.bindEntities(h)
	m.bindAttempts(h)
	m.bindBlobs(h)
	m.bindLists(h)
	m.bindDiagnosis(h)
	m.bindSteering(h)
	m.bindRepairs(h)
	m.bindPreviews(h)
	m.bindUnhandled(h)
	m.bindBatches(h)
	m.bindJobs(h)
	m.bindLimiters(h)
	m.bindQueues(h)
	m.bindSchedules(h)
	m.bindHubs(h)
	m.bindReleases(h)
	m.bindCluster(h)
	m.bindNodes(h)
	m.bindRevocations(h)
	return h
}

func (m *Rooms) bindLimiters(h api.Handlers) {
	api.Bind(h, api.ListLimiters, func(ctx context.Context, c api.Call, _ api.None) (api.LimiterList, error) {
		all, err := m.Flow.Limiters(ctx, c.Hub)
		return api.LimiterList{Limiters: all}, err
	})
	api.Bind(h, api.GetLimiter, func(ctx context.Context, c api.Call, q history.LimiterQuery) (_ history.LimiterDetail, err error) {
		if q.Max, err = keysPerPage(q.Max); err != nil {
			return history.LimiterDetail{}, err
		}
		return m.Flow.Limiter(ctx, c.Hub, q)
	})
	api.Bind(h, api.ChangeLimiter, func(ctx context.Context, c api.Call, change history.LimiterChange) (history.LimiterState, error) {
		if change.HoldFor > 0 && change.HoldFor < shortestHold {
			return history.LimiterState{}, fmt.Errorf("%w: a hold of %v; want at least %v (holdFor is in nanoseconds)", api.ErrInvalid, change.HoldFor, shortestHold)
		}
		return m.Flow.ChangeLimiter(ctx, c.Hub, change, c.Identity)
	})
}

// shortestHold is the shortest time for which an operator closes a limiter. Less would be over before the answer.
const shortestHold = 10 * time.Millisecond

// keysPerPage returns the size of the page that a request for the keys of a queue or a limiter gets.
func keysPerPage(asked int) (int, error) {
	const most = 1000
	if asked < 0 {
		return 0, fmt.Errorf("%w: a page of %d keys", api.ErrInvalid, asked)
	}
	return min(asked, most), nil
}

// bindChange sets the handler of an operation whose answer is empty.
func bindChange[Request any](h api.Handlers, op api.Op[Request, api.None], do func(context.Context, api.Call, Request) error) {
	api.Bind(h, op, func(ctx context.Context, c api.Call, r Request) (api.None, error) { return api.None{}, do(ctx, c, r) })
}

// notNull returns a list that stands as [] in JSON if it is empty.
func notNull[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
