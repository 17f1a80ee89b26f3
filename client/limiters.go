package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Limiters manages the limiters of a task hub. If there is no limiter with the name, the error is [ErrNotFound].
type Limiters struct{ client *Client }

// Limiters returns the limiters of the client's task hub. It does not call the cluster.
func (c *Client) Limiters() *Limiters { return &Limiters{c} }

// List returns all limiters, sorted by name.
func (l *Limiters) List(ctx context.Context) ([]history.LimiterState, error) {
	list, err := Do(ctx, l.client, api.ListLimiters, api.None{})
	return list.Limiters, err
}

// Get returns a limiter with a page of at most 1000 keys, or with one key.
func (l *Limiters) Get(ctx context.Context, query history.LimiterQuery) (history.LimiterDetail, error) {
	return Do(ctx, l.client, api.GetLimiter, query)
}

// Change changes a limiter or one of its keys, and returns the limiter when that is committed. The rates that it
// sets win over those of the code. A change that only sets rates, even none, creates the limiter if there is none.
//
//	_, err := c.Limiters().Change(ctx, history.LimiterChange{Limiter: "provider", Hold: true, HoldFor: time.Hour})
//
// Deleting a limiter also forgets its holds and what it has granted, so the full rates are available again at once.
func (l *Limiters) Change(ctx context.Context, change history.LimiterChange) (history.LimiterState, error) {
	return Do(ctx, l.client, api.ChangeLimiter, change)
}
