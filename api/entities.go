package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// The operations on entities. The Go client has faster calls of its own for them.
var (
	SignalEntity = declare[SignalParams, None](Operation{
		Name: "SignalEntity", Need: Operator, Effect: Changes, Adds: true,
		Summary: "Sends an operation to an entity, and does not wait for its result.",
	})
	CallEntity = declare[EntityCallParams, Reply](Operation{
		Name: "CallEntity", Need: Operator, Effect: Changes, Waits: true,
		Summary: "Runs an operation of an entity, and waits for its result.",
	})
	GetEntity = declare[OneEntity, EntityState](Operation{
		Name: "GetEntity", Need: Reader,
		Summary: "Returns the state of an entity, if it has one.",
	})
	ListEntities = declare[EntitiesParams, EntityList](Operation{
		Name: "ListEntities", Need: Reader, Slow: true,
		Summary: "Returns a page of the entities of a task hub.",
	})
)

// EntityCallParams is the request of [CallEntity].
type EntityCallParams struct {
	// ID has the form @name@key.
	ID        history.InstanceID `json:"entityId"`
	Operation string             `json:"operation"`
	Input     Value              `json:"input,omitzero"`
	Message
}

// SignalParams is the request of [SignalEntity].
type SignalParams struct {
	EntityCallParams
	// At is the earliest time at which the operation runs.
	At time.Time `json:"at,omitzero"`
}

// EntityState describes an entity.
type EntityState struct {
	ID history.InstanceID `json:"entityId"`
	// Exists is set if it has a state.
	Exists bool  `json:"exists"`
	State  Value `json:"state,omitzero"`
	// Modified is when its last operation was recorded.
	Modified time.Time `json:"modified,omitzero"`
	// Backlog counts the operations and lock requests that wait.
	Backlog int `json:"backlog,omitempty"`
	// LockedBy is the orchestration whose critical section holds it.
	LockedBy history.InstanceID `json:"lockedBy,omitempty"`
}

// EntitiesParams is the request of [ListEntities].
type EntitiesParams struct {
	// Prefix is the beginning of the IDs, such as @account@.
	Prefix string `json:"prefix,omitempty"`
	// Key selects the entities of any name that have this key. They come on one page, without payloads.
	Key string `json:"key,omitempty"`
	// From selects the entities that were last modified at or after this time.
	From time.Time `json:"modifiedFrom,omitzero"`
	// To selects those that were last modified before this time.
	To time.Time `json:"modifiedTo,omitzero"`
	// Payloads adds the states.
	Payloads bool `json:"payloads,omitempty"`
	// Transient adds entities without a state, such as those that are only locked.
	Transient bool `json:"transient,omitempty"`
	// Limit bounds the length of the page. It is 100 by default, and at most 1000.
	Limit int `json:"limit,omitempty"`
	// Cursor is that of the page before.
	Cursor string `json:"cursor,omitempty"`
}

// EntityList is a page of entities.
type EntityList struct {
	Entities []EntityState `json:"entities,omitempty"`
	// Cursor asks for the next page. It is empty on the last page.
	Cursor string `json:"cursor,omitempty"`
}
