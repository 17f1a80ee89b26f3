package server

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

type forkService struct {
	reprisev1.UnimplementedForkServiceServer
	backend Backend
}

// ForkInstance starts a fork. Our own client chooses a new ID itself, so that it can repeat the call.
func (s *forkService) ForkInstance(ctx context.Context, m *reprisev1.ForkInstanceRequest) (*reprisev1.ForkInstanceResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	as := history.InstanceID(cmp.Or(m.GetNewInstanceId(), newID()))
	event, err := s.backend.Fork(ctx, cluster.ForkRequest{
		Instance: ref, Run: run(ctx), Event: m.GetEvent(), As: as, Execution: history.ExecutionID(newID()), Identity: who,
		Undone: history.Undone(m.GetUndone()),
	})
	if err != nil {
		return nil, fmt.Errorf("fork %q at event %d: %w", ref.ID, m.GetEvent(), err) // as the client begins it, which then adds nothing
	}
	return &reprisev1.ForkInstanceResponse{InstanceId: string(as), Event: event}, nil
}
