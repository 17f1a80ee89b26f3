package server

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
	"github.com/reprise-run/reprise/partition/leader"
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
	r, err := s.backend.CallEntity(ctx, leader.CallRequest{
		Entity: ref, Operation: m.GetOperation(), Input: m.GetInput(), Trace: traceOf(ctx, m.GetParentTraceContext()), Identity: who,
		MessageID: m.GetMessageId(),
	})
	if err != nil {
		return nil, fmt.Errorf("call %q of %q: %w", m.GetOperation(), ref.ID, err)
	}
	return &reprisev1.CallEntityResponse{Result: r.Result, Failure: wire.FromFailure(r.Failure)}, nil
}

// ListFailedSignals returns a page of the failed signals, or of the dropped events.
func (s *entityService) ListFailedSignals(ctx context.Context, m *reprisev1.ListFailedSignalsRequest) (*reprisev1.ListFailedSignalsResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	q := cluster.FailedSignalsQuery{Hub: hub, Prefix: entityPrefix(m.GetPrefix()), Token: m.GetCursor(), Events: m.GetEvents()}
	if q.Events {
		q.Prefix = history.InstanceID(m.GetPrefix())
	}
	list, err := s.backend.FailedSignals(ctx, q)
	if err != nil {
		return nil, err
	}
	return &reprisev1.ListFailedSignalsResponse{Signals: wire.FromFailedSignals(list.Signals), Next: list.Token}, nil
}

// DismissFailedSignals deletes failed signals of an entity, or dropped events for an orchestration.
func (s *entityService) DismissFailedSignals(ctx context.Context, m *reprisev1.DismissFailedSignalsRequest) (*reprisev1.DismissFailedSignalsResponse, error) {
	refOf, what := entityRef, "failed signals"
	if m.GetChecks() {
		refOf, what = instanceRef, "steps to check"
	} else if !history.InstanceID(m.GetInstanceId()).IsEntity() {
		refOf, what = instanceRef, "dropped events"
	}
	ref, err := refOf(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	if err := s.backend.DismissFailedSignals(ctx, leader.DismissRequest{Entity: ref, Until: wire.Time(m.GetUntil()), Checks: m.GetChecks()}); err != nil {
		return nil, fmt.Errorf("dismiss %s of %q: %w", what, ref.ID, err)
	}
	return &reprisev1.DismissFailedSignalsResponse{}, nil
}
