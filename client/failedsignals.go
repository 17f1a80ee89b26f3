package client

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// FailedSignals yields the kept signals whose operations have failed, of the entities whose ID begins with the prefix.
// Those of one entity come together, the newest first. An error ends the loop.
//
// A failed signal from any sender is kept until you dismiss it, or purge the entity; the operation "delete" leaves it.
// [Client.Unhandled] lists these together with everything else that needs a person.
func (c *Client) FailedSignals(ctx context.Context, prefix history.InstanceID) iter.Seq2[history.FailedSignal, error] {
	return allFailed(func(cursor string) ([]history.FailedSignal, string, error) {
		return c.FailedSignalsPage(ctx, prefix, cursor)
	})
}

// DroppedEvents is like [Client.FailedSignals] for the events that found no open run.
// Entity is the ID to which an event was sent, Operation its name, and Input its data. Nothing delivers
// it later. It is kept until you dismiss it or purge the ID.
func (c *Client) DroppedEvents(ctx context.Context, prefix history.InstanceID) iter.Seq2[history.FailedSignal, error] {
	return allFailed(func(cursor string) ([]history.FailedSignal, string, error) {
		return c.DroppedEventsPage(ctx, prefix, cursor)
	})
}

func allFailed(pageAt func(cursor string) ([]history.FailedSignal, string, error)) iter.Seq2[history.FailedSignal, error] {
	return func(yield func(history.FailedSignal, error) bool) {
		for cursor := ""; ; {
			page, next, err := pageAt(cursor)
			if err != nil {
				yield(history.FailedSignal{}, err)
				return
			}
			for _, f := range page {
				if !yield(f, nil) {
					return
				}
			}
			if cursor = next; cursor == "" {
				return
			}
		}
	}
}

// FailedSignalsPage returns a page of [Client.FailedSignals]. cursor is next of the page before, or empty; next is
// empty after the last page.
func (c *Client) FailedSignalsPage(ctx context.Context, prefix history.InstanceID, cursor string) (signals []history.FailedSignal, next string, err error) {
	what := c.general("list", "list failed signals")
	req := &reprisev1.ListFailedSignalsRequest{Prefix: string(prefix), Cursor: cursor}
	m, err := ask(ctx, c, what, reprisev1.NewEntityServiceClient, reprisev1.EntityServiceClient.ListFailedSignals, req)
	return wire.FailedSignals(m.GetSignals()), m.GetNext(), err
}

// DroppedEventsPage is like [Client.FailedSignalsPage] for [Client.DroppedEvents].
func (c *Client) DroppedEventsPage(ctx context.Context, prefix history.InstanceID, cursor string) (events []history.FailedSignal, next string, err error) {
	what := c.general("list", "list dropped events")
	req := &reprisev1.ListFailedSignalsRequest{Prefix: string(prefix), Cursor: cursor, Events: true}
	m, err := ask(ctx, c, what, reprisev1.NewEntityServiceClient, reprisev1.EntityServiceClient.ListFailedSignals, req)
	return wire.FailedSignals(m.GetSignals()), m.GetNext(), err
}

// DismissFailedSignals deletes the signals of an entity that failed up to a time, so that they need nobody any more.
// Pass the time of the newest one that you have seen: then later ones stay. The zero time is [ErrInvalid].
func (c *Client) DismissFailedSignals(ctx context.Context, id history.InstanceID, until time.Time) error {
	if err := history.ValidateEntityID(id); err != nil {
		return fmt.Errorf("dismiss failed signals: %w: %w", ErrInvalid, err)
	}
	return c.dismiss(ctx, c.changes(id, "dismiss", "dismiss failed signals of %q", id), id, until)
}

// DismissDroppedEvents is like [Client.DismissFailedSignals] for the [Client.DroppedEvents] of an ID.
func (c *Client) DismissDroppedEvents(ctx context.Context, id history.InstanceID, until time.Time) error {
	if err := history.ValidateOrchestrationID(id); err != nil {
		return fmt.Errorf("dismiss dropped events: %w: %w", ErrInvalid, err)
	}
	return c.dismiss(ctx, c.changes(id, "dismiss", "dismiss dropped events for %q", id), id, until)
}

func (c *Client) dismiss(ctx context.Context, what call, id history.InstanceID, until time.Time) error {
	req := &reprisev1.DismissFailedSignalsRequest{InstanceId: string(id), Until: wire.FromTime(until)}
	_, err := ask(ctx, c, what, reprisev1.NewEntityServiceClient, reprisev1.EntityServiceClient.DismissFailedSignals, req)
	return err
}
