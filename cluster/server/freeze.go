package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

type freezeService struct {
	reprisev1.UnimplementedFreezeServiceServer
	backend Backend
}

// FreezeCluster begins a freeze.
func (s *freezeService) FreezeCluster(ctx context.Context, _ *reprisev1.FreezeClusterRequest) (*reprisev1.FreezeClusterResponse, error) {
	version, err := s.backend.BeginFreeze(ctx)
	return &reprisev1.FreezeClusterResponse{Layout: version}, err
}

// DescribeFreeze says what a freeze waits for.
func (s *freezeService) DescribeFreeze(ctx context.Context, m *reprisev1.DescribeFreezeRequest) (*reprisev1.DescribeFreezeResponse, error) {
	waitsFor, err := s.backend.FreezeWaitsFor(ctx, m.GetLayout())
	return &reprisev1.DescribeFreezeResponse{WaitsFor: waitsFor}, err
}

// ThawCluster ends a freeze.
func (s *freezeService) ThawCluster(ctx context.Context, _ *reprisev1.ThawClusterRequest) (*reprisev1.ThawClusterResponse, error) {
	return &reprisev1.ThawClusterResponse{}, s.backend.ThawCluster(ctx)
}
