package api

import "github.com/reprise-run/reprise/history"

// QueueOwnerRef returns what chooses the partition that owns a queue.
func QueueOwnerRef(hub history.TaskHub, queue string) InstanceRef {
	return InstanceRef{hub, history.QueueOwner(queue)}
}

// ChangeQueueRequest changes a queue that the partition owns.
type ChangeQueueRequest struct {
	Hub      history.TaskHub
	Change   history.QueueChange
	Identity RequestIdentity
}

// QueueRequest reads a queue that the partition owns.
type QueueRequest struct {
	Hub   history.TaskHub
	Query history.QueueQuery
}

// QueuesRequest lists the queues of a task hub that one partition owns.
type QueuesRequest struct {
	Partition uint32
	Hub       history.TaskHub
	After     string // Next of the page before; empty: the first page
}

// QueuesPage has queues in no useful order.
type QueuesPage struct {
	Queues []history.QueueState
	Next   string // After of the next request; empty at the end
}

// PositionRequest asks the owner of a queue why an instance has no place.
type PositionRequest struct {
	Instance   InstanceRef
	Queue, Key string
	// Age asks instead whether a run of that age could come back.
	Age history.QueueAge `msgpack:",omitempty"`
}

// PositionAnswer has no state if nothing keeps the instance waiting, or the owner has not learned of it.
type PositionAnswer struct {
	Position history.QueuePosition
	State    history.CauseState
	// Refusal says why a run of the requested age cannot come back.
	Refusal string `msgpack:",omitempty"`
}

// LimitersRequest lists the limiters of a task hub that a partition owns.
type LimitersRequest struct {
	Partition uint32
	Hub       history.TaskHub
}

// LimiterRequest asks the owner of a limiter about it.
type LimiterRequest struct {
	Hub   history.TaskHub
	Query history.LimiterQuery
}

// ChangeLimiterRequest brings the change of an operator to the owner of a limiter.
type ChangeLimiterRequest struct {
	Hub      history.TaskHub
	Change   history.LimiterChange
	Identity RequestIdentity
}
