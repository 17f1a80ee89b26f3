package client

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
)

// ErrReplyGone means that an update or a call of an entity with this message ID came before, and its reply found no room,
// or was purged. It was not repeated.
var ErrReplyGone = api.Errorf(api.CodeReplyGone, "the reply is gone")

// WithMessageID returns a client for one event, update, signal or call of an entity that may be sent several times, also by other
// processes:
//
//	err := client.Raise(ctx, c.WithMessageID(webhook.ID), order, Paid, payment)
//
// For [history.ReceiptAge], a message with the same instance, kind, name and ID has no effect and gets the first answer.
// That holds after the run has ended, or was replaced or purged. A message that the cluster has refused does not
// use up its ID, nor does an update that got [ErrNoHandler].
//
// The ID applies to [Raise], [Update], [Signal], [CallEntity], [RunAndRaise] and [RunAndUpdate], and to their untyped and prepared
// forms. Other calls that change an instance fail with [ErrInvalid]. Both clients share their connections.
func (c *Client) WithMessageID(id string) *Client {
	other := *c
	other.messageID, other.config.uncount = &id, nil
	return &other
}

// sends returns a call that sends a message to an instance.
func (c *Client) sends(id history.InstanceID, operation, name, text string) call {
	what := c.changes(id, operation, text, name, id)
	what.info.Name, what.message = name, true
	return what
}

// check returns why the client cannot make a call.
func (c *Client) check(what call) error {
	switch {
	case c.badHub != nil || c.messageID == nil || !what.identity:
		return c.badHub
	case !what.message:
		return fmt.Errorf("it has the message ID %q, but only events, updates, signals and calls of entities can have one", *c.messageID)
	}
	return history.ValidateMessageID(*c.messageID)
}

// firstSent returns the time of a request. Only that tells a new call with a message ID from a copy of one that was
// refused, so it must rise even if the clock does not.
func (c *Client) firstSent(now time.Time) time.Time {
	for c.messageID != nil {
		last := c.nodes.lastSent.Load()
		if next := max(now.UnixNano(), last+1); c.nodes.lastSent.CompareAndSwap(last, next) {
			return time.Unix(0, next)
		}
	}
	return now
}

// wrap returns the request for an event, a signal or an update with the client's message ID, if it has one.
func (c *Client) wrap(message proto.Message) *reprisev1.SendMessageRequest {
	req := &reprisev1.SendMessageRequest{}
	switch m := message.(type) {
	case *reprisev1.SendMessageRequest:
		return m
	case *durabletask.RaiseEventRequest:
		req.Message = &reprisev1.SendMessageRequest_Event{Event: m}
	case *durabletask.SignalEntityRequest:
		req.Message = &reprisev1.SendMessageRequest_Signal{Signal: m}
	case *reprisev1.UpdateInstanceRequest:
		req.Message = &reprisev1.SendMessageRequest_Update{Update: m}
	}
	if c.messageID != nil {
		req.MessageId = *c.messageID
	}
	return req
}

// sendMessage makes the call for a wrapped message.
func sendMessage(ctx context.Context, conn *grpc.ClientConn, req *reprisev1.SendMessageRequest, opts []grpc.CallOption) (*reprisev1.SendMessageResponse, error) {
	if req.GetUpdate() != nil {
		return reprisev1.NewMessageServiceClient(conn).SendUpdate(ctx, req, opts...)
	}
	return reprisev1.NewMessageServiceClient(conn).SendMessage(ctx, req, opts...)
}
