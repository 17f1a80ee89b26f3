package server

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
)

// createWait is how long a call waits for a cluster. Then the caller learns what is missing.
const createWait = 2 * time.Second

// createService creates a cluster.
type createService struct {
	reprisev1.UnimplementedCreateServiceServer
	backend Backend
}

// CreateCluster creates a cluster of the waiting nodes, unless there is one.
func (s *createService) CreateCluster(ctx context.Context, m *reprisev1.CreateClusterRequest) (*reprisev1.CreateClusterResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, createWait)
	defer cancel()
	c, err := s.backend.CreateCluster(ctx, int(m.GetNodes()))
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, err
	}
	return &reprisev1.CreateClusterResponse{ClusterId: c.ClusterID, WaitsFor: c.WaitsFor, Proposed: c.Created}, nil
}
