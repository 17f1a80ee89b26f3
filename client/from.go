package client

import (
	"context"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/blobs"
)

type contextKey struct{}

// From returns a client for the activity that has this context. It works in the task hub of the activity, with the
// codec of the registry, and shares the connections of its node or Go worker. Closing it does nothing.
//
//	err := client.Raise(ctx, client.From(ctx), order, Paid, receipt)
//
// An activity may run more than once. Its events, updates, signals, calls of entities and starts still take effect once:
// each gets a message ID from the activity's key, the receiver, the name, the data without its times, and its count
// among equal ones. That also holds for another client that gets the activity's context. [Client.WithMessageID] overrides it.
//
// The packages embedded, worker and reprisetest supply the client. From panics if ctx has none; see [ContextWith].
func From(ctx context.Context) *Client {
	c, _ := ctx.Value(contextKey{}).(*Client)
	if c == nil {
		panic("client.From: the context has no client; use the context of an activity, or add a client with client.ContextWith")
	}
	lent := *c
	if hub := reprise.AttemptWithoutKey(ctx).TaskHub; hub != "" {
		lent = *c.InTaskHub(hub)
		lent.config.activity = ctx
	}
	lent.borrowed = true
	return &lent
}

// ContextWith returns a context in which [From] finds c, and blobs work. Use it to test an activity function alone, or in an
// interceptor of activities on a node that you start with cluster.Start.
func ContextWith(ctx context.Context, c *Client) context.Context {
	if !blobs.Has(ctx) {
		ctx = blobs.With(ctx, blobStore{client: c, forWork: true})
	}
	return context.WithValue(ctx, contextKey{}, c)
}

// UsingCodec returns a client with another codec. Both share their connections, so closing one closes the other.
func (c *Client) UsingCodec(codec reprise.Codec) *Client {
	other := *c
	other.config.codec = codec
	return &other
}
