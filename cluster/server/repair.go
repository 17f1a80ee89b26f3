package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition/leader"
)

// repairService changes pending activities.
type repairService struct {
	reprisev1.UnimplementedRepairServiceServer
	backend Backend
}

// RetryActivity ends the back-off of an activity.
func (s *repairService) RetryActivity(ctx context.Context, m *reprisev1.RetryActivityRequest) (*reprisev1.RetryActivityResponse, error) {
	activity, who, err := pendingActivity(ctx, m)
	if err != nil {
		return nil, err
	}
	if err := s.backend.RetryNow(ctx, leader.RetryNowRequest{Activity: activity, Identity: who}); err != nil {
		return nil, fmt.Errorf("retry %s: %w", describeTask(activity), err)
	}
	return &reprisev1.RetryActivityResponse{}, nil
}

// ResolveActivity gives an activity a result or a failure by hand.
func (s *repairService) ResolveActivity(ctx context.Context, m *reprisev1.ResolveActivityRequest) (*reprisev1.ResolveActivityResponse, error) {
	activity, who, err := pendingActivity(ctx, m)
	if err != nil {
		return nil, err
	}
	req := leader.ResolveRequest{Activity: activity, Result: wire.Payload(m.GetResult()), Failure: wire.Failure(m.GetFailure()), Identity: who}
	if req.Failure != nil {
		req.Result = nil
	}
	if err := s.backend.Resolve(ctx, req); err != nil {
		return nil, fmt.Errorf("resolve %s: %w", describeTask(activity), err)
	}
	return &reprisev1.ResolveActivityResponse{}, nil
}

// pendingActivity returns the activity that a call is about, and the identity of the call.
func pendingActivity(ctx context.Context, m interface {
	GetInstanceId() string
	GetTaskId() int32
}) (a leader.PendingActivity, who leader.RequestIdentity, err error) {
	a.Run, a.TaskID = run(ctx), m.GetTaskId()
	if a.Instance, err = repaired(ctx, m.GetInstanceId(), a.TaskID); err != nil {
		return a, who, err
	}
	who, err = identity(ctx)
	return a, who, err
}

// repaired returns the instance of a call. Without an activity, the call is about held code, which an entity may
// have, too.
func repaired(ctx context.Context, id string, task int32) (ref leader.InstanceRef, err error) {
	if ref.ID = history.InstanceID(id); task != history.NoID || !ref.ID.IsEntity() {
		return instanceRef(ctx, id)
	}
	return entityRef(ctx, id)
}

// describeTask names what a call repairs, for its error.
func describeTask(a leader.PendingActivity) string {
	if a.TaskID == history.NoID {
		return fmt.Sprintf("%q", a.Instance.ID)
	}
	return fmt.Sprintf("activity %d of %q", a.TaskID, a.Instance.ID)
}
