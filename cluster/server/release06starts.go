package server

import (
	"context"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
)

// queuedStartService has the calls that start an orchestration, under the names that a client of release 0.6 uses
// for a start into a queue.
type queuedStartService struct {
	reprisev1.UnimplementedQueuedStartServiceServer
	backend Backend
}

// StartQueued is [taskHubService.StartInstance].
func (s *queuedStartService) StartQueued(ctx context.Context, m *durabletask.CreateInstanceRequest) (*durabletask.CreateInstanceResponse, error) {
	return (&taskHubService{backend: s.backend}).StartInstance(ctx, m)
}

// ExecuteQueued is [orchestrationService.ExecuteInstance].
func (s *queuedStartService) ExecuteQueued(ctx context.Context, m *reprisev1.ExecuteInstanceRequest) (*reprisev1.ExecuteInstanceResponse, error) {
	return (&orchestrationService{backend: s.backend}).ExecuteInstance(ctx, m)
}
