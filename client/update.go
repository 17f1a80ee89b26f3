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

// Update sends an update to an orchestration and waits for the reply. The orchestration
// does the update exactly once. If ctx is done first, it still finishes the update.
//
// If the handler or the check of the update returns an error, errors.Is and errors.As find
// it in the error of Update. An error of the check is also [ErrRefused]: the update was not
// done. Other errors: see [Client.AskUpdate].
func Update[In, Out any](ctx context.Context, c *Client, id history.InstanceID, u reprise.Update[In, Out], in In) (Out, error) {
	var none Out
	what := fmt.Sprintf("update %q of %q", u.Name(), id)
	ctx = noteRaw[In](ctx)
	payload, err := c.encode(in, "input of %s", what)
	if err != nil {
		return none, err
	}
	reply, err := c.askUpdate(ctx, id, u.Name(), datum{payload, in})
	if err != nil {
		return none, err
	}
	return decodeReply[Out](ctx, c, what, reply)
}

func decodeReply[Out any](ctx context.Context, c *Client, what string, reply Reply) (none Out, _ error) {
	switch {
	case reply.Refused:
		return none, fmt.Errorf("%s: %w: %w", what, ErrRefused, reprise.ErrorOf(c.config.codec, reply.Failure))
	case reply.Failure != nil:
		return none, fmt.Errorf("%s: %w", what, reprise.ErrorOf(c.config.codec, reply.Failure))
	}
	return reprise.DecodePayload[Out](codecs.Waiting(ctx, c.config.codec), "reply to "+what, reply.Result)
}

// Reply is the reply of an orchestration to an update.
type Reply struct {
	Result  history.Payload
	Failure *history.Failure // nil if it succeeded
	// Refused means that the check refused the update. It was not done.
	Refused bool
}

// AskUpdate is like [Update], with a name and encoded values. Errors: [ErrNotFound];
// [ErrNoHandler] if the orchestration has no handler for the update; [ErrEnded] if it ended
// before it replied, and also [ErrNotTaken] if it is certain that the code never takes the update; [ErrFull];
// [ErrReplyGone]. After ErrEnded alone, the update may have had an effect, or have one after a rewind.
func (c *Client) AskUpdate(ctx context.Context, id history.InstanceID, name string, in history.Payload) (Reply, error) {
	return c.askUpdate(ctx, id, name, datum{payload: in})
}

func (c *Client) askUpdate(ctx context.Context, id history.InstanceID, name string, in datum) (Reply, error) {
	sender := c.identified(ctx, history.KindUpdateRequested, id, name, in)
	reply, free, err := sender.sendUpdate(ctx, id, name, in.payload)
	if err != nil || !reply.Refused || free || sender == c {
		return reply, err
	}
	// A leader of release 0.6 repeats the refusal that an earlier attempt of the activity has got.
	if attempt := reprise.AttemptWithoutKey(c.activityOf(ctx)).Number; attempt > 1 {
		reply, _, err = c.WithMessageID(fmt.Sprint(*sender.messageID, "-", attempt)).sendUpdate(ctx, id, name, in.payload)
	}
	return reply, err
}

// sendUpdate also reports whether the message ID is still free.
func (c *Client) sendUpdate(ctx context.Context, id history.InstanceID, name string, in history.Payload) (_ Reply, free bool, _ error) {
	what := c.sends(id, "update", name, "update %q of %q")
	what.long = true
	var m *reprisev1.UpdateInstanceResponse
	err := c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		req := &reprisev1.UpdateInstanceRequest{InstanceId: string(id), Name: name, Input: wire.FromPayload(in), Tags: what.info.MessageTags}
		if c.messageID == nil {
			m, err = reprisev1.NewOrchestrationServiceClient(conn).UpdateInstance(ctx, req, opts...)
			return err
		}
		sent, err := reprisev1.NewMessageServiceClient(conn).SendUpdate(ctx, c.wrap(req), opts...)
		m = sent.GetReply()
		return err
	})
	if err != nil {
		return Reply{}, false, err
	}
	c.uncountIf(m.GetFreesId())
	reply, err := replyFromWire(what, m)
	return reply, m.GetFreesId(), err
}

func replyFromWire(what call, m *reprisev1.UpdateInstanceResponse) (Reply, error) {
	failure := wire.Failure(m.GetFailure())
	if failure != nil {
		switch failure.Type {
		case history.FailureNoHandler:
			return Reply{}, what.failed(&callError{failure.Message, ErrNoHandler})
		case history.FailureReplyGone:
			return Reply{}, what.failed(&callError{failure.Message, ErrReplyGone})
		case history.FailureEnded:
			if m.GetRefused() {
				return Reply{}, what.failed(&callError{failure.Message + "; the update had no effect", ErrNotTaken})
			}
			return Reply{}, what.failed(&callError{failure.Message + "; the update may have had an effect", ErrEnded})
		}
	}
	return Reply{Result: wire.Payload(m.GetResult()), Failure: failure, Refused: m.GetRefused()}, nil
}
