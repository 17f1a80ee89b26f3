package history

import "time"

// EntityDetail describes an entity and what waits for it.
type EntityDetail struct {
	ID       InstanceID
	Exists   bool // it has a state
	State    Payload
	Modified time.Time // when its last operations were recorded
	// LockedBy is the orchestration that holds the lock; empty: none. LockedSince is zero if a release
	// before 0.3 granted the lock.
	LockedBy    InstanceID
	LockedSince time.Time
	// Queue is in the order in which the entity takes it, and Scheduled in the order of the due times. Each has
	// the first [MaxQueuedOperations].
	Queue, Scheduled            []QueuedOperation
	QueueLength, ScheduledCount int64
	// Incomplete is set if the lists may lack some of the first operations: too much waits to read it all.
	Incomplete bool
	// Failed has up to 100 signals whose operations have failed, the newest first. FailedCount includes the older ones.
	Failed      []FailedSignal
	FailedCount int64
	// Parked says why the entity runs no operations. It is empty if the entity is not parked.
	Parked string
	// Causes say why its operations do not run, with the code of each reason.
	Causes []Cause `msgpack:"-"`
}

// MaxQueuedOperations bounds each list of an [EntityDetail].
const MaxQueuedOperations = 50

// QueuedOperation is an operation or a lock request that waits for an entity.
type QueuedOperation struct {
	Operation string     `json:"operation,omitempty"` // empty: a lock request
	From      InstanceID `json:"from,omitempty"`      // the orchestration that waits for the answer
	Client    bool       `json:"client,omitempty"`    // a client has called the operation
	Time      time.Time  `json:"time"`                // when it arrived, or is due
	Input     string     `json:"input,omitempty"`     // shortened
}
