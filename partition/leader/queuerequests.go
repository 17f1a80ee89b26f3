package leader

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// unknownQueueError is an [api.ErrNotFound] that speaks of a queue.
type unknownQueueError string

func (e unknownQueueError) Error() string { return fmt.Sprintf("there is no queue %q", string(e)) }
func (unknownQueueError) Unwrap() error   { return api.ErrNotFound }

// ChangeQueue returns the queue when the change is committed. Of a deleted one it returns only the name. Errors:
// [api.ErrNotFound], [api.ErrInvalid].
func (l *Leader) ChangeQueue(ctx context.Context, req api.ChangeQueueRequest) (history.QueueState, error) {
	ref := api.QueueOwnerRef(req.Hub, req.Change.Queue)
	if err := validateCommon(ref, req.Identity); err != nil {
		return history.QueueState{}, err
	}
	if err := partition.ValidateQueueChange(req.Change); err != nil {
		return history.QueueState{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if _, err := l.call(ctx, &request{instance: ref, identity: req.Identity, command: (*changeQueueCommand)(&req)}); err != nil {
		return history.QueueState{}, err
	}
	d, err := l.readQueue(api.QueueRequest{Hub: req.Hub, Query: history.QueueQuery{Queue: req.Change.Queue, Max: 1}})
	if errors.Is(err, api.ErrNotFound) {
		return history.QueueState{Name: req.Change.Queue}, nil
	}
	return d.QueueState, err
}

type changeQueueCommand api.ChangeQueueRequest

func (r *changeQueueCommand) do(l *loop, q *request, _ *loadedInstance) error {
	a := l.queueOwners.address(r.Hub, r.Change.Queue)
	effects, err := partition.ChangeQueue(&l.state, a, r.Change, l.now)
	switch {
	case errors.Is(err, partition.ErrQueueUnknown):
		l.answers.conclude(q, api.StartAnswer{}, unknownQueueError(a.Name))
		return nil
	case errors.Is(err, partition.ErrQueueInUse):
		l.answer(q, api.StartAnswer{}, fmt.Errorf("%w: queue %q has runs, so it cannot be deleted; end them first", api.ErrInvalid, a.Name))
		return nil
	case err != nil:
		return err
	}
	for _, name := range r.Change.Orchestrators {
		if err := l.instances.declared.tellOwner(&l.lanes, q.instance.ID, partition.NamedOrchestrator{Hub: r.Hub, Name: name}, a.Name); err != nil {
			return err
		}
	}
	l.answers.conclude(q, api.StartAnswer{}, nil)
	return l.queueOwners.carryOut(a, effects)
}

// How long each list of a [history.QueueDetail] is by default, and at most.
const (
	defaultQueueList = 100
	maxQueueList     = 1000
)

// Queue describes a queue. It sees everything that was committed before the call. Errors: [api.ErrNotFound], [api.ErrInvalid].
func (l *Leader) Queue(ctx context.Context, req api.QueueRequest) (history.QueueDetail, error) {
	key := req.Query.From
	if req.Query.Key != nil {
		key = *req.Query.Key
	}
	if err := validateQueueKey(req.Hub, req.Query.Queue, key); err != nil {
		return history.QueueDetail{}, err
	}
	if req.Query.Max < 0 {
		return history.QueueDetail{}, fmt.Errorf("%w: a page of %d keys", api.ErrInvalid, req.Query.Max)
	}
	req.Query.Max = min(cmp.Or(req.Query.Max, defaultQueueList), maxQueueList)
	if err := l.loop.readers.confirm(ctx); err != nil {
		return history.QueueDetail{}, err
	}
	return l.readQueue(req)
}

func (l *Leader) readQueue(req api.QueueRequest) (d history.QueueDetail, err error) {
	err = l.loop.readers.state.readSnapshot(func(s partition.Reader) (err error) {
		d, err = partition.ReadQueue(s, l.loop.queueOwners.address(req.Hub, req.Query.Queue), req.Query)
		return err
	})
	if errors.Is(err, partition.ErrQueueUnknown) {
		err = unknownQueueError(req.Query.Queue)
	}
	return d, err
}

func validateQueueKey(hub history.TaskHub, queue, key string) error {
	if err := cmp.Or(history.ValidateTaskHub(hub), history.ValidateQueueName(queue), history.ValidateKey(key)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return nil
}

// Queues lists queues. It sees everything that was committed before the call.
func (l *Leader) Queues(ctx context.Context, req api.QueuesRequest) (page api.QueuesPage, err error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return page, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) error {
		return partition.ScanQueues(s, l.loop.queueOwners.address(req.Hub, req.After), func(q partition.ListedQueue) bool {
			if q.Address.Hub == req.Hub {
				page.Queues = append(page.Queues, q.State)
			}
			if len(page.Queues) == maxQueueList {
				page.Next = q.State.Name
			}
			return page.Next == ""
		})
	})
	return page, err
}

// OwnedQueues returns at most so many queues of all task hubs, for metrics. It does not confirm the leadership.
func (l *Leader) OwnedQueues(most int) (all []partition.ListedQueue, err error) {
	err = l.loop.readers.state.readSnapshot(func(s partition.Reader) error {
		return partition.ScanQueues(s, l.loop.queueOwners.address("", ""), func(q partition.ListedQueue) bool {
			all = append(all, q)
			return len(all) < most
		})
	})
	return all[:min(len(all), most)], err
}

// QueuePosition sees everything that was committed before the call.
func (l *Leader) QueuePosition(ctx context.Context, req api.PositionRequest) (a api.PositionAnswer, err error) {
	if err := validateQueueKey(req.Instance.Hub, req.Queue, req.Key); err != nil {
		return a, err
	}
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) (err error) {
		if queue := l.loop.queueOwners.address(req.Instance.Hub, req.Queue); req.Age != 0 {
			a.Refusal, err = partition.ReadDisplacement(s, queue, req.Key, req.Age, l.loop.readers.cfg.Clock())
		} else {
			a.Position, a.State, err = partition.ReadQueuePosition(s, queue, req.Key, req.Instance.ID)
		}
		return err
	})
	return a, err
}

// deleteQueues deletes queues of a task hub whose runs have all released their tickets.
func (d *hubDeletion) deleteQueues(hub history.TaskHub) (int, error) {
	if n, err := d.instances.declared.deleteAll(d.base, hub); n > 0 || err != nil {
		return n, err
	}
	return partition.DeleteIdleQueues(&d.state, d.cfg.Partition, hub)
}
