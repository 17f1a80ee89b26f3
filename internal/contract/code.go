package contract

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/patches"
	"github.com/reprise-run/reprise/internal/reason"
)

// ErrUnbound says that at present no node binds the name, or no node binds this version of
// it. The instance is parked until Leader.BindingsChanged.
var ErrUnbound = errors.New(reason.UnknownName.Text())

// ReasonOf returns the reason that an error of code carries, or the zero value.
func ReasonOf(err error) reason.Reason {
	if err == ErrUnbound { // those that wrap it have other reasons
		return reason.UnknownName.With()
	}
	return reason.Of(err)
}

// ErrWorkersFull says that the workers with the code have no room now. The instance stays first in its queue.
var ErrWorkersFull = reason.WorkersBusy.With().Mark(errors.New(reason.WorkersBusy.Text()))

// ErrWithheld is the [ErrUnbound] of a node that has the code, but does not run it yet.
var ErrWithheld = reason.Withheld.With().Mark(fmt.Errorf("%w %s", ErrUnbound, history.WithheldReason))

// ErrNoLocal is the [ErrUnbound] of an orchestrator that is bound, but calls a local activity
// that is not. Other instances of the same orchestrator may still run.
var ErrNoLocal = fmt.Errorf("%w of a local activity", ErrUnbound)

// ErrOtherRelease is the [ErrUnbound] of an instance that must not run on the connected releases. Others of its name may.
var ErrOtherRelease = fmt.Errorf("%w in the release that the instance needs", ErrUnbound)

// ErrCutOff says that a Go worker does not run a step now, because its answer has ended one connection after another.
var ErrCutOff = errors.New("the answer of the worker does not get through")

// ErrEndsProcess says that an executor does not run code because it may end the process. The instance is parked.
var ErrEndsProcess = errors.New(reason.EndsProcess.Text())

// ErrSuspect says that code was running when a process ended, and waits until it can run alone. The leader stores
// its messages, and asks again soon.
var ErrSuspect = errors.New("the code waits until no other suspect runs")

// ErrNoMemory says that an execution needs more memory than its node or worker has for one. Its instance is parked.
var ErrNoMemory = errors.New("the execution does not fit into memory")

// ErrNoHandler says that an orchestration does not handle a query or an update, or cannot answer
// queries: it has not begun, or it has ended and its history is too long for a replay.
var ErrNoHandler = errors.New("the orchestration does not handle this")

// ExecutionKey names an execution within one leadership. An executor must not keep an
// execution for longer: it may have seen events that were never committed.
type ExecutionKey struct {
	Partition uint32
	Epoch     uint64
	Hub       history.TaskHub
	Instance  history.InstanceID
	Execution history.ExecutionID
}

// EpisodeRequest asks for one episode.
type EpisodeRequest struct {
	Key     ExecutionKey
	Name    string
	Version string
	// NeedsVersion is set for the first episode of an instance that was started without a version. If that episode
	// [SetsUp], it may leave all messages but the start unrecorded.
	NeedsVersion bool
	// NeedsSetup is set for the first episode of an execution that may get its queue and tags in the same way.
	// A leader of release 0.6 does not set it.
	NeedsSetup bool
	// OnlyCheck asks only for the Setup and the Tags of the episode. Arrived has the start, and nothing is recorded.
	// Older code would run the orchestrator, so only a release that is known to have the declaration gets this.
	OnlyCheck bool
	// Episodes is the number of recorded episodes. An executor may continue a kept
	// execution only if that has run exactly as many. Otherwise it replays History.
	Episodes int64
	// History returns all recorded events of the execution, in order. Any goroutine may
	// call it while the request runs.
	History func(context.Context) ([]history.Event, error)
	// Pages calls fn with the same events, a few whole episodes at a time, and returns its first error. It needs less
	// memory than History, and may be nil. After an error of either, the executor must give up: the leader may have
	// no memory for the history now, and then asks again. It may omit what the code has sent; see [history.Event.IsSent].
	Pages func(ctx context.Context, fn func([]history.Event) error) error
	// Kept returns the decisions from before a rewind that the recorded episodes have not repeated. It may be nil
	// if there are none. Any goroutine may call it while the request runs. See [history.Episode].Compared.
	Kept func(context.Context) ([]history.KeptDecision, error)
	// Guarded is set while the run claims its steps after a rewind. The leader must then allow each attempt of a
	// local activity.
	Guarded bool
	// Arrived holds the new events. The first one is OrchestratorStarted.
	Arrived []history.Event
	// Fence is the fence of the local activities that run in this episode.
	Fence history.Fence
	// TooLarge is set if the episode has run before and was too large to record: it says why.
	// The code must then panic when it starts something, so that it can undo earlier steps.
	TooLarge string
	// Overrun is the failure with which the run must end, because it has exceeded a limit. Only code that cleans up gets it.
	Overrun *history.Failure
	// NewFields depends on the release of the host. It may be nil.
	NewFields *codecs.NewFields
	// LetFail is set if an operator wants the failure that has parked the instance.
	LetFail bool
	// Untried is set if the episode ends a pause, and its local attempt certainly has not begun anywhere. Whoever asks
	// a second host must clear it, unless the first has refused.
	Untried bool
	// Worker is set if workers have run the recorded episodes.
	Worker *history.WorkerState
	// Parked is set if the last try has found no code. The executor should not wait long for it then.
	Parked bool
	// Marks are zero unless the leader is in another process.
	Marks Marks
	// FormatLevel is that of the cluster.
	FormatLevel int
	// Origin is only known on the leader's node.
	Origin Origin
	// Updates are those that the code handled after its last episode. Likewise.
	Updates []string
	// Reserve waits until the node has memory for an episode that has decided and published so many bytes so far.
	// It is nil in other processes.
	Reserve func(bytes int)
	// Asked is for the executor to set. Likewise.
	Asked *AskedRelease
	// LostEnd is set by the executor if the episode is empty because its code lacks recorded steps. Likewise.
	LostEnd *bool
	// Early is set if a Go worker has run an episode with these events already. Likewise.
	Early *OfferedEpisode
	// Sent are the results among the events that need not be sent back to their Go workers. Likewise.
	Sent []SentResult
	// Tentative is set for an early episode. It only continues a kept execution, and stops before a local activity.
	Tentative bool
}

// SetupPatch tells the episode that sets a run up from one in which the user's code continues as new.
const SetupPatch = patches.DefaultVersion

// SetsUp reports whether an episode continues as new only to give the start its default version, its queue or its tags.
func SetsUp(e history.Episode) bool {
	if end := e.Completion(); end == nil || end.Status != history.ContinuedAsNew || len(e.Decided) != 2 {
		return false
	}
	mark, ok := e.Decided[0].Body.(*history.PatchApplied)
	return ok && mark.Patch == SetupPatch
}

// Origin decides which releases may run an execution.
type Origin struct {
	// Last is the release that has run its last episode, and Caller the one that has started it as a child. 0: none is known.
	Last, Caller uint64
	// Continued is the release that has just continued it as new, and so has written its input. Last is 0 then.
	Continued uint64
	// FollowsEdition is set before the first episode, if code of an SDK that cleans up has continued it as new.
	FollowsEdition bool
	// Home names the release of Go workers to which the run belongs. A run under old rules has none.
	Home string
	// Created is zero before the first episode of an instance that has continued as new.
	Created time.Time
	// Rewound says that it has begun, also if the rewind has left no episode.
	Rewound bool
}

// Marks tell apart the states in which a process may keep an execution for a leader in another one. The number of
// episodes is not enough there: the leader may have discarded the last one, or not heard of it.
type Marks struct {
	// Expected is the mark that a kept execution must have. Otherwise the executor replays the history.
	Expected uint64
	// Next is its mark from then on.
	Next uint64
}

// Inquiry is a query for an [Executor].
type Inquiry struct {
	Execution EpisodeRequest // names the execution and its recorded episodes; nothing has arrived
	Query     string
	Input     history.Payload
}

// QueryAnswer is the answer of the orchestration's code. Failure is set if it refuses.
type QueryAnswer struct {
	Result  history.Payload
	Failure *history.Failure
}

// EntityRequest asks for a run of operations of one entity.
type EntityRequest struct {
	// Key names the entity. Its execution lasts from the first use of the entity until the
	// entity has no state, no lock and no messages.
	Key  ExecutionKey
	Name string // of the entity; code is bound to it
	// State is nil if the entity does not exist yet.
	State history.Payload
	// Operations are the operations to run, in this order: *[history.EntityOperationSignaled]
	// and *[history.EntityOperationCalled]. They are as they arrived, except for the trace:
	// a traced operation has a span of its own, and what it sends belongs to that span.
	Operations []history.Event
	// Now is the entity's clock during the run.
	Now time.Time
	// NextID is the ID of the first decision.
	NextID int32
	// Full lists the entities whose inbox is full, sorted. An operation that signals one of
	// them must fail.
	Full []history.InstanceID
	// Parked is as in [EpisodeRequest].
	Parked bool
	// Fit says how well the code must fit. The run ends before the first operation that it does not fit. If
	// that is the first of all, and no other node has better code, the error is a *[history.UnfitError].
	Fit history.Fit
	// Created is when the entity began, and Modified when its last recorded run did.
	Created, Modified time.Time
	// Writer is the [history.Batch].Writer of the state. Older releases must not drop its fields; see
	// [OlderReleaseError]. 0: any release may.
	Writer uint64
	// Older is set for a host whose release is older than Writer.
	Older bool
	// ParksPanics ends the run before an operation that panics. If that is the first of all, the error is an
	// [ErrPanicked]. Otherwise such an operation fails, as it always does on hosts that do not know the field.
	ParksPanics bool
}

// UnknownWriter is [EntityRequest].Writer for a state whose record names none, because it was stored before release 0.5.
const UnknownWriter = 1

// OlderReleaseError says that only older releases than the writer of a state could run an operation, and that they
// would drop fields.
type OlderReleaseError struct {
	*history.UnfitError
}

// Unwrap returns what the older release has answered.
func (e *OlderReleaseError) Unwrap() error {
	return e.UnfitError
}
