package server

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
)

// SafeToStop says what the cluster would lose if some nodes stopped now.
func (s *repriseService) SafeToStop(ctx context.Context, m *reprisev1.SafeToStopRequest) (*reprisev1.SafeToStopResponse, error) {
	cost, err := s.stopCost(ctx, m.GetNode(), m.GetNodes(), m.GetZone())
	return &reprisev1.SafeToStopResponse{Partitions: cost.Partitions, Code: cost.Code, Activities: cost.Activities, AtMostOnce: cost.AtMostOnce}, err
}

func (s *repriseService) stopCost(ctx context.Context, node string, nodes []string, zone string) (cluster.StopCost, error) {
	switch {
	case len(nodes) == 0 && zone == "":
		return s.backend.SafeToStop(ctx, node)
	case node != "" || len(nodes) > 0 && zone != "":
		return cluster.StopCost{}, status.Error(codes.InvalidArgument, "set only one of node, nodes and zone")
	case zone != "":
		return s.backend.SafeToStopZone(ctx, zone)
	}
	return s.backend.SafeToStopNodes(ctx, nodes...)
}
