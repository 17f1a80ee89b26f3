package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/ended"
	"github.com/reprise-run/reprise/internal/wire"
)

// RunAndRaise raises an event for the open run that has the ID of [StartOnce]. If there is none, it starts one whose first
// turn sees the event. Both happen in one commit. The input and the other options count only for a new run. The handle
// refers to the run that accepted the event. A run of another orchestrator gets no event; see [ErrOtherOrchestrator].
//
// To start the next run after the end, pass [ReplaceExisting] with [history.Completed]. That run also
// gets the event if the open one completes without taking it. So the handle's result does not say that the code
// has taken the event; use [RunAndUpdate] for that.
// To replace a run with another status deletes its failure, and drops the events that it has accepted and not handled.
// Rewind a failed run instead.
//
// If the instance has ended and is not replaced, the error is both [ErrExists] and [ErrEnded]. Other errors: those of
// [Run] and [Raise]. To repeat the call safely, use [Client.WithMessageID].
//
// Interceptors of the client see the operation "start", with the name of the event in [Call].Message.
func RunAndRaise[In, Out, T any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, e reprise.Event[T], data T, opts ...StartOption) (Handle[Out], error) {
	s, err := newSending(c, d, input, "data of event %q", e.Name(), data, opts)
	if err != nil {
		return Handle[Out]{}, err
	}
	m, err := s.send(ctx)
	if err != nil {
		return Handle[Out]{}, err
	}
	return Handle[Out]{s.clientOf(m), s.id}, nil
}

// RunAndUpdate is like [RunAndRaise] for an update, and waits for the reply; see [Update]. A new run stays if its code
// refuses the update or fails it. Then the handle is valid beside the error. An update moves on to the next run,
// too, and the handle then refers to that run.
func RunAndUpdate[In, Out, U, R any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, u reprise.Update[U, R], in U, opts ...StartOption) (h Handle[Out], out R, err error) {
	s, err := newSending(c, d, input, "input of update %q", u.Name(), in, opts)
	if err != nil {
		return h, out, err
	}
	s.update = true
	m, err := s.send(ctx)
	if err != nil {
		return h, out, err
	}
	what := c.sends(s.id, "update", u.Name(), "update %q of %q")
	reply, err := replyFromWire(what, m.GetReply())
	if err == nil {
		out, err = decodeReply[R](ctx, c, what.what.String(), reply)
	}
	return Handle[Out]{s.clientOf(m), s.id}, out, err
}

// StartAndRaise is like [RunAndRaise], with names and encoded values. started says whether the event has begun a new run.
func (c *Client) StartAndRaise(ctx context.Context, name string, input history.Payload, event string, data history.Payload, opts ...StartOption) (id history.InstanceID, started bool, err error) {
	s, err := c.newSending(name, input, event, datum{payload: data}, opts)
	if err != nil {
		return "", false, err
	}
	m, err := s.send(ctx)
	if err != nil {
		return "", false, err
	}
	return s.id, m.GetStarted(), nil
}

// PrepareRunAndRaise is like [PrepareRun] for [RunAndRaise].
func PrepareRunAndRaise[In, Out, T any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, e reprise.Event[T], data T, opts ...StartOption) (Prepared, error) {
	s, err := newSending(c, d, input, "data of event %q", e.Name(), data, opts)
	if err != nil {
		return Prepared{}, err
	}
	return c.pack(s.noteRaw(ctx), s.call(), func() (proto.Message, error) {
		return s.request(), cmp.Or(s.validate(), history.ValidateEventName(e.Name()), history.ValidateMessageTags(s.info.MessageTags))
	})
}

// sending is a start with an event or an update.
type sending struct {
	*starting
	update  bool
	message string
	data    datum
}

// newSending encodes the values of a start with a message. The text names the data in errors.
func newSending[In, Out any](c *Client, d reprise.Orchestrator[In, Out], input In, text, message string, data any, opts []StartOption) (*sending, error) {
	payload, opts, err := prepare(c, d, input, opts)
	if err != nil {
		return nil, err
	}
	encoded, err := c.encode(data, text, message)
	if err != nil {
		return nil, err
	}
	return c.newSending(d.Name(), payload, message, datum{encoded, data}, opts)
}

func (c *Client) newSending(name string, input history.Payload, message string, data datum, opts []StartOption) (*sending, error) {
	s, err := c.newStart(name, input, opts)
	switch {
	case err != nil:
		return nil, err
	case s.emptyID || s.randomID && c.messageID != nil:
		return nil, fmt.Errorf("start %q with %q: %w: the ID is empty, so each call would start another run; give StartOnce an ID", name, message, ErrInvalid)
	case slices.ContainsFunc(s.replaced, func(status history.Status) bool { return !status.Ended() }):
		return nil, fmt.Errorf("start %q with %q: %w: an open run gets the message, so only ended ones can be replaced", s.id, message, ErrInvalid)
	}
	s.hasMessage = true
	return &sending{starting: s, message: message, data: data}, nil
}

// call describes the call. It is a start for interceptors, so that a new run gets their tags.
func (s *sending) call() call {
	what := s.starting.call("start")
	what.what = phrase{"start %q with %q", []any{s.id, s.message}}
	what.info.Message, what.message, what.long = s.message, true, s.update
	return what
}

func (s *sending) request() *reprisev1.SendMessageRequest {
	var m proto.Message = &durabletask.RaiseEventRequest{InstanceId: string(s.id), Name: s.message, Input: wire.FromPayload(s.data.payload), Tags: s.info.MessageTags}
	if s.update {
		m = &reprisev1.UpdateInstanceRequest{InstanceId: string(s.id), Name: s.message, Input: wire.FromPayload(s.data.payload), Tags: s.info.MessageTags}
	}
	req := s.client.wrap(m)
	req.Start = s.starting.request()
	return req
}

func (s *sending) send(ctx context.Context) (m *reprisev1.SendMessageResponse, err error) {
	kind := history.KindEventRaised
	if s.update {
		kind = history.KindUpdateRequested
	}
	s.identifyAs(ctx, kind, s.message, s.data)
	what := s.call()
	err = s.client.do(s.noteRaw(ctx), what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) (err error) {
		m, err = sendMessage(ctx, conn, s.request(), opts)
		return err
	})
	if err == nil {
		s.client.uncountIf(m.GetReply().GetFreesId())
		return m, nil
	}
	if err = s.explain(ctx, err); errors.Is(err, ErrExists) && !errors.Is(err, ErrOtherOrchestrator) {
		both := errors.Join(err, ErrNotTaken)
		text := "the instance has ended; client.ReplaceExisting(history.Completed) starts the next run if it has completed"
		if errors.Is(err, ErrAlreadyRan) {
			text += "; retention has deleted it"
		} else if exists := new(ExistsError); errors.As(both, &exists) {
			status := exists.Instance.Status
			text = "the instance has ended: " + ended.Advice(status, "Client.Rewind", fmt.Sprintf("client.ReplaceExisting(history.%v)", status))
		}
		err = what.failed(&callError{text, both})
	}
	return m, err
}

// clientOf returns the client for the run that has got the message.
func (s *sending) clientOf(m *reprisev1.SendMessageResponse) *Client {
	c := s.client.only(history.ExecutionID(m.GetExecutionId()))
	c.messageID = nil
	return c
}
