package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// SignalRequest sends an operation to an entity without waiting for a result. If the entity
// does not exist, its first operation creates it.
type SignalRequest struct {
	Entity    InstanceRef
	Operation string
	Input     history.Payload
	// ScheduledTime is the earliest time at which the operation runs; zero or past: at once.
	ScheduledTime time.Time
	history.Trace
	Identity RequestIdentity
	// OnlyRepeat sends nothing. The request gets the answer of an earlier one with its identity, or
	// [ErrNotFound].
	OnlyRepeat bool `msgpack:",omitempty"`
}

// CallRequest asks an entity to run an operation and to reply. It must have an identity.
type CallRequest struct {
	Entity    InstanceRef
	Operation string
	Input     history.Payload
	history.Trace
	Identity RequestIdentity
	// MessageID makes all calls with it, and with the same operation, one call, unless that has had no effect.
	MessageID string `msgpack:",omitempty"`
}

// EntityStatusRequest reads an entity.
type EntityStatusRequest struct {
	Entity InstanceRef
	State  bool // read its state, too
}

// Entity describes an entity.
type Entity struct {
	Ref      InstanceRef
	Exists   bool      // it has a state
	Modified time.Time // when its last run was recorded
	Backlog  int       // operations and lock requests that wait
	// LockedBy is the instance whose critical section holds the entity; empty: none.
	LockedBy history.InstanceID
	Section  int32           // the decision with which LockedBy began that section
	State    history.Payload // only if it was asked for
	// Causes say why its code makes no progress: it is parked or slow, or the disks are full.
	Causes []history.Cause
}

// EntitiesRequest lists entities of one partition, in the order of their IDs.
type EntitiesRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Prefix    history.InstanceID // of their IDs; empty: all
	After     history.InstanceID // Next of the page before; empty: the first page
	Limit     int                // entities in a page; a page may be shorter
	State     bool               // read their states, too
	Transient bool               // list also entities without a state
	// From and To select the entities that were modified at or after From and before To.
	// Zero: no bound.
	From, To time.Time
}

// EntitiesPage is a page of a list of entities.
type EntitiesPage struct {
	Entities []Entity
	Next     history.InstanceID // After of the next request; empty at the end
}

// FailedSignalsRequest lists the failed signals of one partition, in the order of their entities' IDs.
type FailedSignalsRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Prefix    history.InstanceID // of the IDs; empty: all
	After     history.InstanceID // Next of the page before; empty: the first page
	// Events lists the dropped events instead.
	Events bool `msgpack:",omitempty"`
	// Unread lists the unread events of ended runs instead, the newest run first. It needs [history.UnhandledLevel].
	Unread bool `msgpack:",omitempty"`
	// Exact says that Prefix is a whole ID. Release 0.6 ignores it.
	Exact bool `msgpack:",omitempty"`
}

// FailedSignalsPage has signals of some entities; those of one entity the newest first.
type FailedSignalsPage struct {
	Signals []history.FailedSignal
	// Next is After of the next request; empty at the end. It is an ID, and may go on with a zero byte and a number: that of
	// the next signal of this entity, or the time at which the run was created. If the run has more unread events, a slash
	// and the index of the next one follow.
	Next history.InstanceID
}

// DismissRequest deletes the signals of an entity that failed up to a time, or the dropped events for the ID of an
// orchestration. A second copy changes nothing, so it has no identity.
type DismissRequest struct {
	Entity InstanceRef
	Until  time.Time
	// Checks dismisses the steps to check of an orchestration instead.
	Checks bool `msgpack:",omitempty"`
	// Unread dismisses its unread events instead. It needs [history.UnhandledLevel].
	Unread bool `msgpack:",omitempty"`
}
