package engine

import (
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

// Program is the code of an orchestrator. It returns the result or the failure. A panic
// becomes a failure of type [history.FailurePanic].
type Program func(h *Handle) (history.Payload, *history.Failure)

// Identity names an execution and its instance.
type Identity struct {
	Hub       history.TaskHub
	Instance  history.InstanceID
	Execution history.ExecutionID
}

// Errors of an [Execution].
var (
	// ErrEnded says that the execution has ended or was closed.
	ErrEnded = errors.New("execution has ended")
	// ErrMalformed says that a history does not consist of episodes.
	ErrMalformed = errors.New("malformed history")
)

// Execution is one execution of an orchestrator. It is not safe for concurrent use, but
// different goroutines may call its methods one after the other.
type Execution struct {
	program  Program
	identity Identity
	started  *history.ExecutionStarted
	self     Identity // see [Handle.Self]
	handle   Handle   // what the code gets

	// The parts. Each owns the state of one subject, and points back to the execution.
	inbox     Inbox
	updates   Updates
	locals    Locals
	keys      Keys
	inputs    InputChecks
	kept      KeptSteps
	checklist Checklist
	tags      Tags
	rules     Rules
	place     Place
	guest     Guest

	// next runs the user's code until it waits or ends. It is nil before ExecutionStarted
	// has arrived, and after the code has ended.
	next func() (struct{}, bool)
	// stop unwinds the user's code. It is nil whenever next is.
	stop func()
	// main is the coroutine of the program itself.
	main coroutine
	// coroutines are those that the program created and that are awake, oldest first. asleep has the others.
	coroutines []*coroutine
	asleep     []*coroutine
	created    int
	// yielders are those in [Handle.Yield], by priority.
	yielders []*yielder
	// current is the coroutine that runs.
	current *coroutine
	// panicked is set from the panic of a coroutine until the program panics with it.
	panicked *CoroutinePanic
	// endPanicked hears of panics after that. It is nil until the program has called
	// [Handle.BeginEnd].
	endPanicked func(*CoroutinePanic)
	// onPanic is the function of [Handle.OnPanic]; it may be nil.
	onPanic func(*history.Failure) *history.Failure
	// onRetry is that of [Handle.OnRetry], or nil.
	onRetry func(history.InstanceID, *history.RetryPolicy, int, error)
	// letFail is that of [Execution.LetFail].
	letFail bool
	// leavesStuck is true in [Handle.WaitUnlessStuck]: a deadlock ends that wait.
	leavesStuck bool
	// foreign has the uses of the handle on foreign goroutines.
	foreign foreignUses
	// inUserCode is true while the user's code runs.
	inUserCode bool
	unwinding  bool
	ended      bool

	// now is the orchestrator's clock: the time at which the episode began.
	now     time.Time
	rewound time.Time // see [Handle.RewoundAt]
	// lastRewind is that of [Handle.LastRewind].
	lastRewind Rewind
	// nextID is the ID of the next decision.
	nextID int32
	// notes is for the notes of decisions.
	notes notes
	// pending has the promises of decisions whose outcome has not arrived, by decision ID.
	pending map[int32]*Promise
	// retries has the decisions that try a step again, oldest first. Some may have their outcome.
	retries []retry
	// settled has the promises whose callbacks are still to run, in order.
	settled []*Promise
	// waits counts how often [Handle.Wait] could not return.
	waits int
	// codec has the errors of the codec.
	codec  codecs.Log
	handed handed
	growth growth
	// cancel is what the execution knows of its cancellation.
	cancel cancellation
	// continueAsNew is how the execution ends if the code continues as new; nil: it does
	// not.
	continueAsNew *history.ExecutionCompleted
	// onDecision has the functions that see every decision. inOnDecision is true while one
	// of them runs.
	onDecision   []func(history.Body)
	inOnDecision bool
	// decided has the decisions of this episode, unless it is replayed.
	decided []history.Event
	// published has the items that this episode adds to streams, and publishedBytes their size.
	published      []history.Published
	publishedBytes int
	// status is the custom status; nil if the code has set none.
	status history.Payload
	// queries has the query handlers by name. readOnly is true while a query handler or an
	// update check runs.
	queries  map[string]ReadOnlyHandler
	readOnly bool
	// denied has the steps for which [Handle.Recorded] said false in this episode, with nextID at that time.
	denied map[Step]int32

	// refusal is why the next episode must not start anything; see [Execution.RefuseStart].
	// refused is true once a start was refused.
	refusal string
	refused bool
	overrun overrun

	// replay has the recorded decisions while the execution is replayed.
	replay replay
	// historyEvents and historyBytes count the recorded events so far, and their payloads.
	historyEvents int
	historyBytes  int
	// inputBytes is the size of the input. For carriedWeight, see [Execution.weighCarried].
	inputBytes    int
	carriedWeight int64

	// jitter has the timers of this episode that may fire later.
	jitter []history.TimerJitter

	// endReason says why the server ended the execution before its code ran; it may be
	// empty.
	endReason string

	// err is the error that stopped the execution: nondeterminism, a malformed history, or
	// a local activity that cannot run here.
	err error
	// locate asks the coroutine that waits for the line where it waits, which goes to
	// site.
	locate bool
	site   string
	// describe asks it for its whole stack.
	describe *history.Coroutine
	// applied counts the events of this episode that were applied.
	applied int
	// position is that of [Handle.Position].
	position  int
	arrivedAt time.Time // see [Handle.ArrivedAt]
	// work counts applied events, callbacks and switches into user code, for tests of the
	// cost.
	work int
}

// replay is the state of a replay.
type replay struct {
	active bool
	// recorded has the recorded decisions of the episode. The code has made the first
	// cursor of them again. recordedAt is the index of recorded[0] in the history.
	recorded   []history.Event
	cursor     int
	recordedAt int
	// redone is the episode of [Execution.KeepEditionOf].
	redone []history.Event
}

// New returns an execution that has not started.
func New(program Program, identity Identity) *Execution {
	x := &Execution{program: program, identity: identity, pending: make(map[int32]*Promise), foreign: foreignUses{uses: make(chan *foreignUse, 1)}}
	x.handle.x = x
	x.inbox.x, x.updates.x, x.locals.x, x.keys.x, x.inputs.x = x, x, x, x, x
	x.kept.x, x.checklist.x, x.tags.x, x.rules.x, x.place.x, x.guest.x = x, x, x, x, x, x
	return x
}

// Replay feeds recorded episodes, starting with the first. Later calls continue with the
// episodes that follow. The error is a *[history.NondeterminismError] if the code decides
// anything else than was recorded, or wraps [ErrMalformed] if past does not consist of
// episodes. After an error, the execution can only be closed.
func (x *Execution) Replay(past []history.Event) error {
	x.replay.active = true
	defer func() { x.replay.active = false }()
	base := x.historyEvents
	for i := 0; i < len(past) && x.err == nil; {
		begin := i
		if _, ok := past[i].Body.(*history.ExecutionCompleted); ok && x.endedByServer(past[i:i+1]) {
			i++
			continue
		}
		if !isOrchestratorStarted(past[i]) {
			return x.fail(fmt.Errorf("%w: event %d (%s) does not begin an episode", ErrMalformed, base+i, history.Describe(past[i])))
		}
		for i++; i < len(past) && past[i].ID == history.NoID && !isOrchestratorStarted(past[i]); i++ {
		}
		arrived := past[begin:i]
		begin = i
		for i < len(past) && past[i].ID != history.NoID {
			i++
		}
		x.replay.recorded, x.replay.cursor, x.replay.recordedAt = past[begin:i], 0, base+begin
		seen := !x.endedByServer(arrived)
		if seen {
			x.runEpisode(arrived)
		}
		if seen && x.err == nil && x.replay.cursor < len(x.replay.recorded) {
			x.missingDecision()
		}
		x.historyEvents = base + i
		x.historyBytes += history.PayloadBytes(arrived) + history.PayloadBytes(x.replay.recorded)
	}
	x.replay.recorded = nil
	return x.codec.Blame(x.err)
}

// endedByServer reports whether the last of the events ended the execution without running
// its code, which has then seen nothing of that episode.
func (x *Execution) endedByServer(arrived []history.Event) bool {
	last := arrived[len(arrived)-1]
	switch b := last.Body.(type) {
	case *history.ExecutionCompleted:
		if last.ID != history.NoID {
			return false
		}
		if b.Failure != nil {
			x.endReason = b.Failure.Message
		}
	case *history.ExecutionTerminated:
		if x.started != nil {
			return false // the code has run; it decides its end when it sees this event
		}
		x.endReason = "it was terminated before that"
	default:
		return false
	}
	x.ended = true
	return true
}

// Run feeds the events that arrived since the last episode, beginning with
// OrchestratorStarted, and returns what the code decided. Its cost depends on the new
// events only, not on the length of the history.
//
// Run returns when the user's code waits for something durable, or has ended. If the code
// blocks on anything else, Run blocks too; the caller must watch for that.
func (x *Execution) Run(arrived []history.Event) (history.Episode, error) {
	switch {
	case x.err != nil:
		return history.Episode{}, x.err
	case x.ended:
		return history.Episode{}, ErrEnded
	case len(arrived) == 0 || !isOrchestratorStarted(arrived[0]):
		return history.Episode{}, fmt.Errorf("%w: the new events do not begin with OrchestratorStarted", ErrMalformed)
	}
	x.decided, x.jitter, x.kept.decisions.repeats, x.growth.bytes = nil, nil, nil, 0
	first, oldPosition := x.historyEvents == 0, x.position
	if x.guest.parkIfBroken(); x.err == nil {
		x.runEpisode(arrived)
		x.guest.parkIfBroken()
	}
	upToLocal := x.locals.pause.upToLocal
	x.refusal, x.locals.pause.upToLocal, x.locals.pause.noteBytes, x.locals.pause.localTime = "", nil, 0, 0
	if x.err != nil {
		return x.locals.saveLocal(upToLocal, arrived)
	}
	episode := x.episodeSoFar()
	episode.Unrecorded = x.updates.unrecorded(arrived)
	episode.Guarded = first && !x.notes.acted
	x.published, x.publishedBytes = nil, 0
	if !episode.Empty(arrived) {
		x.historyEvents += len(arrived) + len(x.decided) - len(episode.Unrecorded)
		x.historyBytes += history.PayloadBytes(arrived) + history.PayloadBytes(x.decided)
		for _, u := range episode.Unrecorded {
			x.historyBytes -= history.PayloadBytes(arrived[u.Index+1 : u.Index+2])
		}
	}
	if end := episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
		x.inbox.carry(&episode, arrived)
	} else if end != nil {
		left := x.inbox.unseenEvents(arrived)
		episode.Buffered, episode.Untaken = len(left), untaken(left)
	}
	episode.Unseen = x.inbox.unseenIn(episode, arrived, oldPosition)
	episode.UnseenResults = x.unseenResults(arrived)
	x.decided = nil // their payloads would stay until the next episode
	return episode, nil
}

func (x *Execution) episodeSoFar() history.Episode {
	unread, oldestUnread, left := x.inbox.unreadEvents()
	return history.Episode{
		Decided: x.decided, CustomStatus: x.status, Tags: x.tags.own, Awaits: x.inbox.events.awaitedNames(), Buffered: len(x.inbox.events.kept) + len(x.updates.arrivals.kept), Untaken: untaken(x.inbox.events.kept, x.updates.arrivals.kept),
		Updates: x.updates.handledUpdates(), Taken: x.inbox.traced, Refused: x.refused, Retries: x.pendingRetries(),
		Compared: len(x.kept.decisions.groups) > 0, Repeats: x.kept.decisions.repeats, Skipped: x.inbox.skips.listed(x.rules.level), Jitter: x.jitter, BufferedBytes: x.BufferedBytes(),
		Published: x.published, Unread: unread, OldestUnread: oldestUnread, Left: left, Backlog: x.inbox.backlog(),
		ToCheck: x.checklist.toCheck.some(true), InForce: x.checklist.inForce.some(false), NextLocal: x.locals.approval.next, Unseen: x.inbox.unseenSoFar(),
	}
}

// Pending returns the number of decisions whose outcome has not arrived.
func (x *Execution) Pending() int { return len(x.pending) }

// BufferedBytes returns the payload of the events and updates that no wait has taken.
func (x *Execution) BufferedBytes() int64 {
	return x.inbox.events.keptBytes + x.updates.arrivals.keptBytes
}

// Ended reports whether the execution has ended or was closed.
func (x *Execution) Ended() bool { return x.ended }

// Returned reports whether there is no user code to unwind: it has returned or never
// started.
func (x *Execution) Returned() bool { return x.stop == nil }

// Close unloads the execution. It can be called again. If the user's code has not
// returned, Close runs its deferred functions and waits for them.
//
// Unwinding spreads to the caller: in that case Close does not return, but ends the
// calling goroutine (runtime.Goexit). So call it last on a goroutine, and use a deferred
// function to learn that it is done.
func (x *Execution) Close() {
	defer x.guest.close()
	x.ended = true
	if stop := x.stop; stop != nil {
		x.stop, x.next = nil, nil
		stop()
	}
}

func isOrchestratorStarted(e history.Event) bool {
	return e.Body != nil && e.Body.Kind() == history.KindOrchestratorStarted
}
