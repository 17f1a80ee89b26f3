package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// messageService has the calls for messages that start their run, or have an ID of the caller.
type messageService struct {
	reprisev1.UnimplementedMessageServiceServer
	backend Backend
}

// SendMessage sends an event or a signal.
func (s *messageService) SendMessage(ctx context.Context, m *reprisev1.SendMessageRequest) (_ *reprisev1.SendMessageResponse, err error) {
	if err := checkCluster(ctx, s.backend); err != nil {
		return nil, err
	}
	plain := &taskHubService{backend: s.backend}
	switch event, signal := m.GetEvent(), m.GetSignal(); {
	case event != nil:
		if ctx, err = withMessage(ctx, m, history.KindEventRaised, event.GetName()); err != nil {
			return nil, err
		}
		if m.GetStart() != nil {
			return s.orStart(ctx, m, api.SendRequest{Name: event.GetName(), Data: wire.Payload(event.GetInput()), Tags: event.GetTags()})
		}
		_, err = plain.RaiseEvent(ctx, event)
	case signal != nil && m.GetStart() == nil:
		if ctx, err = withMessage(ctx, m, history.KindEntityOperationSignaled, signal.GetName()); err != nil {
			return nil, err
		}
		_, err = plain.SignalEntity(ctx, signal)
	default:
		err = fmt.Errorf("%w: want an event, or a signal without a start", api.ErrInvalid)
	}
	return &reprisev1.SendMessageResponse{}, err
}

// SendUpdate sends an update.
func (s *messageService) SendUpdate(ctx context.Context, m *reprisev1.SendMessageRequest) (*reprisev1.SendMessageResponse, error) {
	update := m.GetUpdate()
	if update == nil || m.GetReceipt() {
		return nil, fmt.Errorf("%w: want an update without a receipt", api.ErrInvalid)
	}
	ctx, err := withMessage(ctx, m, history.KindUpdateRequested, update.GetName())
	if err != nil {
		return nil, err
	}
	if m.GetStart() != nil {
		return s.orStart(ctx, m, api.SendRequest{Update: true, Name: update.GetName(), Data: wire.Payload(update.GetInput()), Tags: update.GetTags()})
	}
	reply, err := (&orchestrationService{backend: s.backend}).UpdateInstance(ctx, update)
	return &reprisev1.SendMessageResponse{Reply: reply}, err
}

// orStart sends a message with the start of the request.
func (s *messageService) orStart(ctx context.Context, m *reprisev1.SendMessageRequest, req api.SendRequest) (_ *reprisev1.SendMessageResponse, err error) {
	if id := receiverOf(m); id == "" || id != m.GetStart().GetInstanceId() {
		return nil, fmt.Errorf("%w: the start and the message need the same instance ID", api.ErrInvalid)
	}
	if req.Start, err = startRequest(ctx, m.GetStart()); err != nil {
		return nil, err
	}
	a, err := s.backend.Send(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("start %q with %q: %w", req.Start.Instance.ID, req.Name, err)
	}
	answer := &reprisev1.SendMessageResponse{ExecutionId: string(a.Run.Execution), Started: a.Run.Started}
	if req.Update {
		answer.Reply = replyToWire(a.Reply)
	}
	return answer, nil
}

// receiverOf returns the instance ID of the one message that a request has.
func receiverOf(m *reprisev1.SendMessageRequest) string {
	return m.GetEvent().GetInstanceId() + m.GetSignal().GetInstanceId() + m.GetUpdate().GetInstanceId()
}

// identityKey is the context key of the [identity] of a call, if that is not the one in its metadata.
type identityKey struct{}

// withMessage returns a context with the identity of a message.
func withMessage(ctx context.Context, m *reprisev1.SendMessageRequest, kind history.Kind, name string) (context.Context, error) {
	who, err := identity(ctx)
	switch {
	case err != nil:
		return nil, err
	case who.ID == "" && m.GetReceipt():
		return nil, errNoRequestID
	case who.ID == "":
		who = api.NewIdentity()
	}
	who.Receipt = m.GetReceipt()
	if id := m.GetMessageId(); id != "" {
		who, err = who.OfMessage(kind, name, id)
	}
	return context.WithValue(ctx, identityKey{}, who), err
}
