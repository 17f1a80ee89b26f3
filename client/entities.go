package client

import (
	"context"
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/wrapperspb"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/wire"
)

// Signal calls an operation of an entity without waiting for its result. It returns when
// the call is committed. The operation runs after that, exactly once. If it fails,
// [Client.FailedSignals] lists it. See [Client.SignalEntity] for the errors.
func Signal[State, In, Out any](ctx context.Context, c *Client, e reprise.EntityRef[State], p reprise.Operation[State, In, Out], input In, opts ...SignalOption) error {
	ctx = noteRaw[In](ctx)
	payload, err := c.encode(input, "input of operation %q", p.Name())
	if err != nil {
		return err
	}
	return c.signal(ctx, e.ID(), p.Name(), datum{payload, input}, opts)
}

// ReadEntity returns the newest committed state of an entity, and whether it has one. It
// does not wait for operations: one that was signaled before may not have run yet.
//
// It also reads an entity that is locked.
func ReadEntity[State any](ctx context.Context, c *Client, e reprise.EntityRef[State]) (state State, exists bool, err error) {
	got, err := c.Entity(ctx, e.ID())
	if err != nil || !got.Exists {
		return state, false, err
	}
	state, err = reprise.DecodePayload[State](codecs.Waiting(ctx, c.config.codec), fmt.Sprintf("state of entity %q", e.ID()), got.State)
	return state, true, err
}

// SignalOption configures [Signal].
type SignalOption func(*durabletask.SignalEntityRequest)

// WithSignalAt delays the operation until t, by the clock of the entity's partition.
func WithSignalAt(t time.Time) SignalOption {
	return func(r *durabletask.SignalEntityRequest) { r.ScheduledTime = wire.FromTime(t) }
}

// WithSignalTrace makes the operation a part of a trace. An invalid trace is ignored.
func WithSignalTrace(t history.Trace) SignalOption {
	return func(r *durabletask.SignalEntityRequest) { r.ParentTraceContext = wire.FromTrace(t) }
}

// SignalEntity is like [Signal], with names and an encoded input. A nil input means that
// there is none. The error is [ErrFull] if too many operations wait for the entity.
func (c *Client) SignalEntity(ctx context.Context, id history.InstanceID, operation string, input history.Payload, opts ...SignalOption) error {
	return c.signal(ctx, id, operation, datum{payload: input}, opts)
}

func (c *Client) signal(ctx context.Context, id history.InstanceID, operation string, input datum, opts []SignalOption) error {
	c = c.identified(ctx, history.KindEntityOperationSignaled, id, operation, input)
	what := c.sends(id, "signal", operation, "signal %q to %q")
	if err := history.ValidateEntityID(id); err != nil {
		return fmt.Errorf("signal: %w: %w", ErrInvalid, err)
	}
	req := &durabletask.SignalEntityRequest{
		InstanceId: string(id), Name: operation, Input: wire.FromPayload(input.payload), RequestTime: wire.FromTime(c.config.now()),
	}
	for _, opt := range opts {
		opt(req)
	}
	what.info.Trace = wire.Trace(req.GetParentTraceContext())
	return c.do(ctx, what, func(ctx context.Context, conn *grpc.ClientConn, opts ...grpc.CallOption) error {
		req.ParentTraceContext = wire.FromTrace(what.info.Trace.Clean()) // an interceptor may have changed it
		if c.messageID != nil {
			_, err := sendMessage(ctx, conn, c.wrap(req), opts)
			return err
		}
		_, err := durabletask.NewTaskHubSidecarServiceClient(conn).SignalEntity(ctx, req, opts...)
		return err
	})
}

// Entity describes an entity.
type Entity struct {
	ID history.InstanceID
	// Exists says whether the entity has a state.
	Exists   bool
	Modified time.Time // when its last operations were recorded
	// Backlog is the number of operations and lock requests that wait for the entity.
	Backlog int
	// LockedBy is the orchestration that has locked the entity; empty if there is none.
	LockedBy history.InstanceID
	State    history.Payload
}

// Entity returns an entity and its newest committed state. An entity that was never used is
// not an error; its Exists is false.
func (c *Client) Entity(ctx context.Context, id history.InstanceID) (Entity, error) {
	if err := history.ValidateEntityID(id); err != nil {
		return Entity{}, fmt.Errorf("read entity: %w: %w", ErrInvalid, err)
	}
	what := c.reads(id, "read", "read entity %q", id)
	req := &durabletask.GetEntityRequest{InstanceId: string(id), IncludeState: true}
	m, err := ask(ctx, c, what, durabletask.NewTaskHubSidecarServiceClient, durabletask.TaskHubSidecarServiceClient.GetEntity, req)
	if err != nil {
		return Entity{}, err
	}
	e := entityFromWire(m.GetEntity())
	e.ID, e.Exists = id, m.GetExists()
	return e, nil
}

func entityFromWire(m *durabletask.EntityMetadata) Entity {
	return Entity{
		ID: history.InstanceID(m.GetInstanceId()), Modified: wire.Time(m.GetLastModifiedTime()), Backlog: int(m.GetBacklogQueueSize()),
		LockedBy: history.InstanceID(m.GetLockedBy().GetValue()), State: wire.Payload(m.GetSerializedState()),
	}
}

// EntitiesOption selects what [Client.Entities] lists.
type EntitiesOption func(*durabletask.EntityQuery)

// WithEntityPrefix lists only entities whose ID begins with the prefix, such as
// "@account@eu-". The prefix "@account" also matches entities named "accounting"; the prefix
// "@account@" does not.
func WithEntityPrefix(prefix history.InstanceID) EntitiesOption {
	return func(q *durabletask.EntityQuery) { q.InstanceIdStartsWith = wire.FromText(string(prefix)) }
}

// WithModified lists only entities that were modified at or after from, and before to. A
// zero time means that there is no limit.
func WithModified(from, to time.Time) EntitiesOption {
	return func(q *durabletask.EntityQuery) {
		q.LastModifiedFrom, q.LastModifiedTo = wire.FromTime(from), wire.FromTime(to)
	}
}

// WithStates makes the list include the states.
func WithStates() EntitiesOption {
	return func(q *durabletask.EntityQuery) { q.IncludeState = true }
}

// Entities yields the entities that have a state, sorted by ID within each partition. It is
// not a snapshot: entities can change during the loop. An error ends the loop. The field
// State is set only with [WithStates].
func (c *Client) Entities(ctx context.Context, opts ...EntitiesOption) iter.Seq2[Entity, error] {
	return func(yield func(Entity, error) bool) {
		q := &durabletask.EntityQuery{}
		for _, opt := range opts {
			opt(q)
		}
		for {
			page, next, err := c.queryEntities(ctx, q)
			if err != nil {
				yield(Entity{}, err)
				return
			}
			for _, e := range page {
				if !yield(e, nil) {
					return
				}
			}
			if next == "" {
				return
			}
			q.ContinuationToken = wrapperspb.String(next)
		}
	}
}

// EntitiesPage returns a page of the entities whose ID begins with the prefix, without their states. Unlike
// [Client.Entities], it includes those that have no state, but a lock or waiting operations. cursor is next of
// the page before, or empty; next is empty after the last page. A page has at most 1,000; limit 0 means 100.
func (c *Client) EntitiesPage(ctx context.Context, prefix history.InstanceID, cursor string, limit int) (entities []Entity, next string, err error) {
	return c.queryEntities(ctx, &durabletask.EntityQuery{
		InstanceIdStartsWith: wire.FromText(string(prefix)), IncludeTransient: true,
		PageSize: wrapperspb.Int32(int32(min(limit, math.MaxInt32))), ContinuationToken: wire.FromText(cursor),
	})
}

func (c *Client) queryEntities(ctx context.Context, q *durabletask.EntityQuery) (page []Entity, next string, err error) {
	what := c.general("list", "list entities")
	m, err := ask(ctx, c, what, durabletask.NewTaskHubSidecarServiceClient, durabletask.TaskHubSidecarServiceClient.QueryEntities, &durabletask.QueryEntitiesRequest{Query: q})
	for _, one := range m.GetEntities() {
		e := entityFromWire(one)
		e.Exists = !one.GetTransient()
		page = append(page, e)
	}
	return page, m.GetContinuationToken().GetValue(), err
}

// EntityOf is an entity with its decoded state.
type EntityOf[State any] struct {
	Ref      reprise.EntityRef[State]
	State    State
	Modified time.Time
	LockedBy history.InstanceID
}

// Entities yields the entities with the given name and their states; see [Client.Entities].
func Entities[State any](ctx context.Context, c *Client, of reprise.Entity[State], opts ...EntitiesOption) iter.Seq2[EntityOf[State], error] {
	all := of.Key("").ID()
	narrow := func(q *durabletask.EntityQuery) {
		if prefix := q.GetInstanceIdStartsWith().GetValue(); !strings.HasPrefix(prefix, string(all)) {
			q.InstanceIdStartsWith = wrapperspb.String(string(all))
		}
	}
	return func(yield func(EntityOf[State], error) bool) {
		for e, err := range c.Entities(ctx, append(slices.Clone(opts), narrow, WithStates())...) {
			one := EntityOf[State]{Modified: e.Modified, LockedBy: e.LockedBy}
			if err == nil {
				_, key := e.ID.Entity()
				one.Ref = of.Key(key)
				one.State, err = reprise.DecodePayload[State](codecs.Waiting(ctx, c.config.codec), fmt.Sprintf("state of entity %q", e.ID), e.State)
			}
			if !yield(one, err) || err != nil {
				return
			}
		}
	}
}
