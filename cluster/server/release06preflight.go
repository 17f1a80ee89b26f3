package server

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// preflight06 has the calls with which a program of release 0.6 checks its code before it starts.
type preflight06 struct {
	reprisev1.UnimplementedListServiceServer
	reprisev1.UnimplementedWhyServiceServer
	backend Backend
}

// ListInstances returns a page of orchestrations.
func (s preflight06) ListInstances(ctx context.Context, m *reprisev1.ListInstancesRequest) (*reprisev1.ListInstancesResponse, error) {
	hub, filter, err := selectionIn06(ctx, m.GetFilter())
	if err != nil {
		return nil, err
	}
	list, err := s.backend.Instances(ctx, cluster.InstancesQuery{Hub: hub, Filter: filter, Payloads: m.GetPayloads(), Limit: int(m.GetLimit()), Cursor: m.GetCursor()})
	if err != nil {
		return nil, err
	}
	answer := &reprisev1.ListInstancesResponse{Cursor: list.Cursor, Incomplete: list.Incomplete}
	for _, in := range list.Instances {
		answer.Instances = append(answer.Instances, detailToWire(*in, true))
	}
	return answer, nil
}

// CountInstances counts orchestrations.
func (s preflight06) CountInstances(ctx context.Context, m *reprisev1.CountInstancesRequest) (*reprisev1.CountInstancesResponse, error) {
	_, filter, err := selectionIn06(ctx, m.GetFilter())
	if err != nil {
		return nil, err
	}
	counts, err := perform(ctx, s.backend, api.CountInstances, api.CountParams{Filter: filter, By: history.GroupBy(m.GetBy())})
	return &reprisev1.CountInstancesResponse{Groups: counts.Groups, Incomplete: counts.Incomplete}, err
}

// selectionIn06 refuses a filter with other conditions than those of preflight.
func selectionIn06(ctx context.Context, m *reprisev1.InstanceFilter) (history.TaskHub, history.Filter, error) {
	f := history.Filter{Name: m.GetName(), Version: m.GetVersion(), Parent: history.InstanceID(m.GetParent())}
	if len(m.ProtoReflect().GetUnknown())+len(m.GetCreated())+len(m.GetChanged())+len(m.GetCompleted()) > 0 {
		return "", f, errOlderProgram
	}
	for _, s := range m.GetStatus() {
		f.Status = append(f.Status, history.Status(s))
	}
	hub, err := taskHub(ctx)
	return hub, f, err
}

// Why says why an entity is parked.
func (s preflight06) Why(ctx context.Context, m *reprisev1.WhyRequest) (*reprisev1.WhyResponse, error) {
	id := history.InstanceID(m.GetInstanceId())
	if !id.IsEntity() {
		return nil, errOlderProgram
	}
	a, err := perform(ctx, s.backend, api.Why, api.AnyInstance{ID: id})
	out := &reprisev1.WhyResponse{Sentences: a.Sentences}
	for _, l := range a.Chain {
		out.Chain = append(out.Chain, &reprisev1.WhyResponse_Link{InstanceId: string(l.Instance), Cause: wire.FromCause(l.Cause)})
	}
	return out, err
}
