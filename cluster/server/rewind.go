package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
)

// RewindInstance lets an instance that has failed run on from before its failure.
func (s *taskHubService) RewindInstance(ctx context.Context, m *durabletask.RewindInstanceRequest) (*emptypb.Empty, error) {
	if len(m.GetGuard()) > 0 { // without its decisions, it would be another rewind
		return nil, errOlderProgram
	}
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := api.RewindRequest{
		Instance: ref, Run: run(ctx), Reason: m.GetReason().GetValue(), Identity: who,
		Undone: history.Undone(m.GetUndone()),
	}
	if err := s.backend.Rewind(ctx, req); err != nil {
		return nil, fmt.Errorf("rewind %q: %w", ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}
