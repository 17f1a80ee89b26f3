package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Unhandled yields what no code has dealt with: steps to check, events that ended runs have not read, events that have
// found no open run, and signals whose operations have failed. These stay until you [Client.Dismiss] them or purge their
// ID. The items of one ID and kind come together. An error ends the loop.
func (c *Client) Unhandled(ctx context.Context, filter history.UnhandledFilter) iter.Seq2[history.Unhandled, error] {
	return allFailed(func(cursor string) ([]history.Unhandled, string, error) { return c.UnhandledPage(ctx, filter, cursor) })
}

// UnhandledPage returns a page of [Client.Unhandled], which may be empty. cursor is next of the page before, or empty; next
// is empty after the last page.
func (c *Client) UnhandledPage(ctx context.Context, filter history.UnhandledFilter, cursor string) (items []history.Unhandled, next string, err error) {
	req := &reprisev1.ListFailedSignalsRequest{Prefix: string(filter.IDPrefix), InstanceId: string(filter.ID), Until: wire.FromTime(filter.Until), Cursor: cursor}
	if len(filter.Kinds) == 0 {
		filter.Kinds = history.UnhandledKinds()
	}
	for _, kind := range filter.Kinds {
		req.Kinds = append(req.Kinds, string(kind))
	}
	m, err := ask(ctx, c, c.general("list", "list unhandled items"), reprisev1.NewEntityServiceClient, reprisev1.EntityServiceClient.ListFailedSignals, req)
	if items = wire.FailedSignals(m.GetSignals()); len(items) > 0 && items[0].Kind == "" {
		return nil, "", errors.New("list unhandled items: the node has an older release, which ignores the filter; ask an upgraded one")
	}
	return items, m.GetNext(), err
}

// dismissedAtOnce is how many requests [Client.Dismiss] has under way.
const dismissedAtOnce = 16

// Dismiss says that a person has dealt with items of [Client.Unhandled]. It deletes them, and the older ones of the same ID
// and kind; later ones stay. Retention then no longer spares their runs. After an error, you can repeat the call.
func (c *Client) Dismiss(ctx context.Context, items ...history.Unhandled) error {
	type group struct {
		kind history.UnhandledKind
		id   history.InstanceID
	}
	until := map[group]time.Time{}
	for _, u := range items {
		err := u.Kind.Check()
		if err == nil && u.Entity.IsEntity() != (u.Kind == history.UnhandledSignal) {
			err = fmt.Errorf("%q cannot have items of the kind %s", u.Entity, u.Kind)
		}
		if err != nil {
			return fmt.Errorf("dismiss: %w: %w", ErrInvalid, err)
		}
		if g := (group{u.Kind, u.Entity}); !u.Time.Before(until[g]) {
			until[g] = u.Time
		}
	}
	all, some := errgroup.WithContext(ctx)
	all.SetLimit(dismissedAtOnce)
	for g, t := range until {
		req := &reprisev1.DismissFailedSignalsRequest{InstanceId: string(g.id), Until: wire.FromTime(t), Checks: g.kind == history.UnhandledCheck}
		if g.kind == history.UnhandledUnread {
			req.Until, req.UnreadUntil = nil, req.Until
		}
		all.Go(func() error {
			what := c.changes(g.id, "dismiss", "dismiss the items of %q", g.id)
			_, err := ask(some, c, what, reprisev1.NewEntityServiceClient, reprisev1.EntityServiceClient.DismissFailedSignals, req)
			if errors.Is(err, ErrNotFound) { // a purge was faster
				return nil
			}
			return err
		})
	}
	return all.Wait()
}
