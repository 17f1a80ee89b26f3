package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// maxListedQueues bounds the answer of [Node.Queues].
const maxListedQueues = 10_000

// Queues returns the queues of a task hub, sorted by name. Errors: [ErrUnavailable], and
// [leader.ErrTooLarge] if there are more than 10,000.
func (n *Node) Queues(ctx context.Context, hub history.TaskHub) ([]history.QueueState, error) {
	parts, err := n.listedPartitions()
	if err != nil {
		return nil, err
	}
	var all []history.QueueState
	for _, p := range parts {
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
// [leader.ErrNotFound], [leader.ErrInvalid], [ErrUnavailable].
func (n *Node) Queue(ctx context.Context, hub history.TaskHub, q history.QueueQuery) (history.QueueDetail, error) {
	return route.Queue.Invoke(ctx, n.router, leader.QueueRequest{Hub: hub, Query: q})
}

// ChangeQueue changes a queue or one of its keys, and returns the queue when that is committed. Only a change that
// sets a limit creates a queue. The errors are those of [Node.Queue].
func (n *Node) ChangeQueue(ctx context.Context, hub history.TaskHub, c history.QueueChange, who leader.RequestIdentity) (history.QueueState, error) {
	if err := n.router.AwaitLayout(ctx); err != nil {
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
	return err == nil && len(queues) == 0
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
	if in.Queue == nil || age == 0 || in.Queue.Validate() != nil {
		return "", nil
	}
	a, err := route.QueuePosition.Invoke(ctx, n.router, leader.PositionRequest{Instance: in.Ref, Queue: in.Queue.Queue, Key: in.Queue.Key, Age: age})
	if err != nil {
		return "", fmt.Errorf("ask the owner of queue %q: %w", in.Queue.Queue, err)
	}
	return a.Refusal, nil
}

// admitQueued returns when a start may go to its leader, as far as its queue is concerned. The node must have a layout.
func (n *Node) admitQueued(ctx context.Context, req *leader.StartRequest) error {
	entry := cmp.Or(req.Queue, history.QueueOfTags(req.Tags))
	if entry == nil {
		return nil
	}
	if err := decision.CheckQueueTags(req.Tags); err != nil && req.Queue == nil { // a restart has the queue of its run
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	if err := checkQueueEntry(entry); err != nil {
		return err
	}
	declares := func(q reprise.Queue) bool { return q.Name() == entry.Queue }
	if entry.Limits != nil || req.Instance.Hub != n.cfg.TaskHub || !slices.ContainsFunc(n.code.registry.Queues(), declares) {
		return nil
	}
	if n.layouts.Freeze().Stage != freeze.Thawed { // the declaration waits for the thaw
		return nil
	}
	// The start must not be refused because it overtakes the declaration of this node.
	select {
	case <-n.queuesDeclared:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait until the node has declared queue %q: %w", entry.Queue, ctx.Err())
	}
}

func checkQueueEntry(entry *history.QueueEntry) error {
	if err := entry.Validate(); err != nil {
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	return nil
}

// checkScheduleQueue checks the tags of a schedule, and the queue that they name.
func checkScheduleQueue(spec *schedule.Spec) error {
	if err := cmp.Or(decision.CheckQueueTags(spec.Tags), decision.CheckInstanceTags(spec.Tags)); err != nil {
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	entry := history.QueueOfTags(spec.Tags)
	switch {
	case entry == nil:
		return nil
	case spec.Target.Orchestration == "":
		return fmt.Errorf("%w: the schedule signals an entity, and only orchestrations can wait in a queue", leader.ErrInvalid)
	}
	return checkQueueEntry(entry)
}
