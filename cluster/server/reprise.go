package server

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

// repriseService has the other calls that the Durable Task protocol lacks.
type repriseService struct {
	reprisev1.UnimplementedRepriseServiceServer
	backend Backend
}

// DescribeCluster describes nodes and partitions.
func (s *repriseService) DescribeCluster(ctx context.Context, _ *reprisev1.DescribeClusterRequest) (*reprisev1.DescribeClusterResponse, error) {
	d, err := s.backend.Describe(ctx)
	if err != nil {
		return nil, err
	}
	return wire.FromCluster(d), nil
}

// GetRoutes returns the addresses of the leaders.
func (s *repriseService) GetRoutes(ctx context.Context, _ *reprisev1.GetRoutesRequest) (*reprisev1.GetRoutesResponse, error) {
	d, err := s.backend.Describe(ctx)
	if err != nil {
		return nil, err
	}
	m := &reprisev1.GetRoutesResponse{ClusterId: s.backend.ClusterID()}
	address := map[string]string{}
	for _, n := range d.Nodes {
		if n.State != api.NodeAlive || n.APIAddress == "" {
			continue
		}
		address[n.Name] = n.APIAddress
		m.Addresses = append(m.Addresses, n.APIAddress)
	}
	for _, p := range d.Partitions {
		if at := address[p.Leader]; at != "" && len(p.Slots) > 0 {
			m.Routes = append(m.Routes, &reprisev1.Route{Partition: p.ID, Slots: wire.FromSlots(p.Slots), Leader: p.Leader, ApiAddress: at})
		}
	}
	return m, nil
}

// GetInstanceDetail returns an instance and what it waits for.
func (s *repriseService) GetInstanceDetail(ctx context.Context, m *reprisev1.GetInstanceDetailRequest) (*reprisev1.GetInstanceDetailResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	in, err := s.backend.Status(ctx, api.StatusRequest{Instance: ref, Run: run(ctx), Payloads: m.GetPayloads()})
	switch {
	case errors.Is(err, api.ErrNotFound) && !errors.Is(err, api.ErrRetired): // the text of that error says more
		return &reprisev1.GetInstanceDetailResponse{}, nil
	case err != nil:
		return nil, err
	}
	return detailToWire(in, m.GetPayloads()), nil
}

// StreamHistory sends a history with the events that only Reprise has.
func (s *repriseService) StreamHistory(m *durabletask.StreamInstanceHistoryRequest, out grpc.ServerStreamingServer[durabletask.HistoryChunk]) error {
	return streamHistory(s.backend, m, out, true)
}
