package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Limiters manages the limiters of a task hub. If there is no limiter with the name, the error is [ErrNotFound].
type Limiters struct{ client *Client }

// Limiters returns the limiters of the client's task hub. It does not call the cluster.
func (c *Client) Limiters() *Limiters { return &Limiters{c} }

// List returns all limiters, sorted by name.
func (l *Limiters) List(ctx context.Context) ([]history.LimiterState, error) {
	m, err := ask(ctx, l.client, l.client.general("limiters", "list limiters"), reprisev1.NewLimiterServiceClient, reprisev1.LimiterServiceClient.ListLimiters,
		&reprisev1.ListLimitersRequest{})
	var all []history.LimiterState
	for _, one := range m.GetLimiters() {
		all = append(all, wire.Limiter(one))
	}
	return all, err
}

// Get returns a limiter with a page of at most 1000 keys, or with one key.
func (l *Limiters) Get(ctx context.Context, query history.LimiterQuery) (history.LimiterDetail, error) {
	m, err := ask(ctx, l.client, l.call("read", query.Limiter, false), reprisev1.NewLimiterServiceClient, reprisev1.LimiterServiceClient.GetLimiter,
		wire.FromLimiterQuery(query))
	if err != nil {
		return history.LimiterDetail{}, err
	}
	return wire.LimiterDetail(m), nil
}

// Change changes a limiter or one of its keys, and returns the limiter when that is committed. The rates that it
// sets win over those of the code. A change that only sets rates, even none, creates the limiter if there is none.
//
//	_, err := c.Limiters().Change(ctx, history.LimiterChange{Limiter: "provider", Hold: true, HoldFor: time.Hour})
//
// Deleting a limiter also forgets its holds and what it has granted, so the full rates are available again at once.
func (l *Limiters) Change(ctx context.Context, change history.LimiterChange) (history.LimiterState, error) {
	m, err := ask(ctx, l.client, l.call("change", change.Limiter, true), reprisev1.NewLimiterServiceClient, reprisev1.LimiterServiceClient.ChangeLimiter,
		wire.FromLimiterChange(change))
	return wire.Limiter(m.GetLimiter()), err
}

// call returns a call that goes to the owner of a limiter.
func (l *Limiters) call(action, name string, changes bool) call {
	what := l.client.general("limiter", "%s limiter %q", action, name)
	what.slot, what.identity = history.SlotOf(l.client.config.hub, history.LimiterOwner(name)), changes
	return what
}
