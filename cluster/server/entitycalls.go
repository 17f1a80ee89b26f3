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
	return &reprisev1.CallEntityResponse{Result: r.Result, Failure: wire.FromFailure(r.Failure), FreesId: r.FreesID}, nil
}

// ListFailedSignals returns a page of what nobody has handled.
func (s *entityService) ListFailedSignals(ctx context.Context, m *reprisev1.ListFailedSignalsRequest) (*reprisev1.ListFailedSignalsResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	var list cluster.FailedSignalsList
	filter := history.UnhandledFilter{ID: history.InstanceID(m.GetInstanceId()), IDPrefix: history.InstanceID(m.GetPrefix()), Until: wire.Time(m.GetUntil())}
	for _, kind := range m.GetKinds() {
		filter.Kinds = append(filter.Kinds, history.UnhandledKind(kind))
	}
	if len(filter.Kinds) > 0 {
		list, err = s.backend.Unhandled(ctx, cluster.UnhandledQuery{Hub: hub, Filter: filter, Token: m.GetCursor()})
	} else {
		if !m.GetEvents() {
			filter.IDPrefix = entityPrefix(m.GetPrefix())
		}
		list, err = s.backend.FailedSignals(ctx, cluster.FailedSignalsQuery{Hub: hub, Prefix: filter.IDPrefix, Token: m.GetCursor(), Events: m.GetEvents()})
	}
	if err != nil {
		return nil, err
	}
	return &reprisev1.ListFailedSignalsResponse{Signals: wire.FromFailedSignals(list.Signals), Next: list.Token}, nil
}

// DismissFailedSignals dismisses the unhandled items of one ID and kind.
func (s *entityService) DismissFailedSignals(ctx context.Context, m *reprisev1.DismissFailedSignalsRequest) (*reprisev1.DismissFailedSignalsResponse, error) {
	refOf, what := entityRef, "failed signals"
	req := leader.DismissRequest{Until: wire.Time(m.GetUntil()), Checks: m.GetChecks()}
	if m.GetUnreadUntil() != nil {
		refOf, what, req = instanceRef, "unread events", leader.DismissRequest{Until: wire.Time(m.GetUnreadUntil()), Unread: true}
	} else if m.GetChecks() {
		refOf, what = instanceRef, "steps to check"
	} else if !history.InstanceID(m.GetInstanceId()).IsEntity() {
		refOf, what = instanceRef, "dropped events"
	}
	ref, err := refOf(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	req.Entity = ref
	if err := s.backend.DismissFailedSignals(ctx, req); err != nil {
		return nil, fmt.Errorf("dismiss %s of %q: %w", what, ref.ID, err)
	}
	return &reprisev1.DismissFailedSignalsResponse{}, nil
}
