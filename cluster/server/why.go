package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

type whyService struct {
	reprisev1.UnimplementedWhyServiceServer
	backend Backend
}

// Why explains an orchestration or an entity.
func (s *whyService) Why(ctx context.Context, m *reprisev1.WhyRequest) (*reprisev1.WhyResponse, error) {
	refOf := instanceRef
	if history.InstanceID(m.GetInstanceId()).IsEntity() {
		refOf = entityRef
	}
	ref, err := refOf(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	answer, err := s.backend.Why(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("explain %q: %w", ref.ID, err)
	}
	return wire.FromWhy(answer), nil
}
