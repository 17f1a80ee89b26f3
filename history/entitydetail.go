package history

import "time"

// EntityDetail describes an entity and what waits for it.
type EntityDetail struct {
	ID       InstanceID  `json:"entityId"`
	Exists   bool        `json:"exists"` // it has a state
	State    JSONPayload `json:"state,omitzero"`
	Modified time.Time   `json:"modified,omitzero"` // when its last operations were recorded
	// LockedBy is the orchestration that holds the lock; empty: none. LockedSince is zero if a release
	// before 0.3 granted the lock.
	LockedBy    InstanceID `json:"lockedBy,omitempty"`
	LockedSince time.Time  `json:"lockedSince,omitzero"`
	// Queue is in the order in which the entity takes it, and Scheduled in the order of the due times. Each has
	// the first [MaxQueuedOperations].
	Queue          []QueuedOperation `json:"queue,omitempty"`
	Scheduled      []QueuedOperation `json:"scheduled,omitempty"`
	QueueLength    int64             `json:"queueLength"`
	ScheduledCount int64             `json:"scheduledCount"`
	// Incomplete is set if the lists may lack some of the first operations: too much waits to read it all.
	Incomplete bool `json:"incomplete,omitempty"`
	// Failed has up to 100 signals whose operations have failed, the newest first. FailedCount includes the older ones.
	Failed      []FailedSignal `json:"failed,omitempty"`
	FailedCount int64          `json:"failedCount"`
	// Parked says why the entity runs no operations. It is empty if the entity is not parked.
	Parked string `json:"parked,omitempty"`
	// Causes say why its operations do not run, with the code of each reason.
	Causes []Cause `json:"causes,omitempty" msgpack:"-"`
}

// MaxQueuedOperations bounds each list of an [EntityDetail].
const MaxQueuedOperations = 50

// QueuedOperation is an operation or a lock request that waits for an entity.
type QueuedOperation struct {
	Operation string     `json:"operation,omitempty"`            // empty: a lock request
	From      InstanceID `json:"from,omitempty"`                 // the orchestration that waits for the answer
	Client    bool       `json:"client,omitempty"`               // a client has called the operation
	Time      time.Time  `json:"time"`                           // when it arrived, or is due
	Input     string     `json:"input,omitempty" payload:"part"` // shortened
}
