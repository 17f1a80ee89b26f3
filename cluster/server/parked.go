package server

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/partition/leader"
)

type parkedBackend interface {
	LetFail(ctx context.Context, req leader.LetFailRequest) error
}

var _ parkedBackend = (*cluster.Node)(nil)

// parkedService changes parked orchestrations.
type parkedService struct {
	reprisev1.UnimplementedParkedServiceServer
	backend Backend
}

// LetFail lets an orchestration fail that is parked instead.
func (s *parkedService) LetFail(ctx context.Context, m *reprisev1.LetFailRequest) (*reprisev1.LetFailResponse, error) {
	backend, ok := s.backend.(parkedBackend)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this backend cannot let an orchestration fail")
	}
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	if err := backend.LetFail(ctx, leader.LetFailRequest{Instance: ref, Run: run(ctx), Identity: who}); err != nil {
		return nil, fmt.Errorf("let %q fail: %w", ref.ID, err)
	}
	return &reprisev1.LetFailResponse{}, nil
}
