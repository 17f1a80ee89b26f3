package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
)

// SuspendInstance keeps the code of an instance from running.
func (s *taskHubService) SuspendInstance(ctx context.Context, m *durabletask.SuspendRequest) (*emptypb.Empty, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := api.SuspendRequest{Instance: ref, Run: run(ctx), Reason: m.GetReason().GetValue(), Recurse: true, Identity: who}
	if err := s.backend.Suspend(ctx, req); err != nil {
		return nil, fmt.Errorf("suspend %q: %w", ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}

// ResumeInstance lets the code of a suspended instance run again.
func (s *taskHubService) ResumeInstance(ctx context.Context, m *durabletask.ResumeRequest) (*emptypb.Empty, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	if err := s.backend.Resume(ctx, api.ResumeRequest{Instance: ref, Run: run(ctx), Reason: m.GetReason().GetValue(), Identity: who}); err != nil {
		return nil, fmt.Errorf("resume %q: %w", ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}

// RestartInstance starts an instance again with its old input. A client of release 0.6 chooses a new ID itself,
// so that it can repeat the call.
func (s *taskHubService) RestartInstance(ctx context.Context, m *durabletask.RestartInstanceRequest) (*durabletask.RestartInstanceResponse, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req := cluster.AnewRequest{Instance: ref, Run: run(ctx), As: ref.ID, Execution: history.ExecutionID(api.NewID()), Identity: who}
	req.Undone = req.Undone.AllowRepeats() // the protocol has no field for that, and its restart means all steps
	switch {
	case m.GetNewInstanceId() != "":
		req.As = history.InstanceID(m.GetNewInstanceId())
	case m.GetRestartWithNewInstanceId():
		req.As = req.GeneratedID()
	}
	if _, err := s.backend.Restart(ctx, req); err != nil {
		return nil, fmt.Errorf("restart %q: %w", ref.ID, err)
	}
	return &durabletask.RestartInstanceResponse{InstanceId: string(req.As)}, nil
}
