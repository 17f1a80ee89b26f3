package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// parkedService changes parked orchestrations.
type parkedService struct {
	reprisev1.UnimplementedParkedServiceServer
	backend Backend
}

// LetFail lets an orchestration, or the next operation of an entity, fail that is parked instead.
func (s *parkedService) LetFail(ctx context.Context, m *reprisev1.LetFailRequest) (*reprisev1.LetFailResponse, error) {
	ref, err := repaired(ctx, m.GetInstanceId(), history.NoID)
	if err != nil {
		return nil, err
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.backend.LetFail(ctx, leader.LetFailRequest{Instance: ref, Run: run(ctx), Identity: who}); err != nil {
		return nil, fmt.Errorf("let %q fail: %w", ref.ID, err)
	}
	return &reprisev1.LetFailResponse{}, nil
}
