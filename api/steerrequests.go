package api

import "github.com/reprise-run/reprise/history"

// CancelRequest asks the orchestrator of an instance to end. If the instance has ended already, it
// stays as it is, and the request succeeds.
type CancelRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
}

// TerminateRequest ends an instance without running its code. If the instance has ended
// already, it stays as it is, and the request succeeds.
type TerminateRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   history.Payload
	Recurse  bool // end its children, too
	Identity RequestIdentity
	// Strict fails with [ErrEnded] if the instance has ended. It also leaves an instance alone that is in a
	// critical section, and fails with [ErrNotEnded].
	Strict bool `msgpack:",omitempty"`
}

// SuspendRequest keeps the code of an instance from running until a [ResumeRequest]. An instance that
// has ended stays as it is, and the request succeeds. One that is suspended itself already keeps its reason.
type SuspendRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
	// Recurse also suspends the children that it waits for, at any depth, soon after the answer. It needs
	// [history.FamilyLevel].
	Recurse bool `msgpack:",omitempty"`
}

// ResumeRequest ends the suspension of an instance, also for the children that it covers. Each of them runs again
// unless another suspension holds it. An instance that is not suspended stays as it is, and the request succeeds.
type ResumeRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
}

// RewindRequest lets an instance run on from before its failure, or from the step that its guard names.
type RewindRequest struct {
	Instance InstanceRef
	Run      Run
	Reason   string
	Identity RequestIdentity
	// Undone says what happens to steps that a saga has undone, also in sub-orchestrations.
	Undone history.Undone `msgpack:",omitempty"`
	// Found is set by the node that takes the request.
	Found *RewindFindings `msgpack:",omitempty"`
	// Guard has the decisions of the operator; nil: none. An instance that still claims its steps gets them, too.
	Guard *history.Guard `msgpack:",omitempty"`
}

// RewindFindings is what a leader cannot find out in its loop.
type RewindFindings struct {
	Execution history.ExecutionID // that was looked at
	Refusal   string              // because of another instance, or of its queue
	// Scheduled says that the schedule of the run must hear of the rewind.
	Scheduled bool `msgpack:",omitempty"`
	// Open is set if the run had not ended, so that its parent or its schedule had not heard of it.
	Open bool `msgpack:",omitempty"`
	// Below are the points in its children. Job is the job that asks, if that must not come back to the tree.
	Below []history.ChildPoint `msgpack:",omitempty"`
	Job   history.InstanceID   `msgpack:",omitempty"`
	// Point is [history.EarlierExecution].Point.
	Point string `msgpack:",omitempty"`
}

// RewoundWithParent reports whether a child with this status is rewound when its parent wants it again.
func RewoundWithParent(s history.Status) bool { return s.Ended() && s != history.Completed }

// LetFailRequest lets an instance fail that is parked instead: its code has panicked, or does not fit its history.
// Of an entity, only the operation fails that has panicked.
type LetFailRequest struct {
	Instance InstanceRef
	Run      Run
	Identity RequestIdentity
}

// PurgeRequest deletes an orchestration that has ended, or an entity. It has an identity, like other
// requests, but its own answer is remembered without the name of the instance.
type PurgeRequest struct {
	Instance InstanceRef
	Run      Run
	// Parent is set for a sub-orchestration. An instance that is none of this parent stays.
	Parent history.InstanceID `msgpack:",omitempty"`
	// SparesChecks is set if a filter has selected the instance or its ancestor. Nobody has looked at it then, so it stays
	// if it has steps to check.
	SparesChecks bool `msgpack:",omitempty"`
	// Below is how many instances the caller has purged because they belong to this one. The answer
	// counts them.
	Below    int64
	Identity RequestIdentity
}

// IsChild reports whether the request is for an instance with this parent.
func (r *PurgeRequest) IsChild(parent *history.ParentInstance) bool {
	return r.Parent == "" || parent != nil && parent.Instance == r.Parent
}

// ForecastRequest asks what an action would do to an orchestration.
type ForecastRequest struct {
	Instance InstanceRef
	Action   history.Action
	Event    string // for [history.Raise]
	Task     int32  // for [history.RetryNow]
	NewID    bool   // for [history.Restart]
	// Child is set if a rewind reaches the instance through its parent.
	Child *history.WantedChild
	// Search asks for a rewind whatever the instance does now, and for [history.RewindForecast].AllChildren.
	Search bool `msgpack:",omitempty"`
	// Undone, Found and Guard are as in [RewindRequest].
	Undone history.Undone  `msgpack:",omitempty"`
	Found  *RewindFindings `msgpack:",omitempty"`
	Guard  *history.Guard  `msgpack:",omitempty"`
	// Activity is for [history.Resolve], and selects [Forecast].Failing by name.
	Activity string `msgpack:",omitempty"`
}

// Forecast has the facts for a [history.Preview].
type Forecast struct {
	Instance Instance
	// Obstacle is the text of the error that the action would get although the status fits. Empty: none.
	Obstacle string
	Begun    bool // its code has run
	Awaited  bool // its code waits for the event
	// Activity is the one that would be retried.
	Activity history.Cause
	Rewind   history.RewindForecast
	// Failing are the activities that wait for another attempt, or the first of them if MoreFailing is set.
	Failing     []int32 `msgpack:",omitempty"`
	MoreFailing bool    `msgpack:",omitempty"`
}
