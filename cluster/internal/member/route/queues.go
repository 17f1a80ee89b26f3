package route

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// The requests to the owners of queues.
var (
	ChangeQueue = declare(request[api.ChangeQueueRequest, history.QueueState]{
		method: "queue/change",
		instance: func(q api.ChangeQueueRequest) api.InstanceRef {
			return api.QueueOwnerRef(q.Hub, q.Change.Queue)
		},
		identity: func(q *api.ChangeQueueRequest) *api.RequestIdentity { return &q.Identity },
		call:     (*leader.Leader).ChangeQueue,
	})
	Queue = declareUnstored(request[api.QueueRequest, history.QueueDetail]{
		method:   "queue/describe",
		instance: func(q api.QueueRequest) api.InstanceRef { return api.QueueOwnerRef(q.Hub, q.Query.Queue) },
		call:     (*leader.Leader).Queue,
	})
	QueuePosition = declareUnstored(request[api.PositionRequest, api.PositionAnswer]{
		method: "queue/position",
		instance: func(q api.PositionRequest) api.InstanceRef {
			return api.QueueOwnerRef(q.Instance.Hub, q.Queue)
		},
		call: (*leader.Leader).QueuePosition,
	})
	Queues = declareReading(reading[api.QueuesRequest, api.QueuesPage]{
		method:    "queue/list",
		partition: func(q api.QueuesRequest) uint32 { return q.Partition },
		call:      (*leader.Leader).Queues,
	})
)
