package client

import (
	"context"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Queues manages the queues of a task hub. A method that changes a queue returns when that is committed.
// If there is no queue with the name, the error is [ErrNotFound].
type Queues struct{ client *Client }

// Queues returns the queues of the client's task hub. It does not call the cluster.
func (c *Client) Queues() *Queues { return &Queues{c} }

// List returns all queues, sorted by name.
func (q *Queues) List(ctx context.Context) ([]history.QueueState, error) {
	list, err := Do(ctx, q.client, api.ListQueues, api.None{})
	return list.Queues, err
}

// Get returns a queue with a page of at most 1000 keys, or with one key and its runs.
func (q *Queues) Get(ctx context.Context, query history.QueueQuery) (history.QueueDetail, error) {
	return Do(ctx, q.client, api.GetQueue, query)
}

// Change changes a queue or one of its keys, and returns the queue. The limits that it sets win over those
// of the code. A change that sets a limit creates the queue if there is none.
//
//	_, err := c.Queues().Change(ctx, history.QueueChange{Queue: "runs", Key: new("acme"), PerKey: new(10)})
func (q *Queues) Change(ctx context.Context, change history.QueueChange) (history.QueueState, error) {
	return Do(ctx, q.client, api.ChangeQueue, change)
}

// Declare tells the cluster the limits that the code has for a queue, as a start in the queue does. What
// operators have set stays, and wins. The role work is enough for it.
func (q *Queues) Declare(ctx context.Context, name string, limits history.QueueLimits) error {
	_, err := Do(ctx, q.client, api.DeclareQueue, api.QueueDeclaration{Queue: name, Limits: limits})
	return err
}
