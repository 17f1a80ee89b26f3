package server

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthgrpc "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

const (
	// healthPace is how often Watch checks the health.
	healthPace = time.Second
	// maxHealthWatches limits the calls of Watch, which need no identity.
	maxHealthWatches = 1000
)

// healthService is the gRPC health service. All services of a node have the health of the node.
type healthService struct {
	healthgrpc.UnimplementedHealthServer
	server  *Server
	ready   func(context.Context) error
	watches atomic.Int64 // that are open
}

// Check implements the health service.
func (h *healthService) Check(ctx context.Context, m *healthgrpc.HealthCheckRequest) (*healthgrpc.HealthCheckResponse, error) {
	if !h.serves(m.GetService()) {
		return nil, status.Errorf(codes.NotFound, "there is no service %q", m.GetService())
	}
	return &healthgrpc.HealthCheckResponse{Status: h.status(ctx)}, nil
}

// List implements the health service.
func (h *healthService) List(ctx context.Context, _ *healthgrpc.HealthListRequest) (*healthgrpc.HealthListResponse, error) {
	all := map[string]*healthgrpc.HealthCheckResponse{"": {Status: h.status(ctx)}}
	for name := range h.server.grpc.GetServiceInfo() {
		all[name] = all[""]
	}
	return &healthgrpc.HealthListResponse{Statuses: all}, nil
}

// Watch implements the health service. It sends the health now and after each change, until the
// server stops.
func (h *healthService) Watch(m *healthgrpc.HealthCheckRequest, out grpc.ServerStreamingServer[healthgrpc.HealthCheckResponse]) error {
	ctx, end := h.server.untilStop(out.Context())
	defer end(nil)
	defer h.watches.Add(-1)
	if h.watches.Add(1) > maxHealthWatches {
		return status.Errorf(codes.ResourceExhausted, "watch the health: this node has %d watchers; call Check instead", maxHealthWatches)
	}
	ticker := time.NewTicker(healthPace)
	defer ticker.Stop()
	sent := healthgrpc.HealthCheckResponse_UNKNOWN
	for {
		now := healthgrpc.HealthCheckResponse_SERVICE_UNKNOWN
		if h.serves(m.GetService()) {
			now = h.status(ctx)
		}
		if now != sent {
			if err := out.Send(&healthgrpc.HealthCheckResponse{Status: now}); err != nil {
				return err
			}
			sent = now
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// serves reports whether there is a service with the name. The empty name is the node.
func (h *healthService) serves(name string) bool {
	if name == "" {
		return true
	}
	_, ok := h.server.grpc.GetServiceInfo()[name]
	return ok
}

func (h *healthService) status(ctx context.Context) healthgrpc.HealthCheckResponse_ServingStatus {
	if h.server.stopping.Err() != nil || h.ready != nil && h.ready(ctx) != nil {
		return healthgrpc.HealthCheckResponse_NOT_SERVING
	}
	return healthgrpc.HealthCheckResponse_SERVING
}
