package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
)

// cancelService cancels orchestrations.
type cancelService struct {
	reprisev1.UnimplementedCancelServiceServer
	backend Backend
}

// CancelInstance asks an orchestration to end.
func (s *cancelService) CancelInstance(ctx context.Context, m *reprisev1.CancelInstanceRequest) (*reprisev1.CancelInstanceResponse, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	if err := s.backend.Cancel(ctx, api.CancelRequest{Instance: ref, Run: run(ctx), Reason: m.GetReason(), Identity: who}); err != nil {
		return nil, fmt.Errorf("cancel %q: %w", ref.ID, err)
	}
	return &reprisev1.CancelInstanceResponse{}, nil
}
