package cli

import (
	"strconv"

	"github.com/spf13/pflag"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// QueueFlags say in which queue new runs take a place.
type QueueFlags struct {
	queue, key string
	priority   int
}

// Flags declares --queue, --queue-key and --priority.
func (q *QueueFlags) Flags(f *pflag.FlagSet) {
	f.StringVar(&q.queue, "queue", "", "wait for a place in the queue with this `NAME`")
	f.StringVar(&q.key, "queue-key", "", "with --queue: runs with the same `KEY` share their places")
	f.IntVar(&q.priority, "priority", 0, "with --queue: go before the waiting runs with a lower `NUMBER`, from -100 to 100")
}

// Entry returns nil without the flags.
func (q *QueueFlags) Entry(f *pflag.FlagSet) (*history.QueueEntry, error) {
	if !f.Changed("queue") {
		if f.Changed("queue-key") {
			return nil, Usage("--queue-key needs --queue")
		}
		if f.Changed("priority") {
			return nil, Usage("--priority needs --queue; an orchestrator that declares its queue takes the priority from its input")
		}
		return nil, nil
	}
	if err := history.ValidateQueueName(q.queue); err != nil {
		return nil, Usage("--queue: %w", err)
	}
	if err := history.ValidateKey(q.key); err != nil {
		return nil, Usage("--queue-key: %w", err)
	}
	if err := history.ValidateQueuePriority(q.priority); err != nil {
		return nil, Usage("--priority: %w", err)
	}
	return &history.QueueEntry{Queue: q.queue, Key: q.key, Priority: q.priority}, nil
}

// AddTo gives a schedule the tags that name the queue.
func (q *QueueFlags) AddTo(spec *schedule.Spec, f *pflag.FlagSet) error {
	entry, err := q.Entry(f)
	if entry == nil {
		return err
	}
	if history.QueueOfTags(spec.Tags) != nil {
		return Usage("--queue and the tags %s, %s and %s do not go together", history.QueueTag, history.QueueKeyTag, history.QueuePriorityTag)
	}
	if spec.Tags == nil {
		spec.Tags = map[string]string{}
	}
	spec.Tags[history.QueueTag] = entry.Queue
	if entry.Key != "" {
		spec.Tags[history.QueueKeyTag] = entry.Key
	}
	if entry.Priority != 0 {
		spec.Tags[history.QueuePriorityTag] = strconv.Itoa(entry.Priority)
	}
	return nil
}
