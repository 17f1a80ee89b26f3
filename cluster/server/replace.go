package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// replaceService repairs nodes.
type replaceService struct {
	reprisev1.UnimplementedReplaceServiceServer
	backend Backend
}

// ReplaceReplicas orders a node to replace its replicas.
func (s *replaceService) ReplaceReplicas(ctx context.Context, m *reprisev1.ReplaceReplicasRequest) (*reprisev1.ReplaceReplicasResponse, error) {
	return &reprisev1.ReplaceReplicasResponse{}, s.backend.ReplaceReplicas(ctx, m.GetNode())
}
