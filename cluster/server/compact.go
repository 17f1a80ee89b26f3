package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// compactService removes deleted data from the disks.
type compactService struct {
	reprisev1.UnimplementedCompactServiceServer
	backend Backend
}

// CompactNode removes deleted data from the disk of one node.
func (s *compactService) CompactNode(ctx context.Context, m *reprisev1.CompactNodeRequest) (*reprisev1.CompactNodeResponse, error) {
	done, err := s.backend.CompactNode(ctx, m.GetNode())
	return &reprisev1.CompactNodeResponse{BytesBefore: done.Before, BytesAfter: done.After}, err
}
