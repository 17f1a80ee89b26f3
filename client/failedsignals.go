package client

import (
	"context"
	"iter"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// FailedSignals yields the kept signals whose operations have failed, of the entities whose ID begins with the prefix.
// Those of one entity come together, the newest first. An error ends the loop.
//
// A failed signal from any sender is kept until you dismiss it, or purge the entity; the operation "delete" leaves it.
// [Client.Unhandled] lists these together with everything else that needs a person.
func (c *Client) FailedSignals(ctx context.Context, prefix history.InstanceID) iter.Seq2[history.FailedSignal, error] {
	return eachItem(func(cursor string) ([]history.FailedSignal, string, error) {
		return c.FailedSignalsPage(ctx, prefix, cursor)
	})
}

// DroppedEvents is like [Client.FailedSignals] for the events that found no open run.
// Entity is the ID to which an event was sent, Operation its name, and Input its data. Nothing delivers
// it later. It is kept until you dismiss it or purge the ID.
func (c *Client) DroppedEvents(ctx context.Context, prefix history.InstanceID) iter.Seq2[history.FailedSignal, error] {
	return eachItem(func(cursor string) ([]history.FailedSignal, string, error) {
		return c.DroppedEventsPage(ctx, prefix, cursor)
	})
}

// FailedSignalsPage returns a page of [Client.FailedSignals]. cursor is next of the page before, or empty; next is
// empty after the last page.
func (c *Client) FailedSignalsPage(ctx context.Context, prefix history.InstanceID, cursor string) (signals []history.FailedSignal, next string, err error) {
	if prefix != "" && !prefix.IsEntity() {
		prefix = "@" + prefix
	}
	return c.UnhandledPage(ctx, history.UnhandledFilter{Kinds: []history.UnhandledKind{history.UnhandledSignal}, IDPrefix: prefix}, cursor)
}

// DroppedEventsPage is like [Client.FailedSignalsPage] for [Client.DroppedEvents].
func (c *Client) DroppedEventsPage(ctx context.Context, prefix history.InstanceID, cursor string) (events []history.FailedSignal, next string, err error) {
	return c.UnhandledPage(ctx, history.UnhandledFilter{Kinds: []history.UnhandledKind{history.UnhandledEvent}, IDPrefix: prefix}, cursor)
}

// DismissFailedSignals deletes the signals of an entity that failed up to a time, so that they need nobody any more.
// Pass the time of the newest one that you have seen: then later ones stay. The zero time is [ErrInvalid].
func (c *Client) DismissFailedSignals(ctx context.Context, id history.InstanceID, until time.Time) error {
	return c.dismiss(ctx, id, history.UnhandledSignal, until)
}

// DismissDroppedEvents is like [Client.DismissFailedSignals] for the [Client.DroppedEvents] of an ID.
func (c *Client) DismissDroppedEvents(ctx context.Context, id history.InstanceID, until time.Time) error {
	return c.dismiss(ctx, id, history.UnhandledEvent, until)
}

func (c *Client) dismiss(ctx context.Context, id history.InstanceID, kind history.UnhandledKind, until time.Time) error {
	_, err := Do(ctx, c, api.Dismiss, api.DismissParams{ID: id, Kind: kind, Until: until})
	return err
}
