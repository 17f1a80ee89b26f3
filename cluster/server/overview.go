package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

type overviewService struct {
	reprisev1.UnimplementedOverviewServiceServer
	backend Backend
}

// GetOverview says what needs a person.
func (s *overviewService) GetOverview(ctx context.Context, _ *reprisev1.GetOverviewRequest) (*reprisev1.GetOverviewResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	o, err := s.backend.Overview(ctx, hub)
	if err != nil {
		return nil, err
	}
	return wire.FromOverview(o), nil
}

// GetCodeInUse counts open orchestrations by name and version.
func (s *overviewService) GetCodeInUse(ctx context.Context, _ *reprisev1.GetCodeInUseRequest) (*reprisev1.GetCodeInUseResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	uses, err := s.backend.CodeInUse(ctx, hub)
	if err != nil {
		return nil, err
	}
	return wire.FromCodeInUse(uses), nil
}

// ListWorkers returns the connected workers.
func (s *overviewService) ListWorkers(ctx context.Context, _ *reprisev1.ListWorkersRequest) (*reprisev1.ListWorkersResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.backend.Workers(ctx, hub)
	if err != nil {
		return nil, err
	}
	return wire.FromWorkers(all), nil
}
