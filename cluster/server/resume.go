package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

type resumeService struct {
	reprisev1.UnimplementedResumeServiceServer
	backend Backend
}

// ResumeCluster ends the pause of a restored cluster.
func (s *resumeService) ResumeCluster(ctx context.Context, _ *reprisev1.ResumeClusterRequest) (*reprisev1.ResumeClusterResponse, error) {
	return &reprisev1.ResumeClusterResponse{}, s.backend.ResumeCluster(ctx)
}
