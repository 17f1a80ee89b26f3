package history

import "errors"

// ErrNotRewindable is wrapped by each refusal of a rewind.
var ErrNotRewindable = errors.New("the instance cannot be rewound")

// RepeatsAdvice ends the refusal of a restart or a fork that may repeat work.
const RepeatsAdvice = "if that does no harm, add --allow-repeats"

// RewindForecast is what a rewind, a restart or a fork would do to one instance.
type RewindForecast struct {
	// Activities counts those that run again, and Unclear those among them that may have had their effect.
	// Reruns are the first [MaxReruns].
	Activities, Unclear int
	Reruns              []Rerun
	// Children are the first [MaxWantedChildren] that the instance wants again, even if the rewind is refused, and all with a point.
	Children     []WantedChild
	MoreChildren int
	// AllChildren are those in which a point may lie, if they were asked for. MustExist says that one has completed.
	AllChildren []WantedChild `msgpack:",omitempty"`
	// Calls counts the calls of entities that are sent again, and Results the results that stay.
	Calls, Results int
	// Undone are the first steps that need a [Undone]. They are set even if the rewind is refused.
	Undone []UndoneStep `msgpack:",omitempty"`
	// NeedsNotes is set if Go code of an old release may have undone steps, and has not noted that.
	NeedsNotes bool `msgpack:",omitempty"`
	// Unrepeatable names the first activities with AtMostOnce that would run again, although they may have acted. They
	// are set even if the rewind is refused.
	Unrepeatable []string `msgpack:",omitempty"`
	// Uncancels is set if the run was canceled, and would forget that.
	Uncancels bool `msgpack:",omitempty"`
	// QueueAge is set if nothing runs before its queue has taken the instance back.
	QueueAge QueueAge `msgpack:",omitempty"`
	// Plan is set even if the rewind is refused. For an instance that still claims its steps, nothing else is set.
	Plan *Plan `msgpack:",omitempty"`
	// Unread says why the plan of a restart or a fork is missing, or lacks steps that would run again.
	Unread string `msgpack:",omitempty"`
	// Events is how many a fork gets, and Shared names the first steps among them that may have acted. InSaga is set if
	// the history shows a saga, which may undo these.
	Events int64    `msgpack:",omitempty"`
	Shared []string `msgpack:",omitempty"`
	InSaga bool     `msgpack:",omitempty"`
}

// UnknownSteps stands for undone steps that no history names.
const UnknownSteps = "steps that are not known"

// RefuseUnnoted adds the objection of a forecast that needs notes, and returns its text; or "". Nodes of release 0.6
// expect that of each other, so both the leader and the node that asks it call this.
func (f *RewindForecast) RefuseUnnoted(of InstanceID, choice Undone) string {
	if !f.NeedsNotes || choice.Choice() == KeepUndone {
		return ""
	}
	f.Undone = []UndoneStep{{Instance: of, Step: UnknownSteps}}
	f.Plan.Object(ObjectionUndone)
	f.Plan.KeepOnly = true
	return "its history is too old to say whether a saga has undone steps, and its local activities may run again; check the effects by hand and use --undone keep"
}

// MaxWantedChildren is how many children a [RewindForecast] lists.
const MaxWantedChildren = 1000

// WantedChild is a child that its parent wants again after a rewind.
type WantedChild struct {
	Parent, ID  InstanceID
	Name        string
	Conditional bool // as in [Rerun]
	// MustExist is set if it may have run. A new start would repeat its effects.
	MustExist bool `msgpack:",omitempty"`
	// Canceled is set if its parent has asked it to end.
	Canceled bool `msgpack:",omitempty"`
	// TakenIn is set if it has failed because an ID was taken. That execution of the parent has got
	// the failure, for the decision TakenTask.
	TakenIn   ExecutionID `msgpack:",omitempty"`
	TakenTask int32       `msgpack:",omitempty"`
	// Point is where it goes back to; nil: to its failure, if it has one. Task is the number of its step, in AllChildren.
	Point *ChildPoint `msgpack:",omitempty"`
	Task  int32       `msgpack:",omitempty"`
}

// WasKeptOutBy reports whether the child never began because of the run that has its ID. parent is that of this run.
func (c WantedChild) WasKeptOutBy(parent *ParentInstance) bool {
	return c.TakenIn != "" && parent != nil && (parent.Execution != c.TakenIn || parent.TaskID != c.TakenTask)
}
