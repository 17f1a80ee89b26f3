package client

import (
	"context"

	"google.golang.org/grpc"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Raise raises an external event for an instance. It returns when the event is committed.
// The event arrives exactly once, and is kept until the orchestration waits for it or ends.
// If it has ended already, the error is [ErrEnded]. See [Client.RaiseEvent] for the others.
func Raise[T any](ctx context.Context, c *Client, id history.InstanceID, e reprise.Event[T], data T, opts ...RaiseOption) error {
	ctx = noteRaw[T](ctx)
	payload, err := c.encode(data, "data of event %q", e.Name())
	if err != nil {
		return err
	}
	return c.raise(ctx, id, e.Name(), datum{payload, data}, opts)
}

// RaiseOption configures [Raise].
type RaiseOption func(*Call)

// WithRaiseTrace makes the event a part of a trace. An invalid trace is ignored.
func WithRaiseTrace(t history.Trace) RaiseOption { return func(c *Call) { c.Trace = t } }

// RaiseEvent is like [Raise], with a name and encoded data. Errors: [ErrNotFound];
// [ErrEnded] if the instance has ended; [ErrFull] if too many events wait for it.
func (c *Client) RaiseEvent(ctx context.Context, id history.InstanceID, name string, data history.Payload, opts ...RaiseOption) error {
	return c.raise(ctx, id, name, datum{payload: data}, opts)
}

func (c *Client) raise(ctx context.Context, id history.InstanceID, name string, data datum, opts []RaiseOption) error {
	c = c.identified(ctx, history.KindEventRaised, id, name, data)
	what := c.sends(id, "raise", name, "raise event %q for %q")
	for _, opt := range opts {
		opt(what.info)
	}
	return c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
		req := &durabletask.RaiseEventRequest{
			InstanceId: string(id), Name: name, Input: wire.FromPayload(data.payload),
			RefuseEnded:        true,
			Tags:               what.info.MessageTags,
			ParentTraceContext: wire.FromTrace(what.info.Trace.Clean()), // an interceptor may have changed it
		}
		if c.messageID != nil {
			_, err := sendMessage(ctx, conn, c.wrap(req), opts)
			return err
		}
		_, err := durabletask.NewTaskHubSidecarServiceClient(conn).RaiseEvent(ctx, req, opts...)
		return err
	})
}
