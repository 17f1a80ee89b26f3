package leader

import (
	"cmp"
	"context"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// StartRequest starts an orchestration.
type StartRequest struct {
	Instance  InstanceRef
	Execution history.ExecutionID // chosen by the node that took the request
	Name      string
	Version   string
	Input     history.Payload
	// ScheduledStart is when the first episode may run. Zero, or a time in the past: at once.
	ScheduledStart time.Time
	// Timeout is how long after its start the orchestration is canceled if it has not ended. 0:
	// never.
	Timeout time.Duration
	Reuse   ReusePolicy // nil refuses each existing instance
	Tags    map[string]string
	history.Trace
	Identity RequestIdentity
	// Replaces is the run that the start may replace; see [Run]. If it is not there any more, nothing is
	// started. Empty: any run, or none.
	Replaces Run
	// Refusal is the answer if the leader would start something: a limit of the task hub refuses it.
	Refusal *LimitError `msgpack:",omitempty"`
	// Queue is where the run needs a place. Nil: where its tags say, or nowhere.
	Queue *history.QueueEntry `msgpack:",omitempty"`
	// Prepared is [history.QueueMessage].Prepared.
	Prepared int64 `msgpack:",omitempty"`
	// SameOrchestrator refuses the start with [ErrOtherOrchestrator] if the ID belongs to an instance with another
	// name, whatever Reuse says.
	SameOrchestrator bool `msgpack:",omitempty"`
	// Scheduled is nil unless this restarts a run of a schedule.
	Scheduled *contract.Scheduled `msgpack:",omitempty"`
	// RandomID says that the ID was generated for this start, so a purge need not remember it.
	RandomID bool `msgpack:",omitempty"`
	// InputDigest is set by a client whose codec may encode equal values differently. With SameOrchestrator, a start that
	// would use a run with another input fails with [ErrOtherInput].
	InputDigest history.InputDigest `msgpack:",omitempty"`
}

// StartAnswer says with which execution the instance was started: the [Run].
type StartAnswer struct {
	Execution history.ExecutionID
	Started   bool // false: the reuse policy kept the existing instance
}

// ReuseAction says what a start does if an instance with the ID exists.
type ReuseAction uint8

// The reuse actions.
const (
	Refuse       ReuseAction = iota // fail with ErrExists
	KeepExisting                    // start nothing; the existing instance is the answer
	Replace                         // start a new instance; one that still runs is terminated first, with its children
)

// ReusePolicy maps the status of an existing instance to what a start does. A status that is not
// in the map means Refuse.
type ReusePolicy map[history.Status]ReuseAction

// DefaultReuse replaces an instance that has ended, and refuses to replace one that has not. It is
// the policy of a restart, and of a start that asks to replace an ended run.
func DefaultReuse() ReusePolicy {
	return ReusePolicy{history.Completed: Replace, history.Failed: Replace, history.Canceled: Replace, history.Terminated: Replace}
}

// Start starts an orchestration. It returns when the start is committed.
func (l *Leader) Start(ctx context.Context, req StartRequest) (StartAnswer, error) {
	if req.Queue == nil {
		req.Queue = history.QueueOfTags(req.Tags)
	}
	if err := validateStart(&req); err != nil {
		return StartAnswer{}, err
	}
	req.Trace = req.Trace.Clean()
	digestInput(&req, &l.loop.cfg)
	return l.call(ctx, &request{instance: req.Instance, run: req.Replaces, identity: req.Identity, command: &startCommand{StartRequest: req}})
}

type startCommand struct {
	StartRequest
	answer *history.QueueMessage // of the queue, if the start has waited for it; see [tentativeStarts]
}

// do starts the instance, or answers with the existing one as the reuse policy says.
func (r *startCommand) do(l *loop, q *request, in *loadedInstance) error {
	if in.record != nil && in.record.IsExecution(r.Execution) { // this request has started it
		l.answers.conclude(q, StartAnswer{r.Execution, true}, nil)
		return nil
	}
	use, err := l.instances.findUse(in, r.RandomID, nil)
	if err != nil {
		return err
	}
	if use.run != nil {
		if refusal, err := r.refusal(l, q, in, use.run); err != nil {
			return err
		} else if refusal != nil {
			l.answers.conclude(q, StartAnswer{}, refusal)
			return nil
		}
	}
	if in.record != nil {
		switch r.Reuse[in.record.ShownStatus()] {
		case KeepExisting:
			l.answers.conclude(q, StartAnswer{in.record.StartedAs(), false}, nil)
			return nil
		case Replace:
		default:
			l.answers.conclude(q, StartAnswer{in.record.StartedAs(), false}, ErrExists)
			return nil
		}
	}
	if in.record == nil && r.Replaces != "" { // a restart of an instance that was purged meanwhile, or that its schedule refuses
		l.answer(q, StartAnswer{}, ErrNotFound) // not remembered: the schedule may allow a later copy of the request
		return nil
	}
	if r.Refusal != nil {
		q.done <- outcome{err: r.Refusal}
		return nil
	}
	if !r.ScheduledStart.After(l.now) && r.answer == nil && l.refuseIfBehind(q, r.Name) {
		return nil
	}
	if r.Queue != nil {
		if admitted, err := r.admit(l, q, in); err != nil || !admitted {
			return err
		}
	}
	mayRefuse := !r.replacesQueued(in)
	running := in.record != nil && !in.record.Status.Ended()
	if running {
		if err := l.episodes.terminate(in, l.episodes.newTermination(nil, true)); err != nil {
			return err
		}
	}
	started := r.started()
	if r.Timeout > 0 {
		started.Deadline = later(l.now, r.ScheduledStart).Add(r.Timeout)
	}
	before := in.record
	seed, err := l.instances.createSeeded(in, joinSchedule(r.Scheduled, in.ref.ID, started), use)
	if err != nil {
		return err
	}
	if err := l.lanes.tellReopened(in, before); err != nil {
		return err
	}
	in.record.Input = r.InputDigest
	r.noteRestart(in)
	m := l.answers.newMessage(q, started)
	if m.Event.Extra = seed; r.ScheduledStart.After(l.now) {
		return l.episodes.scheduleStart(in, m)
	}
	if r.Queue != nil {
		return l.episodes.enqueue(in, m, r.answer, mayRefuse)
	}
	if err := l.instances.post(in, m); err != nil {
		return err
	}
	if running || r.Scheduled != nil { // the entry that ends the old execution, or tells the schedule, must have the new start, too
		return l.instances.store(in)
	}
	return nil
}

// started returns the first event of the run, without its deadline.
func (r *startCommand) started() *history.ExecutionStarted {
	return &history.ExecutionStarted{
		Name: r.Name, Version: r.Version, Input: r.Input, ExecutionID: r.Execution,
		ScheduledStart: r.ScheduledStart, Trace: r.Trace, Tags: r.Tags, Queue: r.Queue,
	}
}

// create gives an instance a new execution, which replaces one that has ended. The caller must
// give the instance the message with started next.
func (is *instances) create(in *loadedInstance, started *history.ExecutionStarted) {
	if in.record != nil {
		in.replaced = in.record
		in.tail = nil
	}
	in.record = partition.NewRecord(started, is.now)
	if in.replaced != nil && in.replaced.KeptForCheck() {
		in.record.InheritChecks(in.replaced)
	}
	if p := in.record.Place; p != nil {
		p.Ticket.Number = is.lanes.lastTicket(in.ref.Hub, p.Entry.Queue)
	}
	in.record.Listing = partition.ToBeListed
	if before := cmp.Or(in.replaced, in.previous); before != nil { // an entry must not delete and write the same key
		in.record.NextMessage, in.record.Prepended = before.NextMessage, before.Prepended
	}
	in.fresh = true
	in.inboxLoaded = true
}

// scheduleStart stores the message that starts an instance until its timer fires.
func (ep *episodes) scheduleStart(in *loadedInstance, start *message) error {
	if err := ep.instances.removeReplaced(in); err != nil {
		return err
	}
	if err := ep.lanes.send(partition.BookPlace(in.addr, in.record, ep.now)); err != nil {
		return err
	}
	timer, err := partition.ScheduleStart(&ep.state, in.addr, in.record, &start.InboxMessage)
	if err != nil {
		return err
	}
	ep.instances.markWritten(in, []*message{start})
	in.messages, in.inboxLoaded = nil, false
	ep.timers.add(timer)
	return nil
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
