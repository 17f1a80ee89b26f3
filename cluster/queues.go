package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxListedQueues bounds the answer of [Node.Queues].
const maxListedQueues = 10_000

// Queues returns the queues of a task hub, sorted by name. Errors: [ErrNeedsUpgrade], [ErrUnavailable], and
// [leader.ErrTooLarge] if there are more than 10,000.
func (n *Node) Queues(ctx context.Context, hub history.TaskHub) ([]history.QueueState, error) {
	if err := n.needsRolloutLevel("a queue"); err != nil {
		return nil, err
	}
	var all []history.QueueState
	for _, p := range n.layouts.Current().Partitions {
		for req, more := (leader.QueuesRequest{Partition: p.ID, Hub: hub}), true; more; {
			page, err := route.Queues.Read(ctx, n.router, req)
			if err != nil {
				return nil, fmt.Errorf("list the queues of partition %d: %w", p.ID, err)
			}
			if all = append(all, page.Queues...); len(all) > maxListedQueues {
				return nil, fmt.Errorf("%w: task hub %q has more than %d queues; ask for one by its name", leader.ErrTooLarge, hub, maxListedQueues)
			}
			req.After, more = page.Next, page.Next != ""
		}
	}
	slices.SortFunc(all, func(a, b history.QueueState) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// Queue describes a queue with a page of its keys, or with one key and its runs. It is linearizable. Errors:
// [leader.ErrNotFound], [leader.ErrInvalid], [ErrNeedsUpgrade], [ErrUnavailable].
func (n *Node) Queue(ctx context.Context, hub history.TaskHub, q history.QueueQuery) (history.QueueDetail, error) {
	if err := n.needsRolloutLevel("a queue"); err != nil {
		return history.QueueDetail{}, err
	}
	return route.Queue.Invoke(ctx, n.router, leader.QueueRequest{Hub: hub, Query: q})
}

// ChangeQueue changes a queue or one of its keys, and returns the queue when that is committed. Only a change that
// sets a limit creates a queue. The errors are those of [Node.Queue].
func (n *Node) ChangeQueue(ctx context.Context, hub history.TaskHub, c history.QueueChange, who leader.RequestIdentity) (history.QueueState, error) {
	if err := n.needsRolloutLevel("a queue"); err != nil {
		return history.QueueState{}, err
	}
	if err := n.layouts.NeedsLevel(history.EffectsLevel, "CancelWithoutPlace"); err != nil && c.Declared.CountsAway() {
		return history.QueueState{}, err
	}
	if n.layouts.Hub(hub).Deleted {
		return history.QueueState{}, fmt.Errorf("%w: task hub %q is being deleted", leader.ErrInvalid, hub)
	}
	return route.ChangeQueue.Invoke(ctx, n.router, leader.ChangeQueueRequest{Hub: hub, Change: c, Identity: who})
}

// hasNoQueues reports whether a task hub is known to have no queues.
func (n *Node) hasNoQueues(ctx context.Context, hub history.TaskHub) bool {
	queues, err := n.Queues(ctx, hub)
	return errors.Is(err, ErrNeedsUpgrade) || err == nil && len(queues) == 0
}

// positionPatience is how long [Node.Why] waits for the owner of a queue.
const positionPatience = 2 * time.Second

// addQueuePositions adds what the owner of its queue knows to the causes of an instance.
func (n *Node) addQueuePositions(ctx context.Context, ref leader.InstanceRef, causes []history.Cause) {
	i := slices.IndexFunc(causes, func(c history.Cause) bool { return c.Kind == history.WaitsForQueue && c.Queue != nil })
	if i < 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, positionPatience)
	defer cancel()
	c := &causes[i]
	a, err := route.QueuePosition.Invoke(ctx, n.router, leader.PositionRequest{Instance: ref, Queue: c.Target, Key: c.Queue.Key})
	if err != nil {
		c.Reason = fmt.Sprintf("the owner of the queue does not answer: %v", err)
		return
	}
	c.Queue, c.State = &a.Position, a.State
	if a.State == history.QueueRunEnding && slices.Index(a.Position.Holders, ref.ID) == 0 {
		c.Reason = "an activity of the run that it replaced is still ending"
	}
}

// displacement returns why the queue of a run would not take it back at an age, or "". A newer run may still come
// afterwards, so the owner checks again when the run asks.
func (n *Node) displacement(ctx context.Context, in leader.Instance, age history.QueueAge) (string, error) {
	if in.Queue == nil || age == 0 || in.Queue.Validate() != nil || !n.layouts.AtLevel(history.EffectsLevel) {
		return "", nil
	}
	a, err := route.QueuePosition.Invoke(ctx, n.router, leader.PositionRequest{Instance: in.Ref, Queue: in.Queue.Queue, Key: in.Queue.Key, Age: age})
	if err != nil {
		return "", fmt.Errorf("ask the owner of queue %q: %w", in.Queue.Queue, err)
	}
	return a.Refusal, nil
}
