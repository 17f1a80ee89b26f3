package client

import (
	"context"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/envelope"
)

// rawKey marks the context of a call whose value is [reprise.Raw].
type rawKey struct{}

// noteRaw returns the context for a call that sends a T.
func noteRaw[T any](ctx context.Context) context.Context {
	if _, raw := any((*T)(nil)).(*reprise.Raw); raw {
		return context.WithValue(ctx, rawKey{}, true)
	}
	return ctx
}

// plainOnPurpose reports whether a payload of a call that is not encrypted is no mistake. With keys, the caller has
// chosen that: its value is raw, or its keys only decrypt so far. A tool sends raw values only because it knows no types.
func (c *Client) plainOnPurpose(ctx context.Context) bool {
	keys, _ := envelope.Split(c.config.codec)
	return keys != nil || !c.untyped && ctx.Value(rawKey{}) != nil
}
