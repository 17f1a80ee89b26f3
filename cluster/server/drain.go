package server

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// drainService takes work away from nodes.
type drainService struct {
	reprisev1.UnimplementedDrainServiceServer
	backend Backend
}

// DrainNode marks a node as drained, or takes the mark away.
func (s *drainService) DrainNode(ctx context.Context, m *reprisev1.DrainNodeRequest) (*reprisev1.DrainNodeResponse, error) {
	change := s.backend.DrainNode
	if m.GetUndo() {
		change = s.backend.UndoDrain
	}
	version, err := change(ctx, m.GetNode())
	return &reprisev1.DrainNodeResponse{Layout: version}, err
}
