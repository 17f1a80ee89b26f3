package route

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests to the owners of queues.
var (
	ChangeQueue = declare(request[leader.ChangeQueueRequest, history.QueueState]{
		method: "queue/change",
		instance: func(q leader.ChangeQueueRequest) leader.InstanceRef {
			return leader.QueueOwnerRef(q.Hub, q.Change.Queue)
		},
		identity: func(q *leader.ChangeQueueRequest) *leader.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).ChangeQueue,
	})
	Queue = declare(request[leader.QueueRequest, history.QueueDetail]{
		method:   "queue/describe",
		instance: func(q leader.QueueRequest) leader.InstanceRef { return leader.QueueOwnerRef(q.Hub, q.Query.Queue) },
		call:     (*leader.Leader).Queue,
	})
	QueuePosition = declare(request[leader.PositionRequest, leader.PositionAnswer]{
		method: "queue/position",
		instance: func(q leader.PositionRequest) leader.InstanceRef {
			return leader.QueueOwnerRef(q.Instance.Hub, q.Queue)
		},
		call: (*leader.Leader).QueuePosition,
	})
	Queues = declareReading(reading[leader.QueuesRequest, leader.QueuesPage]{
		method:    "queue/list",
		partition: func(q leader.QueuesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Queues,
	})
)
