package server

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// hubService shows and changes the settings of task hubs.
type hubService struct {
	reprisev1.UnimplementedTaskHubServiceServer
	backend Backend
}

// GetTaskHub returns the task hub of the call.
func (s *hubService) GetTaskHub(ctx context.Context, _ *reprisev1.GetTaskHubRequest) (*reprisev1.GetTaskHubResponse, error) {
	name, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	hub, err := s.backend.TaskHub(ctx, name)
	if err != nil {
		return nil, err
	}
	return &reprisev1.GetTaskHubResponse{Hub: hubToWire(hub)}, nil
}

// ListTaskHubs returns all task hubs.
func (s *hubService) ListTaskHubs(ctx context.Context, _ *reprisev1.ListTaskHubsRequest) (*reprisev1.ListTaskHubsResponse, error) {
	hubs, err := s.backend.TaskHubs(ctx)
	if err != nil {
		return nil, err
	}
	m := &reprisev1.ListTaskHubsResponse{}
	for _, hub := range hubs {
		m.Hubs = append(m.Hubs, hubToWire(hub))
	}
	return m, nil
}

// SetTaskHub changes the settings of a task hub.
func (s *hubService) SetTaskHub(ctx context.Context, m *reprisev1.SetTaskHubRequest) (*reprisev1.SetTaskHubResponse, error) {
	var settings *history.HubSettings
	if m.GetSettings() != nil {
		own := wire.HubSettings(m.GetSettings())
		own.PlainArchive = m.GetPlainArchive()
		settings = &own
	}
	var fields []history.HubField
	for _, path := range m.GetUpdateMask().GetPaths() {
		fields = append(fields, history.HubField(path))
	}
	return &reprisev1.SetTaskHubResponse{}, s.backend.SetTaskHub(ctx, history.TaskHub(m.GetName()), settings, fields...)
}

// DeleteTaskHub begins to delete everything in a task hub.
func (s *hubService) DeleteTaskHub(ctx context.Context, m *reprisev1.DeleteTaskHubRequest) (*reprisev1.DeleteTaskHubResponse, error) {
	return &reprisev1.DeleteTaskHubResponse{}, s.backend.DeleteTaskHub(ctx, history.TaskHub(m.GetName()))
}

// ListReleases describes the releases of the Go workers of the call's task hub.
func (s *hubService) ListReleases(ctx context.Context, _ *reprisev1.ListReleasesRequest) (*reprisev1.ListReleasesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	all, err := s.backend.Releases(ctx, hub)
	return wire.FromReleases(all), err
}

// SetCanary sets or ends the canary of the call's task hub.
func (s *hubService) SetCanary(ctx context.Context, m *reprisev1.SetCanaryRequest) (*reprisev1.SetCanaryResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	return &reprisev1.SetCanaryResponse{}, s.backend.SetCanary(ctx, hub, wire.Canary(m.GetCanary()))
}

// WithdrawRelease withdraws a release of the Go workers of the call's task hub, or undoes that.
func (s *hubService) WithdrawRelease(ctx context.Context, m *reprisev1.WithdrawReleaseRequest) (*reprisev1.WithdrawReleaseResponse, error) {
	hub, err := taskHub(ctx)
	switch {
	case err != nil:
		return nil, err
	case m.GetMove() && m.GetUndo():
		return nil, status.Error(codes.InvalidArgument, "a withdrawal cannot have both move and undo")
	case m.GetMove():
		return &reprisev1.WithdrawReleaseResponse{}, s.backend.MoveRuns(ctx, hub, m.GetRelease())
	}
	return &reprisev1.WithdrawReleaseResponse{}, s.backend.WithdrawRelease(ctx, hub, m.GetRelease(), m.GetUndo())
}

// CreateTaskHub empties the task hub of the call if the client wants a new one. Otherwise there is nothing to
// do: every task hub can be used.
func (s *taskHubService) CreateTaskHub(ctx context.Context, m *durabletask.CreateTaskHubRequest) (*emptypb.Empty, error) {
	if m.GetRecreateIfExists() {
		return s.DeleteTaskHub(ctx, nil)
	}
	_, err := taskHub(ctx)
	return &emptypb.Empty{}, err
}

// DeleteTaskHub empties the task hub of the call. Its settings stay, because an administrator of one task
// hub must not lift its limits.
func (s *taskHubService) DeleteTaskHub(ctx context.Context, _ *emptypb.Empty) (*emptypb.Empty, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.backend.EmptyTaskHub(ctx, hub); err != nil {
		return nil, fmt.Errorf("empty task hub %q: %w", hub, err)
	}
	return &emptypb.Empty{}, nil
}

func hubToWire(h cluster.TaskHub) *reprisev1.TaskHub {
	return &reprisev1.TaskHub{
		Name: string(h.Name), Own: h.Own, Deleted: h.Settings.Deleted, Open: h.Open, Ended: h.Ended, Bytes: h.Bytes, Settings: wire.FromHubSettings(h.Settings),
		Canary: wire.FromCanary(h.Settings.Canary),
	}
}
