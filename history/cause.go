package history

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/reason"
)

// Cause is one reason why an instance stands still: a thing for which it waits, and what is known
// about that. Its text, [Cause.String], is the same wherever people read it.
type Cause struct {
	Kind WaitKind `json:"kind"`
	// Target is that of a [Wait]. It can also be the ID of a sub-orchestration, of a full entity or of
	// the holder of a lock, the number of a partition, or an event that a suspended or parked instance refuses.
	Target string `json:"target,omitempty"`
	// Name is that of the sub-orchestration, of the operation of an entity, or of the orchestrator
	// whose code is missing in Version.
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	// Task is the number of the decision that started what the instance waits for. Nil: there is none.
	Task *int32 `json:"task,omitempty"`
	// Since is a time since when the instance has waited for it. It may have begun earlier.
	Since time.Time `json:"since,omitzero"`
	// Until is when a timer is due, from when on an activity is tried again, or when the time for a
	// completion by token is over. Zero: there is no such time.
	Until time.Time `json:"until,omitzero"`
	// Reason says more, for people: why the instance is parked or suspended, or why no node runs an
	// activity.
	Reason string `json:"reason,omitempty"`
	// Code is the reason for programs, such as "unknown-name". It is set for work that is parked, queued or unbound.
	// Subject is what the reason names, such as a worker, labels or drained nodes. For [WaitsForResume], it is the
	// ancestor with which the instance is suspended; empty: the suspension is its own.
	Code    string `json:"code,omitempty" msgpack:",omitempty"`
	Subject string `json:"subject,omitempty" msgpack:",omitempty"`
	// NeedsPerson is set with a Code if the work waits until somebody acts.
	NeedsPerson bool `json:"needsPerson,omitempty" msgpack:"-"`

	// Began is when the running episode began, or the attempt of the activity. Zero: nothing runs, or
	// the leader has changed meanwhile.
	Began time.Time `json:"began,omitzero"`

	// State refines Kind; it may be empty.
	State CauseState `json:"state,omitempty"`
	// OnWorker is set if workers of the Durable Task protocol run the activity or, for other kinds, the instance. They
	// do not tell for which events their code waits. So an event has no Target then, and is only a guess.
	OnWorker bool `json:"onWorker,omitempty" msgpack:"-"`
	// OnGoWorker is the same for Go workers. It is set if no node binds the code, or if Worker is one.
	OnGoWorker bool `json:"onGoWorker,omitempty" msgpack:"-"`
	// Worker names the worker that has the running attempt or episode. It is only set in the last cause of an
	// answer to "why", and only if the worker's node has answered.
	Worker string `json:"worker,omitempty" msgpack:"-"`

	// The next fields are those of activities.

	Attempt     int    `json:"attempt,omitempty"`
	LastFailure string `json:"lastFailure,omitempty"`
	Node        string `json:"node,omitempty"` // it runs the attempt
	// SealedFailure has the encrypted texts of LastFailure, for a client with the key.
	SealedFailure Sealed `json:"sealedFailure,omitempty" msgpack:",omitempty" payload:"part"`
	// Token completes the activity from outside.
	Token string `json:"token,omitempty"`
	// Overdue is how many functions of the activity run on after their attempt. They count towards
	// its limits.
	Overdue int `json:"overdue,omitempty"`
	// Lost is set if nobody knows how an earlier attempt ended, for example after a panic, a timeout or the loss of
	// its node. It may have had its effect.
	Lost bool `json:"lost,omitempty"`

	// Limiter is set in the state [ActivityNeedsPermit].
	Limiter *LimiterWait `json:"limiter,omitempty" msgpack:",omitempty"`

	// Queue is set for the kind [WaitsForQueue].
	Queue *QueuePosition `json:"queue,omitempty" msgpack:",omitempty"`

	// More is only set in the last cause of a kind, together with Kind alone: so many more causes
	// of the kind are not listed.
	More int64 `json:"more,omitempty"`
}

// CauseState refines the kinds [WaitsForActivity], [WaitsForCode], [WaitsForCapacity] and [WaitsForTurn].
// Check the kind too: [ActivityUnbound] and [CodeUnbound] are equal.
type CauseState string

// The states of an activity. Without one, a node gets it in a moment.
const (
	ActivityRunning    CauseState = "running"     // a node runs it
	ActivityQueued     CauseState = "queued"      // no node has room for it
	ActivityLimited    CauseState = "limited"     // its limits are reached
	ActivityHubLimited CauseState = "hub-limited" // the limit of its task hub is reached
	ActivityBacksOff   CauseState = "backs-off"   // it is tried again later
	ActivityByToken    CauseState = "by-token"    // it waits for completion by its token
	ActivityUnbound    CauseState = "unbound"     // no node runs it, no matter how much room there is
	ActivitySuspect    CauseState = "suspect"     // it waits for a trial, because processes died while it ran
	ActivityHeld       CauseState = "held"        // it keeps failing; or it, or its name, is held until Until, because it ends its process
)

// CodeBacksOff is the state of a step that the code of the orchestrator tries again later; see [CodeRetry]. Its
// Task is a timer. The kind is [WaitsForActivity] for an activity, and [WaitsForTimer] for other steps.
const CodeBacksOff CauseState = "code-backs-off"

// The states of an instance that waits for code.
const (
	CodeUnbound      CauseState = "unbound"      // no node binds the name in this version
	CodeMismatch     CauseState = "mismatch"     // the code does not fit the history
	CodeStuck        CauseState = "stuck"        // the code did not return
	CodeUnrecordable CauseState = "unrecordable" // the code decided something that cannot be recorded
	CodeLacksLocal   CauseState = "lacks-local"  // its node does not bind a local activity that it calls
	CodeEndsProcess  CauseState = "ends-process" // the code is held, because processes have ended while it ran
	CodePanicked     CauseState = "panicked"     // the code panicked, and its registry parks such runs
	CodeCodecFails   CauseState = "codec-fails"  // the codec cannot encode or decode a payload now

	CodeStateMismatch  CauseState = "state-mismatch"  // no code can decode the state of the entity
	CodeAwaitsRelease  CauseState = "awaits-release"  // only older code runs, which would drop fields of the entity's state
	CodeLacksOperation CauseState = "lacks-operation" // no node binds the entity's next operation, or can read its input
)

// WithheldReason ends the reason of an instance whose code has not passed preflight on the nodes that bind it.
// It is stored.
const WithheldReason = "with code that has passed preflight"

// Withheld reports whether an instance is parked only because its code has not passed preflight.
func (c Cause) Withheld() bool {
	return c.Kind == WaitsForCode && c.WithCode().Code == string(reason.Withheld)
}

// ToResume returns the instance whose resumption ends a cause of the instance id. Its kind is [WaitsForResume].
func (c Cause) ToResume(id InstanceID) InstanceID { return cmp.Or(InstanceID(c.Subject), id) }

// WithCode returns the cause with Code, Subject and NeedsPerson. Where they are missing, it derives them from the
// state and the reason.
func (c Cause) WithCode() Cause {
	r := reason.Reason{Code: reason.Code(c.Code), Subject: c.Subject}
	switch {
	case c.Code != "" || c.More > 0:
	case c.State == CodeEndsProcess:
		r.Code = reason.EndsProcess
	case c.Kind == WaitsForCode:
		r = reason.Read(reason.Code(cmp.Or(c.State, CodeUnbound)), c.Reason)
	case c.State == ActivityBacksOff && strings.HasPrefix(c.LastFailure, FailureNoKey): // it begins with the type
		if found := reason.Read(reason.CodecFails, c.LastFailure); found.Code != reason.CodecFails {
			r = found
		}
	case c.State == ActivityUnbound:
		r = reason.Read(reason.ActivityUnbound, c.Reason)
	case c.State == ActivityQueued: // or TurnQueued
		r = reason.Read(reason.Queued, c.Reason)
	case c.State == NeedsUpgrade:
		r.Code = reason.NeedsUpgrade
	case c.State == MemoryTooSmall:
		r.Code = reason.MemoryTooSmall
	case c.Kind == WaitsForCapacity && c.State == "":
		r.Code = reason.NoRoom
	}
	c.Code, c.Subject, c.NeedsPerson = string(r.Code), r.Subject, c.NeedsPerson || r.Code.NeedsPerson()
	return c
}

// AwaitsRepair reports whether an activity has used up its attempts (see [DefaultAttempts]), or [Cause.AwaitsResult].
func (c Cause) AwaitsRepair() bool { return reason.Code(c.Code).Is(reason.KeepsFailing) }

// AwaitsResult reports whether an activity has got a result from outside that does not fit. LastFailure says why.
func (c Cause) AwaitsResult() bool { return c.Code == string(reason.WrongResult) }

// MayLetFail reports whether an instance is parked instead of failing, so that [LetFail] applies to it.
func (c Cause) MayLetFail() bool {
	return c.Kind == WaitsForCode && (c.State == CodePanicked || c.State == CodeMismatch && c.OnWorker)
}

// TurnQueued is the state of an instance that waits for its turn behind others. The kind is [WaitsForTurn], and the
// reason says what else waits.
const TurnQueued CauseState = "queued"

// DisksFull is the state of an instance that waits for room on the disks of its partition.
const DisksFull CauseState = "disks-full"

// NeedsUpgrade is the state of an instance that uses something for which the format level of the cluster is too low.
// The kind is [WaitsForCapacity].
const NeedsUpgrade CauseState = "needs-upgrade"

// WorkHeld is the state of a rewound run that is not parked yet: it holds work back, while other steps run. The kind
// is [WaitsForDecision].
const WorkHeld CauseState = "work-held"

// ClusterPaused is the state of all open instances in a cluster that was restored with a pause. The kind is
// [WaitsForCapacity].
const ClusterPaused CauseState = "cluster-paused"

// ClusterFrozen is the state of all open instances from the beginning of a freeze until the thaw. The kind is
// [WaitsForCapacity].
const ClusterFrozen CauseState = "cluster-frozen"

// The states of an instance that waits for the memory of its leader's node.
const (
	MemoryBusy     CauseState = "memory-busy"      // other instances use it now
	MemoryTooSmall CauseState = "memory-too-small" // its execution needs more than the node has for one
)

// Sealed is encrypted data that can be compared like a string. In JSON it is base64.
type Sealed string

// MarshalJSON implements [json.Marshaler].
func (s Sealed) MarshalJSON() ([]byte, error) { return json.Marshal([]byte(s)) }

// UnmarshalJSON implements [json.Unmarshaler].
func (s *Sealed) UnmarshalJSON(data []byte) error {
	var decoded []byte
	err := json.Unmarshal(data, &decoded)
	*s = Sealed(decoded)
	return err
}

// MarshalJSON returns the name of the kind.
func (k WaitKind) MarshalJSON() ([]byte, error) { return json.Marshal(k.String()) }

// UnmarshalJSON reads the name of a kind.
func (k *WaitKind) UnmarshalJSON(data []byte) error {
	var name string
	if err := json.Unmarshal(data, &name); err != nil {
		return err
	}
	*k = WaitKind(max(slices.Index(waitKinds, name), 0)) // newer releases may have more kinds
	return nil
}

// plurals are the words for several causes of a kind.
var plurals = map[WaitKind]string{
	WaitsForEvent: "events", WaitsForUpdate: "updates", WaitsForActivity: "activities", WaitsForChild: "sub-orchestrations",
	WaitsForEntity: "operations of entities", WaitsForLock: "critical sections", WaitsForTimer: "timers",
}

// String returns the cause as text that continues "it waits for".
func (c Cause) String() string {
	switch {
	case c.More > 0:
		return fmt.Sprintf("%d more %s", c.More, plurals[c.Kind])
	case c.Kind == WaitsForEvent && c.OnWorker:
		return "an event, probably: nothing else is pending, and workers do not tell which events they await"
	case c.Kind == WaitsForCode && c.State == CodeEndsProcess:
		return "its next try; it is " + reason.EndsProcess.With().Sentence(c.Reason)
	case c.Kind == WaitsForCode && (c.OnWorker || c.OnGoWorker) && c.Name != "":
		return fmt.Sprintf("a worker that runs %v", WorkOf("", c.Name, c.Version))
	case c.Kind == WaitsForCode && c.OnWorker:
		return "a worker that can continue it: " + c.Reason
	case c.Code == string(reason.SkippedEvent):
		return fmt.Sprintf("event %q: %s", c.Target, c.Reason)
	case c.State == PlaceFreed:
		return fmt.Sprintf("%v %q, without a place in its queue", c.Kind, c.Target)
	case c.Kind == WaitsForEvent || c.Kind == WaitsForUpdate:
		return fmt.Sprintf("%v %q", c.Kind, c.Target)
	case c.Kind == WaitsForActivity:
		return c.activity()
	case c.State == WorkHeld:
		return "its code to ask for the steps from before the rewind: " + c.Reason
	case c.Kind == WaitsForDecision:
		return "a decision after its rewind: " + c.Reason
	case c.Kind == WaitsForQueue:
		return c.place()
	case c.Kind == WaitsForChild:
		return fmt.Sprintf("sub-orchestration %q%s, instance %q", c.Name, c.task(), c.Target)
	case c.Kind == WaitsForEntity:
		return fmt.Sprintf("operation %q of entity %s%s", c.Name, c.Target, c.task())
	case c.Kind == WaitsForLock:
		return fmt.Sprintf("entity %s, to enter a critical section%s; %s", c.Target, c.task(), c.Reason)
	case c.Kind == WaitsForTimer && c.State == CodeBacksOff:
		return fmt.Sprintf("%s from %s, after %s", c.Reason, shortTime(c.Until), c.LastFailure)
	case c.Kind == WaitsForTimer && c.State == StepRunsOn:
		return fmt.Sprintf("%s to return, and its request to end, after a cancellation, a timeout or the loss of its worker or node, at most until %s", c.Reason, shortTime(c.Until))
	case c.Kind == WaitsForTimer && c.State == WorkFinishes:
		return fmt.Sprintf("%s, which is canceled unless it finishes by %s", c.Reason, shortTime(c.Until))
	case c.Kind == WaitsForTimer && c.Task == nil:
		return "its scheduled start at " + shortTime(c.Until)
	case c.Kind == WaitsForTimer:
		return fmt.Sprintf("timer %d, due %s", *c.Task, shortTime(c.Until))
	case c.Kind == WaitsForCode && c.Version != "":
		return fmt.Sprintf("a node that binds orchestrator %q in version %q", c.Name, c.Version)
	case c.Kind == WaitsForCode && strings.HasPrefix(c.Name, "@"):
		return fmt.Sprintf("a node that binds entity %q", c.Name[1:])
	case c.Kind == WaitsForCode && c.Name != "":
		return fmt.Sprintf("a node that binds orchestrator %q", c.Name)
	case c.Kind == WaitsForCode:
		return "fitting code: " + c.Reason
	case c.State == MemoryBusy:
		return "memory: " + c.Reason
	case c.State == MemoryTooSmall:
		return "a node or worker with more memory: " + c.Reason
	case c.State == ClusterPaused:
		return "the end of the cluster's pause"
	case c.State == ClusterFrozen:
		return "the end of the cluster's freeze"
	case c.Kind == WaitsForCapacity:
		return "room: " + c.Reason
	case c.Kind == WaitsForResume && c.Subject != "":
		return fmt.Sprintf("the resumption of %q; it was suspended at %s %s", c.Subject, shortTime(c.Since), SuspendedAbove{InstanceID(c.Subject), c.Reason}.Text())
	case c.Kind == WaitsForResume && c.Reason != "":
		return fmt.Sprintf("its resumption; it was suspended at %s: %s", shortTime(c.Since), c.Reason)
	case c.Kind == WaitsForResume:
		return "its resumption; it was suspended at " + shortTime(c.Since)
	case c.Kind == WaitsForUnlock:
		return fmt.Sprintf("the end of a critical section of %q", c.Target)
	case c.Kind == WaitsForMessage:
		return "a message that is on its way: " + c.Reason
	case c.Kind == WaitsForLeader:
		return fmt.Sprintf("a leader of partition %s: %s", c.Target, c.Reason)
	case c.Kind == WaitsForCancel:
		return "nothing but its cancellation"
	case !c.Began.IsZero():
		return "an episode that has been running since " + shortTime(c.Began)
	default:
		return "its turn, with " + c.Reason
	}
}

// Place says where the attempt of an activity runs.
func (c Cause) Place() string {
	switch {
	case c.Worker != "":
		return fmt.Sprintf("worker %q of node %s", c.Worker, c.Node)
	case c.OnWorker, c.OnGoWorker:
		return "a worker of node " + c.Node
	}
	return "node " + c.Node
}

func (c Cause) task() string {
	if c.Task == nil || c.State == CodeBacksOff {
		return ""
	}
	return fmt.Sprintf(" (task %d)", *c.Task)
}

func (c Cause) activity() string {
	var text strings.Builder
	fmt.Fprintf(&text, "activity %q%s, attempt %d", c.Target, c.task(), c.Attempt)
	if c.State == ActivityCanceled {
		text.WriteString(", canceled, waiting for its outcome until " + shortTime(c.Until))
	} else if c.State == ActivityByToken {
		text.WriteString(", waits for completion by token " + c.Token)
		if !c.Until.IsZero() {
			text.WriteString(" until " + shortTime(c.Until))
		}
	} else if !c.Until.IsZero() && c.State != ActivityRunning {
		text.WriteString(" from " + shortTime(c.Until))
	}
	if c.State == ActivityRunning {
		text.WriteString(", runs")
		if c.Node != "" {
			text.WriteString(" on " + c.Place())
		}
		if !c.Began.IsZero() {
			text.WriteString(" since " + shortTime(c.Began))
		}
	}
	if c.State == ActivityNeedsPermit {
		text.WriteString(", waits for a permit")
		if c.Limiter != nil {
			text.WriteString(": " + c.Limiter.String())
		}
	}
	if c.Reason != "" {
		text.WriteString(": " + c.Reason)
	}
	if c.Overdue > 0 {
		fmt.Fprintf(&text, "; the functions of %d attempts have not returned although these are over, and count towards its limits", c.Overdue)
	}
	if why, unread := strings.CutPrefix(c.LastFailure, FailureNoKey+": "); unread && reason.Code(c.WithCode().Code).IsOfType() {
		text.WriteString(": " + why)
	} else if c.LastFailure != "" && c.AwaitsRepair() {
		text.WriteString("; last error: " + c.LastFailure)
	} else if c.LastFailure != "" {
		text.WriteString(", after " + c.LastFailure)
	}
	return text.String()
}

func shortTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
