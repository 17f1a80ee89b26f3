package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Unhandled yields what no code has dealt with: steps to check, events that ended runs have not read, events that have
// found no open run, and signals whose operations have failed. These stay until you [Client.Dismiss] them or purge their
// ID. The items of one ID and kind come together. An error ends the loop.
func (c *Client) Unhandled(ctx context.Context, filter history.UnhandledFilter) iter.Seq2[history.Unhandled, error] {
	return eachItem(func(cursor string) ([]history.Unhandled, string, error) { return c.UnhandledPage(ctx, filter, cursor) })
}

// UnhandledPage returns a page of [Client.Unhandled], which may be empty. cursor is next of the page before, or empty; next
// is empty after the last page.
func (c *Client) UnhandledPage(ctx context.Context, filter history.UnhandledFilter, cursor string) (items []history.Unhandled, next string, err error) {
	page, err := Do(ctx, c, api.ListUnhandled, api.UnhandledParams{Filter: filter, Cursor: cursor})
	return page.Items, page.Cursor, err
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
		if err := u.Kind.CheckFor(u.Entity); err != nil { // before any is dismissed
			return fmt.Errorf("dismiss: %w: %w", ErrInvalid, err)
		}
		if g := (group{u.Kind, u.Entity}); !u.Time.Before(until[g]) {
			until[g] = u.Time
		}
	}
	all, some := errgroup.WithContext(withoutOnce(ctx))
	all.SetLimit(dismissedAtOnce)
	for g, t := range until {
		all.Go(func() error {
			err := c.dismiss(some, g.id, g.kind, t)
			if errors.Is(err, ErrNotFound) { // a purge was faster
				return nil
			}
			return err
		})
	}
	return all.Wait()
}
