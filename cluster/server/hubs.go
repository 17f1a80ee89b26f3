package server

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/reprise-run/reprise/api/durabletask"
)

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
