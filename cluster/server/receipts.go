package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
)

// receiptService has the calls that leave a receipt.
type receiptService struct {
	reprisev1.UnimplementedReceiptServiceServer
	plain *taskHubService
}

// receiptKey marks the context of a call whose [identity] is that of a receipt.
type receiptKey struct{}

var errNoRequestID = fmt.Errorf("%w: a call with a receipt needs the metadata reprise-request-id", api.ErrInvalid)

var errOtherCluster = api.Errorf(api.CodeOtherCluster, "another cluster answers")

// checkCluster refuses a call whose metadata names another cluster.
func checkCluster(ctx context.Context, b Backend) error {
	want := first(ctx, api.ClusterKey)
	if want == "" {
		return nil
	}
	switch is := b.ClusterID(); is {
	case want:
		return nil
	case "": // the call would wait, and then reach whichever cluster the node joins
		return fmt.Errorf("%w: this node has not joined a cluster yet", cluster.ErrUnavailable)
	default:
		return fmt.Errorf("%w: this is cluster %s, not %.64s", errOtherCluster, is, want)
	}
}

// withReceipt makes a call of the plain service with a receipt.
func withReceipt[Q, A any](ctx context.Context, b Backend, call func(context.Context, Q) (*A, error), m Q) (*A, error) {
	if first(ctx, api.RequestIDKey) == "" {
		return nil, errNoRequestID
	}
	if err := checkCluster(ctx, b); err != nil {
		return nil, err
	}
	return call(context.WithValue(ctx, receiptKey{}, true), m)
}

// StartWithReceipt starts an orchestration.
func (s *receiptService) StartWithReceipt(ctx context.Context, m *durabletask.CreateInstanceRequest) (*durabletask.CreateInstanceResponse, error) {
	if m.GetInstanceId() == "" { // each copy would get another one
		return nil, fmt.Errorf("%w: a start with a receipt needs an instance ID", api.ErrInvalid)
	}
	return withReceipt(ctx, s.plain.backend, s.plain.StartInstance, m)
}

// RaiseWithReceipt raises an external event.
func (s *receiptService) RaiseWithReceipt(ctx context.Context, m *durabletask.RaiseEventRequest) (*emptypb.Empty, error) {
	return withReceipt(ctx, s.plain.backend, s.plain.RaiseEvent, m)
}

// SignalWithReceipt calls an operation of an entity.
func (s *receiptService) SignalWithReceipt(ctx context.Context, m *durabletask.SignalEntityRequest) (*emptypb.Empty, error) {
	return withReceipt(ctx, s.plain.backend, s.plain.SignalEntity, m)
}
