package reprise

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Errors of a start into a queue. The run was not started. errors.Is finds them in a parent, and the first two also
// at a client.
var (
	// ErrQueueFull: the queue has refused the run; see [RefuseWhenFull] and [MaxWaiting].
	ErrQueueFull = NewError("reprise.queue_full", "the queue is full")
	// ErrNoQueue: the start has only the name of a queue, and nobody has declared it; see [DeclareQueue].
	ErrNoQueue = NewError("reprise.no_queue", "the queue is not declared")
	// ErrOwnPlace: the sub-orchestration could wait forever for the place of an orchestration that waits for it.
	ErrOwnPlace = NewError("reprise.own_place", "the sub-orchestration needs the place of its parent")
)

// Queue limits how many orchestrations run at the same time in a task hub. A run has a place in its queue from the
// start of its code until its end. Until a place is free, it is pending. Runs of one key and [Priority] get their places
// in the order of their starts.
//
//	var Runs = reprise.NewQueue("runs", reprise.PerKey(3), reprise.InAll(200))
//
//	var Agent = reprise.NewOrchestrator[Request, Answer]("agent").
//		InQueue(Runs, func(r Request) reprise.Place { return reprise.Place{Key: r.Tenant} })
//
// Each start tells the cluster the limits, and the newest start wins, except during a canary. Limits that operators have
// set win over these.
//
// See docs/develop/queues.md.
type Queue struct {
	name   string
	limits history.QueueLimits
	err    error
}

// NewQueue returns a queue with a durable name. Without options, it limits nothing, but operators can pause it or set
// limits. An invalid name or option is an error of each start; see [Queue.Err].
func NewQueue(name string, opts ...QueueOption) Queue {
	q := Queue{name: name}
	for _, opt := range opts {
		opt(&q)
	}
	return q
}

// Name returns the durable name.
func (q Queue) Name() string { return q.name }

// Limits returns the limits that the options have set.
func (q Queue) Limits() history.QueueLimits { return q.limits }

// Err returns what is wrong with the name or the options, or nil.
func (q Queue) Err() error {
	if err := errors.Join(history.ValidateQueueName(q.name), q.err, q.limits.Validate()); err != nil {
		return fmt.Errorf("queue %.64q: %w", q.name, err)
	}
	return nil
}

// QueueOption sets a limit of a [Queue]: [PerKey], [InAll], [MaxWaiting], [RefuseWhenFull], [CancelOldest],
// [CancelWithoutPlace], [FreeWhileWaiting].
type QueueOption func(*Queue)

// PerKey lets at most n runs of each key have a place.
func PerKey(n int) QueueOption {
	return func(q *Queue) { q.setLimit("PerKey", &q.limits.PerKey, n) }
}

// InAll lets at most n runs have a place, whatever their keys. The keys take turns.
func InAll(n int) QueueOption {
	return func(q *Queue) { q.setLimit("InAll", &q.limits.InAll, n) }
}

// MaxWaiting lets at most n runs of each key wait. Further starts fail with [ErrQueueFull].
func MaxWaiting(n int) QueueOption {
	return func(q *Queue) { q.setLimit("MaxWaiting", &q.limits.MaxWaiting, n) }
}

// RefuseWhenFull makes a start fail with [ErrQueueFull] if its key has no free place. It needs [PerKey].
func RefuseWhenFull() QueueOption {
	return func(q *Queue) { q.setWhenFull(history.FullRefuses) }
}

// CancelOldest makes a start cancel the oldest run of its key, if the key has no free place. The new run begins when
// the old one has ended. A retry, a rewind or a fork cancels nothing, and does not run if newer starts have filled the
// key. The queue remembers those starts for at least 30 days. If a key has more runs than places, one start cancels up to
// 64 of them, including waiting ones. It needs [PerKey].
func CancelOldest() QueueOption {
	return func(q *Queue) { q.setWhenFull(history.FullCancelsOldest) }
}

// CancelWithoutPlace is [CancelOldest], and also cancels a run that is in [Orchestration.WithoutPlace], or has
// lost its place by [FreeWhileWaiting]. Such a run then frees a place of [InAll], but still counts for [PerKey].
func CancelWithoutPlace() QueueOption {
	return func(q *Queue) { q.setWhenFull(history.FullCancelsWithoutPlace) }
}

// FreeWhileWaiting takes the place from a run that only waits for an event or an update, such as an approval. Timers
// may be set meanwhile. When the run has work again, it waits for a place, before those that have not begun. A run
// keeps its place while it only sleeps, or has an open activity, sub-orchestration, call or critical section.
//
// It leaves nothing in the history, so you can add or remove it while instances are open.
func FreeWhileWaiting() QueueOption {
	return func(q *Queue) { q.limits.FreeWhileWaiting = true }
}

// setLimit refuses 0, which would mean "no limit" to the cluster and "none" to the reader.
func (q *Queue) setLimit(option string, limit *int, n int) {
	if n < 1 {
		q.err = errors.Join(q.err, fmt.Errorf("%s is %d; it must be at least 1, or be left out for no limit", option, n))
		return
	}
	*limit = n
}

func (q *Queue) setWhenFull(w history.WhenFull) {
	if before := q.limits.WhenFull; before != history.FullWaits && before.Cancels() != w.Cancels() {
		q.err = errors.Join(q.err, errors.New("it has both RefuseWhenFull and CancelOldest; choose one"))
	}
	q.limits.WhenFull = max(q.limits.WhenFull, w)
}

// InQueue makes one orchestration wait for a place in the queue; [Orchestrator.InQueue] does so for all starts.
// Runs with the same key share the places of [PerKey].
// The key may be empty. It is also the default [FairnessKey] of the run's activities.
//
// The start fails with [ErrQueueFull] if the queue refuses it. It fails with [ErrOwnPlace] if an orchestration that
// waits for it is in the same queue.
//
// You can add, change or remove the option while instances are open.
func InQueue(q Queue, key string) ChildOption {
	return childOption(func(s *childOptions) {
		s.queue = &history.QueueEntry{Queue: q.name, Key: key, Limits: &q.limits}
		s.err = errors.Join(s.err, q.Err(), history.ValidateKey(key))
	})
}

// WithoutPlace gives up the run's place in its [Queue], calls fn, and waits until the run has a place again. Use it
// for a long wait:
//
//	o.WithoutPlace(func() { approval, err = Approved.Await(o) })
//
// The run comes before those that have not begun. It also waits for its place if it was canceled, or if fn panics.
// WithoutPlace only calls fn if the run is in no queue. It does the same in a critical section, because the run that
// gets the place could wait for the locks.
//
// The place belongs to the whole run: activities and other coroutines go on without it. If several coroutines are in
// WithoutPlace, the one that returns takes a place, until it ends or calls WithoutPlace again.
func (o *Orchestration) WithoutPlace(fn func()) {
	if o.section != nil {
		fn()
		return
	}
	o.h.Place().WithoutPlace(fn)
}

// DeclareQueue makes nodes and Go workers tell the cluster the limits of the queue. The newest release that runs wins,
// unless it is a canary. [Bind] does that for the queue of an orchestrator. Another queue needs it if its starts have only
// its name: those of the command line, the HTTP API and other SDKs.
// [Registry.Err] returns what is wrong with the queue.
func DeclareQueue(r *Registry, q Queue) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.declareQueue(q)
}

// declareQueue is [DeclareQueue] for a caller that holds mu.
func (r *Registry) declareQueue(q Queue) {
	i := slices.IndexFunc(r.queues, func(other Queue) bool { return other.name == q.name })
	switch err := q.Err(); {
	case err != nil:
		r.errs = append(r.errs, fmt.Errorf("declare %w", err))
	case i < 0:
		r.queues = append(r.queues, q)
	case r.queues[i].limits != q.limits:
		r.errs = append(r.errs, fmt.Errorf("declare queue %q: it is declared already, with other limits", q.name))
	}
}

// Queues returns the queues that the program declares, in the order of their declaration.
func (r *Registry) Queues() []Queue {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.queues)
}

// ScheduleInQueue makes the runs of a [Schedule] wait for a place in the queue. It sets the tags [history.QueueTag] and
// [history.QueueKeyTag], and declares the queue in the registry; see [DeclareQueue].
func ScheduleInQueue(r *Registry, q Queue, key string) ScheduleOption {
	return func(s *schedule.Spec) {
		DeclareQueue(r, q)
		tags := map[string]string{}
		maps.Copy(tags, s.Tags)
		tags[history.QueueTag] = q.name
		if delete(tags, history.QueueKeyTag); key != "" {
			tags[history.QueueKeyTag] = key
		}
		s.Tags = tags
	}
}
