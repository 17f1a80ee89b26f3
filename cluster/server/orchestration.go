package server

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/wire"
)

// orchestrationService has the calls about orchestrations that the Durable Task protocol lacks.
type orchestrationService struct {
	reprisev1.UnimplementedOrchestrationServiceServer
	server  *Server
	backend Backend
	watches atomic.Int64 // streams to watchers that are open
}

// executePatience limits how long ExecuteInstance waits. If the client repeats the call after
// that, the cluster must still remember the start.
const executePatience = time.Minute

// ExecuteInstance starts an orchestration and waits for its end. If that takes too long, the
// response has no state, and the client must continue with a wait. A call without a request ID
// gets a new one.
func (s *orchestrationService) ExecuteInstance(ctx context.Context, m *reprisev1.ExecuteInstanceRequest) (*reprisev1.ExecuteInstanceResponse, error) {
	req, err := startRequest(ctx, m.GetStart())
	if err != nil {
		return nil, err
	}
	if req.Identity.ID == "" {
		req.Identity = api.NewIdentity()
	}
	patient, cancel := context.WithTimeout(ctx, executePatience)
	defer cancel()
	in, err := s.backend.Execute(patient, req)
	switch {
	case err == nil:
		return &reprisev1.ExecuteInstanceResponse{State: stateToWire(in, true)}, nil
	case patient.Err() == nil || ctx.Err() != nil:
		return nil, fmt.Errorf("execute %q: %w", req.Instance.ID, err)
	}
	// Repeat the request. If the start was committed, the cluster remembers it.
	a, err := s.backend.StartInstance(ctx, req)
	if err != nil {
		return nil, fmt.Errorf("execute %q: %w", req.Instance.ID, rpc.AfterUnknownOutcome(err))
	}
	return &reprisev1.ExecuteInstanceResponse{ExecutionId: string(a.Execution)}, nil
}

// QueryInstance sends a query to an orchestration.
func (s *orchestrationService) QueryInstance(ctx context.Context, m *reprisev1.QueryInstanceRequest) (*reprisev1.QueryInstanceResponse, error) {
	ref, err := instanceRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	a, err := s.backend.Query(ctx, api.QueryRequest{Instance: ref, Run: run(ctx), Name: m.GetName(), Input: wire.Payload(m.GetInput())})
	if err != nil {
		return nil, fmt.Errorf("query %q of %q: %w", m.GetName(), ref.ID, err)
	}
	return &reprisev1.QueryInstanceResponse{Result: wire.FromPayload(a.Result), Failure: wire.FromFailure(a.Failure)}, nil
}

// UpdateInstance sends an update to an orchestration. A call without a request ID gets a new
// one.
func (s *orchestrationService) UpdateInstance(ctx context.Context, m *reprisev1.UpdateInstanceRequest) (*reprisev1.UpdateInstanceResponse, error) {
	ref, who, err := changedInstance(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	if who.ID == "" {
		who = api.NewIdentity()
	}
	r, err := s.backend.Update(ctx, api.UpdateRequest{Instance: ref, Run: run(ctx), Name: m.GetName(), Input: wire.Payload(m.GetInput()), Tags: m.GetTags(), Identity: who})
	if err != nil {
		return nil, fmt.Errorf("update %q of %q: %w", m.GetName(), ref.ID, err)
	}
	return replyToWire(r), nil
}

func replyToWire(r api.UpdateReply) *reprisev1.UpdateInstanceResponse {
	return &reprisev1.UpdateInstanceResponse{Result: wire.FromPayload(r.Result), Failure: wire.FromFailure(r.Failure), Refused: r.Refused, FreesId: r.FreesID}
}
