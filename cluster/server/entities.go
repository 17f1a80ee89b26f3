package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/intake"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// SignalEntity calls an operation of an entity, and returns when the call is committed.
func (s *taskHubService) SignalEntity(ctx context.Context, m *durabletask.SignalEntityRequest) (*emptypb.Empty, error) {
	ref, err := entityRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	who, err := identity(ctx)
	if err != nil {
		return nil, err
	}
	if err := history.ValidateOperationName(m.GetName()); err != nil { // only the HTTP API takes the empty name
		return nil, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	req := api.SignalRequest{
		Entity: ref, Operation: m.GetName(), Input: wire.Payload(m.GetInput()),
		Trace: traceOf(ctx, m.GetParentTraceContext()), Identity: who,
	}
	if t := m.GetScheduledTime(); t != nil && t.AsTime().After(time.Unix(0, 0)) {
		req.ScheduledTime = t.AsTime()
	}
	if who.ID == "" {
		req.Identity = signalIdentity(m)
	}
	err = s.backend.Signal(ctx, req)
	if expired := (*api.ExpiredError)(nil); who.ID == "" && errors.As(err, &expired) {
		req.Identity = who // the SDK cannot set its clock by that of the partition
		err = s.backend.Signal(ctx, req)
	}
	if err != nil {
		return nil, fmt.Errorf("signal %q to %q: %w", req.Operation, ref.ID, err)
	}
	return &emptypb.Empty{}, nil
}

// signalIdentity returns the identity that other SDKs put into the message, so that a signal that gRPC
// sends again counts once. There is none if the client's clock is far ahead.
func signalIdentity(m *durabletask.SignalEntityRequest) api.RequestIdentity {
	who := api.RequestIdentity{ID: m.GetRequestId(), Sent: wire.Time(m.GetRequestTime())}
	if len(who.ID) > intake.MaxRequestIDBytes || who.Sent.IsZero() || time.Until(who.Sent) > time.Minute {
		return api.RequestIdentity{}
	}
	return who
}

// GetEntity returns an entity. An entity without a state does not exist, but may have a
// lock and waiting operations.
func (s *taskHubService) GetEntity(ctx context.Context, m *durabletask.GetEntityRequest) (*durabletask.GetEntityResponse, error) {
	ref, err := entityRef(ctx, m.GetInstanceId())
	if err != nil {
		return nil, err
	}
	e, err := s.backend.Entity(ctx, api.EntityStatusRequest{Entity: ref, State: m.GetIncludeState()})
	if err != nil {
		return nil, fmt.Errorf("read entity %q: %w", ref.ID, err)
	}
	return &durabletask.GetEntityResponse{Exists: e.Exists, Entity: entityToWire(e)}, nil
}

// QueryEntities returns a page of the list of entities.
func (s *taskHubService) QueryEntities(ctx context.Context, m *durabletask.QueryEntitiesRequest) (*durabletask.QueryEntitiesResponse, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return nil, err
	}
	q := m.GetQuery()
	list, err := s.backend.Entities(ctx, cluster.EntitiesQuery{
		Hub: hub, Prefix: history.EntityPrefix(q.GetInstanceIdStartsWith().GetValue()),
		From: wire.Time(q.GetLastModifiedFrom()), To: wire.Bound(q.GetLastModifiedTo()),
		State: q.GetIncludeState(), Transient: q.GetIncludeTransient(),
		Limit: int(q.GetPageSize().GetValue()), Token: q.GetContinuationToken().GetValue(),
	})
	if err != nil {
		return nil, err
	}
	answer := &durabletask.QueryEntitiesResponse{ContinuationToken: wire.FromText(list.Token)}
	for _, e := range list.Entities {
		one := entityToWire(e)
		one.LastModifiedTime = timestamppb.New(e.Modified) // .NET needs one, also if the entity has never run
		one.Transient = q.GetIncludeTransient() && !e.Exists
		answer.Entities = append(answer.Entities, one)
	}
	return answer, nil
}

// CleanEntityStorage has nothing to do. An entity without state, lock and operations uses no
// storage, and a lock is released when its holder ends.
func (s *taskHubService) CleanEntityStorage(context.Context, *durabletask.CleanEntityStorageRequest) (*durabletask.CleanEntityStorageResponse, error) {
	return &durabletask.CleanEntityStorageResponse{}, nil
}

func entityToWire(e api.Entity) *durabletask.EntityMetadata {
	return &durabletask.EntityMetadata{
		InstanceId: string(e.Ref.ID), LastModifiedTime: wire.FromTime(e.Modified), BacklogQueueSize: int32(e.Backlog),
		LockedBy: wire.FromText(string(e.LockedBy)), SerializedState: wire.FromPayload(e.State),
	}
}

// entityRef returns the entity of a call, with its name in lower case.
func entityRef(ctx context.Context, id string) (api.InstanceRef, error) {
	hub, err := taskHub(ctx)
	if err != nil {
		return api.InstanceRef{}, err
	}
	ref := api.InstanceRef{Hub: hub, ID: history.InstanceID(id)}
	if strings.HasPrefix(id, "@") && strings.Count(id, "@") >= 2 {
		ref.ID = history.EntityPrefix(id)
	}
	return ref, history.ValidateEntityID(ref.ID)
}
