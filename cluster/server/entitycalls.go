package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/wire"
)

type entityService struct {
	reprisev1.UnimplementedEntityServiceServer
	backend Backend
}

// CallEntity runs an operation of an entity, and waits for its outcome.
func (s *entityService) CallEntity(ctx context.Context, m *reprisev1.CallEntityRequest) (*reprisev1.CallEntityResponse, error) {
	ref, err := entityRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	r, err := s.backend.CallEntity(ctx, api.CallRequest{
		Entity: ref, Operation: m.GetOperation(), Input: m.GetInput(), Trace: traceOf(ctx, m.GetParentTraceContext()), Identity: who,
		MessageID: m.GetMessageId(),
	})
	if err != nil {
		return nil, fmt.Errorf("call %q of %q: %w", m.GetOperation(), ref.ID, err)
	}
	return &reprisev1.CallEntityResponse{Result: r.Result, Failure: wire.FromFailure(r.Failure), FreesId: r.FreesID}, nil
}
