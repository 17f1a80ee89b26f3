package client

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/wire"
)

// CallEntity calls an operation of an entity and waits for its result. The operation runs exactly once, after the
// signals that were committed before the call. It waits while the entity is locked or parked. If ctx is done first,
// the operation may still run.
//
// If the operation returns an error, errors.Is and errors.As find it in the error of CallEntity, which then is a
// *[reprise.RemoteError]. The operation's option [reprise.Retry] does not apply. Other errors: see [Client.AskEntity].
//
// The call needs the role operate. The cluster remembers the result for ten minutes from when the call was first
// sent, and keeps a waiting call for as long as it waits. A client that asks again later gets [ErrExpired]; the
// operation may have run. If ctx is done first and the operation then fails, it is not among the failed signals.
//
// A second call is a second operation, unless it has the same message ID; see [Client.WithMessageID] and [From]. Then it
// gets the first result, or [ErrReplyGone]. An operation that has failed, or has only read the state, runs again.
func CallEntity[State, In, Out any](ctx context.Context, c *Client, e reprise.EntityRef[State], p reprise.Operation[State, In, Out], input In, opts ...CallEntityOption) (Out, error) {
	var none Out
	ctx = noteRaw[In](ctx)
	payload, err := c.encode(input, "input of operation %q", p.Name())
	if err != nil {
		return none, err
	}
	r, err := c.askEntity(ctx, e.ID(), p.Name(), datum{payload, input}, opts)
	switch {
	case err != nil:
		return none, err
	case r.Failure != nil:
		return none, fmt.Errorf("operation %q of %s: %w", p.Name(), e.ID(), reprise.ErrorOf(c.config.codec, r.Failure))
	}
	out, err := reprise.DecodePayload[Out](codecs.Waiting(ctx, c.config.codec), "", r.Result)
	return out, withPayloadName(err, "result of operation %q of %s", p.Name(), e.ID())
}

// CallEntityOption configures [CallEntity].
type CallEntityOption func(*reprisev1.CallEntityRequest)

// WithCallTrace makes the operation a part of a trace. An invalid trace is ignored.
func WithCallTrace(t history.Trace) CallEntityOption {
	return func(r *reprisev1.CallEntityRequest) { r.ParentTraceContext = wire.FromTrace(t) }
}

// AskEntity is like [CallEntity], with names and encoded values. A nil input means that there is none. An error of
// the operation is in the result. Error: [ErrFull] if too many operations wait for the entity.
func (c *Client) AskEntity(ctx context.Context, id history.InstanceID, operation string, input history.Payload, opts ...CallEntityOption) (history.OperationResult, error) {
	return c.askEntity(ctx, id, operation, datum{payload: input}, opts)
}

func (c *Client) askEntity(ctx context.Context, id history.InstanceID, operation string, input datum, opts []CallEntityOption) (history.OperationResult, error) {
	if err := history.ValidateEntityID(id); err != nil {
		return history.OperationResult{}, fmt.Errorf("call: %w: %w", ErrInvalid, err)
	}
	if err := history.ValidateOperationName(operation); err != nil {
		return history.OperationResult{}, fmt.Errorf("call %q: %w: %w", id, ErrInvalid, err)
	}
	req := &reprisev1.CallEntityRequest{InstanceId: string(id), Operation: operation, Input: input.payload}
	if c = c.identified(ctx, history.KindEntityOperationCalled, id, operation, input); c.messageID != nil {
		req.MessageId = *c.messageID
	}
	for _, opt := range opts {
		opt(req)
	}
	what := c.sends(id, "call", operation, "call %q of %q")
	what.info.Trace, what.long = wire.Trace(req.GetParentTraceContext()), true
	var m *reprisev1.CallEntityResponse
	err := c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		req.ParentTraceContext = wire.FromTrace(what.info.Trace.Clean()) // an interceptor may have changed it
		m, err = reprisev1.NewEntityServiceClient(conn).CallEntity(ctx, req, opts...)
		return err
	})
	if err != nil {
		return history.OperationResult{}, err
	}
	failure := wire.Failure(m.GetFailure())
	if failure != nil && failure.Type == history.FailureReplyGone {
		return history.OperationResult{}, what.failed(&callError{failure.Message, ErrReplyGone})
	}
	c.uncountIf(m.GetFreesId())
	return history.OperationResult{Result: m.GetResult(), Failure: failure}, nil
}
