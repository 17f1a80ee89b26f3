package server

import (
	"cmp"
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

type previewService struct {
	reprisev1.UnimplementedPreviewServiceServer
	backend Backend
	guarded bool // the server checks roles
}

// PreviewChange says what a change would do.
func (s *previewService) PreviewChange(ctx context.Context, m *reprisev1.PreviewChangeRequest) (*reprisev1.Preview, error) {
	change, refOf := wire.Change(m.GetChange()), instanceRef
	if (change.Action == history.Purge || change.Action == history.LetFail) && history.InstanceID(m.GetInstanceId()).IsEntity() {
		refOf = entityRef
	}
	ref, err := refOf(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	p, err := s.backend.Preview(ctx, ref, change)
	if err != nil {
		return nil, fmt.Errorf("preview %s of %q: %w", change.Action, ref.ID, err)
	}
	p.Refusal = cmp.Or(p.Refusal, s.roleRefusal(ctx, ref.Hub, change.Action))
	return wire.FromPreview(p), nil
}

// PreviewRetry says what the end of an activity's back-off would do.
func (s *previewService) PreviewRetry(ctx context.Context, m *reprisev1.PreviewRetryRequest) (*reprisev1.Preview, error) {
	ref, err := repaired(ctx, m.GetInstanceId(), m.GetTaskId())
	if err != nil {
		return nil, err
	}
	p, err := s.backend.PreviewRetry(ctx, ref, m.GetTaskId())
	if err != nil {
		return nil, fmt.Errorf("preview retry of %q: %w", ref.ID, err)
	}
	p.Refusal = cmp.Or(p.Refusal, s.roleRefusal(ctx, ref.Hub, history.RetryNow))
	return wire.FromPreview(p), nil
}

// PreviewFork says what a fork would do.
func (s *previewService) PreviewFork(ctx context.Context, m *reprisev1.ForkInstanceRequest) (*reprisev1.Preview, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	p, err := s.backend.PreviewFork(ctx, cluster.ForkRequest{
		Instance: ref, Run: run(ctx), Event: m.GetEvent(), As: history.InstanceID(m.GetNewInstanceId()), Undone: history.Undone(m.GetUndone()),
	})
	if err != nil {
		return nil, fmt.Errorf("preview fork of %q: %w", ref.ID, err)
	}
	p.Refusal = cmp.Or(p.Refusal, s.roleRefusal(ctx, ref.Hub, history.Restart)) // a fork needs the same role
	return wire.FromPreview(p), nil
}

// GetRefusals says which actions are not possible.
func (s *previewService) GetRefusals(ctx context.Context, m *reprisev1.GetRefusalsRequest) (*reprisev1.GetRefusalsResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	byStatus, err := s.backend.Refusals(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("check the actions for %q: %w", ref.ID, err)
	}
	all := make(map[string]string)
	for _, action := range history.JobActions() {
		if text := cmp.Or(byStatus[action], s.roleRefusal(ctx, ref.Hub, action)); text != "" {
			all[string(action)] = text
		}
	}
	return &reprisev1.GetRefusalsResponse{Refusals: all}, nil
}

// DescribeEntity returns an entity with what waits for it.
func (s *previewService) DescribeEntity(ctx context.Context, m *reprisev1.DescribeEntityRequest) (*reprisev1.EntityDetail, error) {
	ref, err := entityRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	d, err := s.backend.DescribeEntity(ctx, ref)
	if err != nil {
		return nil, fmt.Errorf("read entity %q: %w", ref.ID, err)
	}
	return wire.FromEntityDetail(d), nil
}

// roleRefusal says which role the caller lacks for an action. Empty: none.
func (s *previewService) roleRefusal(ctx context.Context, hub history.TaskHub, action history.Action) string {
	need := needOfAction(action)
	if !s.guarded || access.CallerOf(ctx).Check(need, string(hub)) == nil {
		return ""
	}
	return fmt.Sprintf("You need the role %s in the task hub %q.", need.Role, hub)
}
