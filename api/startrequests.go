package api

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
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
	ReuseRefuse  ReuseAction = iota // fail with ErrExists
	ReuseKeep                       // start nothing; the existing instance is the answer
	ReuseReplace                    // start a new instance; one that still runs is terminated first, with its children
)

// ReusePolicy maps the status of an existing instance to what a start does. A status that is not
// in the map means ReuseRefuse.
type ReusePolicy map[history.Status]ReuseAction

// KeepOthers makes the policy use the existing instance in each status in which it does not replace it.
func (p ReusePolicy) KeepOthers() {
	for _, s := range []history.Status{history.Pending, history.Running, history.Suspended, history.Completed, history.Failed, history.Canceled, history.Terminated} {
		if p[s] == ReuseRefuse {
			p[s] = ReuseKeep
		}
	}
}

// DefaultReuse replaces an instance that has ended, and refuses to replace one that has not. It is
// the policy of a restart, and of a start that asks to replace an ended run.
func DefaultReuse() ReusePolicy {
	return ReusePolicy{history.Completed: ReuseReplace, history.Failed: ReuseReplace, history.Canceled: ReuseReplace, history.Terminated: ReuseReplace}
}

// OriginRequest asks how an instance was started.
type OriginRequest struct {
	Instance InstanceRef
	Run      Run
}

// ForkRequest starts an instance that begins with a part of another one's history.
type ForkRequest struct {
	Instance  InstanceRef         // the new one
	Execution history.ExecutionID // chosen by the node that took the request
	Of        history.InstanceID
	// Past has the episodes with which the fork begins, in stored form.
	Past     [][]byte
	Identity RequestIdentity
	// Payloads are the rows to which Past refers; see [history.StoredEpisode].
	Payloads []history.PayloadRow `msgpack:",omitempty"`
	// Refusal is the answer if a limit of the task hub refuses the fork.
	Refusal *LimitError `msgpack:",omitempty"`
	// QueueAge, Writer and Home are those of the other instance.
	QueueAge history.QueueAge `msgpack:",omitempty"`
	Writer   uint64           `msgpack:",omitempty"`
	Home     string           `msgpack:",omitempty"`
	// Releases have worked for the other instance, and so have made the results that the fork gets.
	Releases []string `msgpack:",omitempty"`
	// Scheduled is nil unless the fork belongs to a schedule.
	Scheduled *contract.Scheduled `msgpack:",omitempty"`
}
