package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/schedule"
)

// admitQueued returns when a start may go to its leader, as far as its queue is concerned. The node must have a layout.
func (n *Node) admitQueued(ctx context.Context, req *leader.StartRequest) error {
	entry := cmp.Or(req.Queue, history.QueueOfTags(req.Tags))
	if entry == nil {
		return nil
	}
	if err := n.checkQueueEntry(entry); err != nil {
		return err
	}
	declares := func(q reprise.Queue) bool { return q.Name() == entry.Queue }
	if entry.Limits != nil || req.Instance.Hub != n.cfg.TaskHub || !slices.ContainsFunc(n.code.registry.Queues(), declares) {
		return nil
	}
	if n.freezeState().Stage != freeze.Thawed { // the declaration waits for the thaw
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

// checkQueueEntry refuses an invalid entry, and one that a leader of an older release would ignore.
func (n *Node) checkQueueEntry(entry *history.QueueEntry) error {
	if err := entry.Validate(); err != nil {
		return fmt.Errorf("%w: %w", leader.ErrInvalid, err)
	}
	if entry.Limits.CountsAway() {
		return n.layouts.NeedsLevel(layout.EffectsLevel, "CancelWithoutPlace")
	}
	return n.layouts.NeedsLevel(layout.RolloutLevel, "a queue")
}

// checkScheduleQueue checks the queue that the tags of a schedule name.
func (n *Node) checkScheduleQueue(spec *schedule.Spec) error {
	entry := history.QueueOfTags(spec.Tags)
	switch {
	case entry == nil:
		return nil
	case spec.Target.Orchestration == "":
		return fmt.Errorf("%w: the schedule signals an entity, and only orchestrations can wait in a queue", leader.ErrInvalid)
	}
	return n.checkQueueEntry(entry)
}
