package api

import "github.com/reprise-run/reprise/history"

// The operations on queues.
var (
	ListQueues = declare[None, QueueList](Operation{
		Name: "ListQueues", Need: Reader,
		Summary: "Lists the queues of a task hub, sorted by name.",
	})
	GetQueue = declare[history.QueueQuery, history.QueueDetail](Operation{
		Name: "GetQueue", Need: Reader,
		Summary: "Describes a queue with a page of at most 1000 keys, or with one key and its runs.",
	})
	ChangeQueue = declare[history.QueueChange, history.QueueState](Operation{
		Name: "ChangeQueue", Need: Operator, Effect: Changes,
		Summary: "Changes a queue or one of its keys. The limits that it sets win over those of the code.",
	})
	DeclareQueue = declare[QueueDeclaration, DeclaredQueue](Operation{
		Name: "DeclareQueue", Need: Worker, Effect: Changes, // a worker's code can do the same by starting a child
		Summary: "Tells the cluster the limits that the code has for a queue. What operators have set stays, and wins.",
	})
)

// QueueList is the answer of [ListQueues].
type QueueList struct {
	Queues []history.QueueState `json:"queues,omitempty"`
}

// QueueDeclaration is the request of [DeclareQueue].
type QueueDeclaration history.QueueDeclaration

// Need keeps repetitions out of the audit log.
func (d QueueDeclaration) Need() Need { return Need{Role: RoleWork, Follows: d.Again} }

// DeclaredQueue is the answer of [DeclareQueue]. It lacks the queue, because a worker may not read.
type DeclaredQueue struct {
	// Follows is set if the queue follows the newest release. Then the program declares it again from time to time.
	Follows bool `json:"follows,omitempty"`
}
