package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/partition/leader"
)

// receiptService has the calls that leave a receipt.
type receiptService struct {
	reprisev1.UnimplementedReceiptServiceServer
	plain *taskHubService
}

// receiptKey marks the context of a call whose [identity] is that of a receipt.
type receiptKey struct{}

var errNoRequestID = fmt.Errorf("%w: a call with a receipt needs the metadata reprise-request-id", leader.ErrInvalid)

// withReceipt makes a call of the plain service with a receipt.
func withReceipt[Q, A any](ctx context.Context, call func(context.Context, Q) (*A, error), m Q) (*A, error) {
	if first(ctx, "reprise-request-id") == "" {
		return nil, errNoRequestID
	}
	return call(context.WithValue(ctx, receiptKey{}, true), m)
}

// StartWithReceipt starts an orchestration.
func (s *receiptService) StartWithReceipt(ctx context.Context, m *durabletask.CreateInstanceRequest) (*durabletask.CreateInstanceResponse, error) {
	if m.GetInstanceId() == "" { // each copy would get another one
		return nil, fmt.Errorf("%w: a start with a receipt needs an instance ID", leader.ErrInvalid)
	}
	return withReceipt(ctx, s.plain.StartInstance, m)
}

// RaiseWithReceipt raises an external event.
func (s *receiptService) RaiseWithReceipt(ctx context.Context, m *durabletask.RaiseEventRequest) (*emptypb.Empty, error) {
	return withReceipt(ctx, s.plain.RaiseEvent, m)
}

// SignalWithReceipt calls an operation of an entity.
func (s *receiptService) SignalWithReceipt(ctx context.Context, m *durabletask.SignalEntityRequest) (*emptypb.Empty, error) {
	return withReceipt(ctx, s.plain.SignalEntity, m)
}
