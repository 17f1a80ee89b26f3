package manage

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/decision"
	"github.com/reprise-run/reprise/schedule"
)

// maxListedQueues bounds the answer of [Flow.Queues].
const maxListedQueues = 10_000

// Queues returns the queues of a task hub, sorted by name. Errors: [rpc.ErrUnavailable], and
// [api.ErrTooLarge] if there are more than 10,000.
func (fl *Flow) Queues(ctx context.Context, hub history.TaskHub) ([]history.QueueState, error) {
	parts, err := fl.runs.partitions()
	if err != nil {
		return nil, err
	}
	var all []history.QueueState
	for _, p := range parts {
		for req, more := (api.QueuesRequest{Partition: p.ID, Hub: hub}), true; more; {
			page, err := route.Queues.Read(ctx, fl.router, req)
			if err != nil {
				return nil, fmt.Errorf("list the queues of partition %d: %w", p.ID, err)
			}
			if all = append(all, page.Queues...); len(all) > maxListedQueues {
				return nil, fmt.Errorf("%w: task hub %q has more than %d queues; ask for one by its name", api.ErrTooLarge, hub, maxListedQueues)
			}
			req.After, more = page.Next, page.Next != ""
		}
	}
	slices.SortFunc(all, func(a, b history.QueueState) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// Queue describes a queue with a page of its keys, or with one key and its runs. It is linearizable. Errors:
// [api.ErrNotFound], [api.ErrInvalid], [rpc.ErrUnavailable].
func (fl *Flow) Queue(ctx context.Context, hub history.TaskHub, q history.QueueQuery) (history.QueueDetail, error) {
	return route.Queue.Invoke(ctx, fl.router, api.QueueRequest{Hub: hub, Query: q})
}

// ChangeQueue changes a queue or one of its keys, and returns the queue when that is committed. Only a change that
// sets a limit creates a queue. The errors are those of [Flow.Queue].
func (fl *Flow) ChangeQueue(ctx context.Context, hub history.TaskHub, c history.QueueChange, who api.RequestIdentity) (history.QueueState, error) {
	if err := fl.router.AwaitLayout(ctx); err != nil {
		return history.QueueState{}, err
	}
	if fl.layouts.Hub(hub).Deleted {
		return history.QueueState{}, fmt.Errorf("%w: task hub %q is being deleted", api.ErrInvalid, hub)
	}
	if err := checkPriorityLevel(&history.QueueEntry{Limits: c.Declared}, fl.layouts.FormatLevel()); err != nil {
		return history.QueueState{}, err
	}
	return route.ChangeQueue.Invoke(ctx, fl.router, api.ChangeQueueRequest{Hub: hub, Change: c, Identity: who})
}

// hasNoQueues reports whether a task hub is known to have no queues.
func (fl *Flow) hasNoQueues(ctx context.Context, hub history.TaskHub) bool {
	queues, err := fl.Queues(ctx, hub)
	return err == nil && len(queues) == 0
}

// checkQueueEntry returns why a cluster with a format level cannot start a run with the entry.
func checkQueueEntry(entry *history.QueueEntry, level int) error {
	if err := entry.Validate(); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return checkPriorityLevel(entry, level)
}

func checkPriorityLevel(entry *history.QueueEntry, level int) error {
	if entry.NeedsPriorityLevel() && level < history.PriorityLevel {
		return fmt.Errorf("%w before a run can have a priority, or a queue FreeWhileWaiting", local.ErrNeedsUpgrade)
	}
	return nil
}

// checkScheduleQueue checks the tags of a schedule, and the queue that they name.
func checkScheduleQueue(spec *schedule.Spec, level int) error {
	if err := cmp.Or(decision.CheckQueueTags(spec.Tags), decision.CheckInstanceTags(spec.Tags)); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	entry := history.QueueOfTags(spec.Tags)
	switch {
	case entry == nil:
		return nil
	case spec.Target.Orchestration == "":
		return fmt.Errorf("%w: the schedule signals an entity, and only orchestrations can wait in a queue", api.ErrInvalid)
	}
	return checkQueueEntry(entry, level)
}
