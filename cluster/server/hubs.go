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

// HubBackend is the part of a [Backend] for the settings of task hubs.
type HubBackend interface {
	// TaskHub returns a task hub.
	TaskHub(ctx context.Context, name history.TaskHub) (cluster.TaskHub, error)
	// TaskHubs returns all task hubs. The first one stands for all without settings of their own.
	TaskHubs(ctx context.Context) ([]cluster.TaskHub, error)
	// SetTaskHub replaces the settings of a task hub, or only the given fields of them.
	SetTaskHub(ctx context.Context, name history.TaskHub, settings *history.HubSettings, fields ...history.HubField) error
	// DeleteTaskHub begins to delete everything in a task hub.
	DeleteTaskHub(ctx context.Context, name history.TaskHub) error
	// EmptyTaskHub returns when everything in a task hub is deleted. Its settings stay.
	EmptyTaskHub(ctx context.Context, name history.TaskHub) error
}

// hubService shows and changes the settings of task hubs.
type hubService struct {
	reprisev1.UnimplementedTaskHubServiceServer
	backend HubBackend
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

type releaser interface {
	Releases(ctx context.Context, hub history.TaskHub) (history.Releases, error)
	SetCanary(ctx context.Context, hub history.TaskHub, c history.Canary) error
}

type withdrawer interface {
	WithdrawRelease(ctx context.Context, hub history.TaskHub, release string, undo bool) error
	MoveRuns(ctx context.Context, hub history.TaskHub, release string) error
}

var (
	_ releaser   = (*cluster.Node)(nil)
	_ withdrawer = (*cluster.Node)(nil)
)

func (s *hubService) releaser(ctx context.Context) (releaser, history.TaskHub, error) {
	r, ok := s.backend.(releaser)
	if !ok {
		return nil, "", status.Error(codes.Unimplemented, "this backend knows no releases")
	}
	hub, err := taskHub(ctx)
	return r, hub, err
}

// ListReleases describes the releases of the Go workers of the call's task hub.
func (s *hubService) ListReleases(ctx context.Context, _ *reprisev1.ListReleasesRequest) (*reprisev1.ListReleasesResponse, error) {
	r, hub, err := s.releaser(ctx)
	if err != nil {
		return nil, err
	}
	all, err := r.Releases(ctx, hub)
	return wire.FromReleases(all), err
}

// SetCanary sets or ends the canary of the call's task hub.
func (s *hubService) SetCanary(ctx context.Context, m *reprisev1.SetCanaryRequest) (*reprisev1.SetCanaryResponse, error) {
	r, hub, err := s.releaser(ctx)
	if err != nil {
		return nil, err
	}
	return &reprisev1.SetCanaryResponse{}, r.SetCanary(ctx, hub, wire.Canary(m.GetCanary()))
}

// WithdrawRelease withdraws a release of the Go workers of the call's task hub, or undoes that.
func (s *hubService) WithdrawRelease(ctx context.Context, m *reprisev1.WithdrawReleaseRequest) (*reprisev1.WithdrawReleaseResponse, error) {
	w, ok := s.backend.(withdrawer)
	if !ok {
		return nil, status.Error(codes.Unimplemented, "this backend cannot withdraw a release")
	}
	hub, err := taskHub(ctx)
	switch {
	case err != nil:
		return nil, err
	case m.GetMove() && m.GetUndo():
		return nil, status.Error(codes.InvalidArgument, "a withdrawal cannot have both move and undo")
	case m.GetMove():
		return &reprisev1.WithdrawReleaseResponse{}, w.MoveRuns(ctx, hub, m.GetRelease())
	}
	return &reprisev1.WithdrawReleaseResponse{}, w.WithdrawRelease(ctx, hub, m.GetRelease(), m.GetUndo())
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
