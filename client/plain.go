package client

import (
	"bytes"
	"context"

	"google.golang.org/protobuf/proto"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/wire"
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

// noteRaw is [noteRaw] for a call with two values. A raw one does not excuse the other.
func (s *sending) noteRaw(ctx context.Context) context.Context {
	for _, d := range []datum{{s.input, s.value}, s.data} {
		if _, raw := d.value.(reprise.Raw); !raw && d.payload.IsPlain() {
			return ctx
		}
	}
	return noteRaw[reprise.Raw](ctx)
}

// purposeKey is the key of what [wire.AppendPurpose] has added, in the context of a delivery.
type purposeKey struct{}

// notePurpose returns the context for the delivery of a request. If that is from before release 0.7, the keys of the
// client that delivers it decide.
func notePurpose(ctx context.Context, req proto.Message) context.Context {
	for _, onPurpose := range []bool{false, true} {
		if bytes.HasSuffix(req.ProtoReflect().GetUnknown(), wire.AppendPurpose(nil, onPurpose)) {
			return context.WithValue(ctx, purposeKey{}, onPurpose)
		}
	}
	return ctx
}

// plainOnPurpose reports whether a payload of a call that is not encrypted is no mistake. With keys, the caller has
// chosen that: its value is raw, or its keys only decrypt so far. A tool sends raw values only because it knows no types.
func (c *Client) plainOnPurpose(ctx context.Context) bool {
	if onPurpose, prepared := ctx.Value(purposeKey{}).(bool); prepared {
		return onPurpose
	}
	keys, _ := envelope.Split(c.config.codec)
	return keys != nil || !c.untyped && ctx.Value(rawKey{}) != nil
}
