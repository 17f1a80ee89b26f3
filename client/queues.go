package client

import (
	"context"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/wire"
)

// Queues manages the queues of a task hub. A method that changes a queue returns when that is committed.
// If there is no queue with the name, the error is [ErrNotFound].
type Queues struct{ client *Client }

// Queues returns the queues of the client's task hub. It does not call the cluster.
func (c *Client) Queues() *Queues { return &Queues{c} }

// List returns all queues, sorted by name.
func (q *Queues) List(ctx context.Context) ([]history.QueueState, error) {
	m, err := ask(ctx, q.client, q.client.general("queues", "list queues"), reprisev1.NewQueueServiceClient, reprisev1.QueueServiceClient.ListQueues,
		&reprisev1.ListQueuesRequest{})
	var all []history.QueueState
	for _, one := range m.GetQueues() {
		all = append(all, wire.Queue(one))
	}
	return all, err
}

// Get returns a queue with a page of at most 1000 keys, or with one key and its runs.
func (q *Queues) Get(ctx context.Context, query history.QueueQuery) (history.QueueDetail, error) {
	m, err := ask(ctx, q.client, q.call("read", query.Queue, false), reprisev1.NewQueueServiceClient, reprisev1.QueueServiceClient.GetQueue,
		wire.FromQueueQuery(query))
	if err != nil {
		return history.QueueDetail{}, err
	}
	return wire.QueueDetail(m), nil
}

// Change changes a queue or one of its keys, and returns the queue. The limits that it sets win over those
// of the code. A change that sets a limit creates the queue if there is none.
//
//	_, err := c.Queues().Change(ctx, history.QueueChange{Queue: "runs", Key: new("acme"), PerKey: new(10)})
func (q *Queues) Change(ctx context.Context, change history.QueueChange) (history.QueueState, error) {
	m, err := ask(ctx, q.client, q.call("change", change.Queue, true), reprisev1.NewQueueServiceClient, reprisev1.QueueServiceClient.ChangeQueue,
		wire.FromQueueChange(change))
	return wire.Queue(m.GetQueue()), err
}

// Declare tells the cluster the limits that the code has for a queue, as a start in the queue does. What
// operators have set stays, and wins. The role work is enough for it.
func (q *Queues) Declare(ctx context.Context, name string, limits history.QueueLimits) error {
	_, err := q.DeclareAsRelease(ctx, history.QueueDeclaration{Queue: name, Limits: limits})
	return err
}

// DeclareAsRelease is [Queues.Declare] for Go workers. It changes nothing while a newer release runs, or for a canary.
// If follows is set, the worker must repeat it from time to time, with Again.
func (q *Queues) DeclareAsRelease(ctx context.Context, d history.QueueDeclaration) (follows bool, _ error) {
	m, err := ask(ctx, q.client, q.call("declare", d.Queue, true), reprisev1.NewQueueServiceClient, reprisev1.QueueServiceClient.DeclareQueue,
		&reprisev1.DeclareQueueRequest{Queue: d.Queue, Limits: wire.FromQueueLimits(&d.Limits), Release: d.Release, Again: d.Again})
	return m.GetFollows(), err
}

// call returns a call that goes to the owner of a queue.
func (q *Queues) call(action, name string, changes bool) call {
	what := q.client.general("queue", "%s queue %q", action, name)
	what.slot, what.identity = history.SlotOf(q.client.config.hub, history.QueueOwner(name)), changes
	return what
}
