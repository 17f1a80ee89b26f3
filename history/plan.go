package history

import "github.com/reprise-run/reprise/internal/pack"

// Plan says what a rewind, a restart or a fork does with each step. For a run that still claims its steps after a rewind,
// it has the steps that are not settled. All its codes are stable; later releases may add more.
type Plan struct {
	// Guarded is set for a rewind, and not for a restart or a fork.
	Guarded bool      `json:"guarded"`
	Stage   PlanStage `json:"stage"`
	// Point says to where the run goes back. From is the number of that step or wait, if there is one.
	Point PlanPoint `json:"point,omitempty"`
	From  *int32    `json:"from,omitempty"`
	// Uncancels is set if the run would forget that it was asked to end, and do the rest of its work.
	Uncancels bool `json:"uncancels,omitempty"`
	// Stops is set if the run has not ended. The rewind stops it first, and its running steps count as unknown.
	Stops bool `json:"stops,omitempty"`
	// Steps are in the order in which the code has asked for them, those of sub-orchestrations last. Beyond
	// [MaxPlannedSteps], the least important ones are only counted in MoreSteps.
	Steps     []PlannedStep `json:"steps,omitempty"`
	MoreSteps int           `json:"moreSteps,omitempty"`
	// Objections say why the rewind is refused; none: it is not.
	Objections []Objection `json:"objections,omitempty"`
	// KeepOnly is set with [ObjectionUndone] if [RedoUndone] would be refused, too.
	KeepOnly bool `json:"keepOnly,omitempty" msgpack:",omitempty"`
	// Recorded is set for a parked run whose history has a step with another input already. Other code cannot change that.
	Recorded bool `json:"recorded,omitempty"`
	// Unused are the decisions that name no step to which they could apply.
	Unused []Decision `json:"unused,omitempty"`
}

// MaxPlannedSteps is how many steps a [Plan] lists.
const MaxPlannedSteps = 100

// PlanStage says how far a plan is carried out.
type PlanStage string

// The stages.
const (
	PlanProposed PlanStage = "proposed" // nothing has happened yet
	PlanClaiming PlanStage = "claiming" // the run was rewound, and has not asked for all its old steps yet
	PlanParked   PlanStage = "parked"   // it needs a decision, or other code
)

// PlanPoint says why a run goes back to where it does.
type PlanPoint string

// The points.
const (
	PointFailedStep  PlanPoint = "failed-step" // to the first failure that matters
	PointOwnError    PlanPoint = "own-error"   // to the last wait: the same code fails again
	PointTimeout     PlanPoint = "timeout"     // to a time limit that stays expired, unless [Guard].From names it
	PointEnded       PlanPoint = "ended"       // to a cancellation or a termination
	PointChosen      PlanPoint = "chosen"      // to where the operator has said
	PointInterrupted PlanPoint = "interrupted" // to where an earlier rewind was cut off
	PointBeginning   PlanPoint = "beginning"   // of a restart
	PointMissing     PlanPoint = "missing"     // nowhere: it has no step that [Guard].From names, or no failure
)

// PlannedStep is a line of a [Plan]. All tries of an activity are one step.
type PlannedStep struct {
	Instance InstanceID `json:"instanceId"`
	// Number is the ID that its first decision had before the rewind; [NoID] for a new step, a message that has
	// arrived, and [StepUndo].
	Number int32    `json:"number"`
	Kind   StepKind `json:"kind"`
	// Name is the one that a [Decision] needs. Target is the child or the receiver.
	Name   string     `json:"name"`
	Target InstanceID `json:"target,omitempty"`

	Before StepOutcome `json:"before"`
	// Failure is the start of its message.
	Failure string `json:"failure,omitempty"`
	// After is the failed step which this one has followed, and may have replaced.
	After *int32 `json:"after,omitempty"`

	Fate   StepFate   `json:"plan"`
	Reason StepReason `json:"reason"`
	// Awaits is the first step that must be settled before this one runs.
	Awaits *int32 `json:"awaits,omitempty"`
	// Choices are those that would change its fate. MayBeFrom is set if [Guard].From may name it.
	Choices   []Choice `json:"choices,omitempty"`
	MayBeFrom bool     `json:"mayBeFrom,omitempty"`

	// Input and NewInput are set with [ReasonOtherInput]. With Excerpt they are too large, and have only the bytes around
	// the first difference, or none if they are encrypted. NewTarget is set if the receiver differs.
	Input     Payload    `json:"input,omitempty"`
	NewInput  Payload    `json:"newInput,omitempty"`
	Excerpt   bool       `json:"excerpt,omitempty"`
	NewTarget InstanceID `json:"newTarget,omitempty"`
}

// StepKind is the kind of a [PlannedStep].
type StepKind string

// The kinds.
const (
	StepActivity StepKind = "activity"
	StepLocal    StepKind = "local-activity"
	StepChild    StepKind = "child"
	StepCall     StepKind = "call"    // of an entity
	StepMessage  StepKind = "message" // an event, a signal, or a start that is not awaited
	StepWait     StepKind = "wait"    // a timer
	StepReply    StepKind = "reply"   // to an update; its result or its error stands for the input
	StepEvent    StepKind = "event"   // one that has arrived after a step that is redone
	StepUpdate   StepKind = "update"  // likewise
	// StepUndo stands for what an undo has taken back, if the line of no step says that. For example, nobody knows which
	// steps a function of Saga.OnFailure has undone. The steps of the undo follow it.
	StepUndo StepKind = "undo"
)

// StepOutcome says what had become of a step before the rewind.
type StepOutcome string

// The outcomes.
const (
	WasCompleted StepOutcome = "completed" // or sent
	WasFailed    StepOutcome = "failed"
	WasUnknown   StepOutcome = "unknown"  // it has no result, and may have acted
	WasCanceled  StepOutcome = "canceled" // before it began
	WasUndone    StepOutcome = "undone"
	WasExpired   StepOutcome = "expired"   // of a wait
	WasUnexpired StepOutcome = "unexpired" // likewise
	WasNotAsked  StepOutcome = "new"
	WasReceived  StepOutcome = "received" // of an event or an update, whether or not the code has read it
	// WasMaybeUndone says that its undo may have acted, but has not completed.
	WasMaybeUndone StepOutcome = "maybe-undone"
)

// StepFate says what a plan does with a step.
type StepFate string

// The fates.
const (
	FateKeep   StepFate = "keep"
	FateRun    StepFate = "run"
	FateDecide StepFate = "decide"
	FateDrop   StepFate = "drop" // of an event or an update, with [ReasonDropped]
)

// StepReason says why a step has its fate.
type StepReason string

// The reasons for [FateKeep].
const (
	ReasonResultKept    StepReason = "result-kept"
	ReasonSameInput     StepReason = "same-input" // ignored: it acts again if its input changes
	ReasonAwaited       StepReason = "awaited"    // a child or a wait that has not ended
	ReasonStaysFailed   StepReason = "stays-failed"
	ReasonReplaced      StepReason = "replaced" // a child that stays failed, because another run has its ID
	ReasonAdopted       StepReason = "adopted"  // a child that was not started gets the outcome of the run that has its ID
	ReasonStaysExpired  StepReason = "stays-expired"
	ReasonStaysUndone   StepReason = "stays-undone"   // the code knows that
	ReasonRestored      StepReason = "restored"       // by hand; see [KeepUndone]
	ReasonUndoForgotten StepReason = "undo-forgotten" // it runs again only if the run fails again
)

// The reasons for [FateRun].
const (
	ReasonSameKey    StepReason = "same-key"
	ReasonNewKey     StepReason = "new-key" // in a redo, a restart or a fork
	ReasonSentAgain  StepReason = "sent-again"
	ReasonRewound    StepReason = "rewound" // a child
	ReasonWaitsAgain StepReason = "waits-again"
	ReasonNew        StepReason = "new"
	ReasonDelivered  StepReason = "delivered" // an event or an update
)

// ReasonDropped is the reason for [FateDrop].
const ReasonDropped StepReason = "dropped"

// The reasons for [FateDecide].
const (
	ReasonUnclaimed  StepReason = "unclaimed"    // unless the code asks for it again
	ReasonOtherInput StepReason = "other-input"  // the code asks for it with another input or receiver
	ReasonOvertaken  StepReason = "overtaken"    // the code may have gone on without it
	ReasonUndone     StepReason = "undone"       // it needs an [Undone]
	ReasonAtMostOnce StepReason = "at-most-once" // it may have acted, and has no key
	ReasonUnanswered StepReason = "unanswered"   // the entity may still carry it out
	ReasonChildGone  StepReason = "child-gone"   // it would start from the beginning
	ReasonTakenID    StepReason = "taken-id"     // it would get the outcome of another run
	ReasonActed      StepReason = "acted"        // a restart or a fork would run it again, although it may have acted
	ReasonKeyUnread  StepReason = "key-unread"   // its service may take a redo for a duplicate
	ReasonFixedTime  StepReason = "fixed-time"   // a wait after a step that is redone may not get its time again
	ReasonMessage    StepReason = "message"      // it may be an answer to the old result of a step that is redone
)

func (s *PlannedStep) fields(c *pack.Codec) {
	c.Array(16)
	pack.Number(c, &s.Number)
	pack.Text(c, &s.Kind)
	pack.Text(c, &s.Name)
	pack.Text(c, &s.Target)
	pack.Text(c, &s.Before)
	pack.Text(c, &s.Failure)
	stepNumber(c, &s.After)
	pack.Text(c, &s.Fate)
	pack.Text(c, &s.Reason)
	stepNumber(c, &s.Awaits)
	pack.Texts(c, &s.Choices)
	pack.Binary(c, &s.Input)
	pack.Binary(c, &s.NewInput)
	c.Bool(&s.Excerpt)
	pack.Text(c, &s.NewTarget)
	pack.Text(c, &s.Instance)
}

// stepNumber stores a number that may be missing.
func stepNumber(c *pack.Codec, v **int32) {
	n := int32(NoID)
	if *v != nil {
		n = **v
	}
	if pack.Number(c, &n); c.W == nil && n != NoID {
		*v = &n
	}
}
