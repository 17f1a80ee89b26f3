package history

import (
	"strings"
	"time"
)

// Overview says whether anything in a task hub needs a person.
type Overview struct {
	// ByStatus counts the orchestrations. The keys are those of [Status.String].
	ByStatus map[string]int64 `json:"byStatus"`
	// Troubles has at most 50 groups besides those of preflight, the worst first. It is only empty if nothing
	// was left unchecked.
	Troubles []Trouble `json:"troubles,omitempty"`
	// MoreTroubles is how many further groups were found.
	MoreTroubles int `json:"moreTroubles,omitempty"`
	// Waits has the 10 largest groups of orchestrations that wait for something ordinary. In a large task
	// hub, the counts are lower bounds.
	Waits []WaitCount `json:"waits,omitempty"`
	// NodeProblems say which nodes are down, or have a full disk, a wrong clock or a damaged replica.
	// They also say how many requests for the task hub were refused under load.
	NodeProblems []string `json:"nodeProblems,omitempty"`
	// LastHour has [TrendMinutes] minutes, the current one last.
	LastHour []Minute `json:"lastHour,omitempty"`
}

// WaitCount says how many orchestrations wait for the same.
type WaitCount struct {
	WaitsFor string `json:"waitsFor"` // as in [Filter]
	Count    int64  `json:"count"`
}

// OnlyAccepted reports whether it counts those that accept an update. They may wait for something else meanwhile.
func (w WaitCount) OnlyAccepted() bool {
	return strings.HasPrefix(w.WaitsFor, WaitsForUpdate.String()+":")
}

// The kinds of a [Trouble], the worst first.
const (
	TroubleMismatch  = "mismatch"  // the code does not fit the history
	TroubleUnbound   = "unbound"   // no node or worker runs the code, or its local activity
	TroubleStuck     = "stuck"     // the code panics, does not return or ends the process, its codec fails, or its decisions cannot be recorded
	TroubleDecision  = "decision"  // rewound orchestrations need a decision; see [Guard]
	TroubleCapacity  = "capacity"  // there is no room on the disks, in an entity, between partitions or for an activity
	TroublePreflight = "preflight" // new code has not passed preflight; Count is that of its nodes or Go workers
	TroubleCanary    = "canary"    // the canary, which Name names, has stopped itself or is misnamed; Count is 1
	TroubleSchedule  = "schedule"  // the schedule that Name names differs from its code; Count is 1
	TroubleActivity  = "activity"  // an activity or a called operation keeps failing, or no node runs the activity
	TroubleLock      = "lock"      // a long wait for a locked entity
	TroubleSkipped   = "skipped"   // orchestrations have skipped an event that did not fit, and still wait for it
	TroubleHeld      = "held"      // work waits for a paused queue or a held limiter, which Name names
	TroubleDropped   = "dropped"   // a release has dropped fields of entities' states, or of an activity's input
	TroubleToCheck   = "check"     // orchestrations have a [StepToCheck]
	TroubleFailed    = "failed"    // orchestrations have failed
	TroubleSuspended = "suspended" // orchestrations are suspended
	TroubleUnchecked = "unchecked" // there were too many instances to look at each; they may all be well
)

// Trouble is a group of instances that need a person for the same reason. An instance can be in several
// groups.
type Trouble struct {
	Kind string `json:"kind"`
	// Title is a short fragment without the count.
	Title string `json:"title"`
	// Detail says more about the example: its last error, or who holds the lock.
	Detail string `json:"detail,omitempty"`
	// Code, Subject and NeedsPerson are those of the example's [Cause]. They are set for parked or unbound work, and
	// for activities that wait for room or a key.
	Code        string `json:"code,omitempty" msgpack:",omitempty"`
	Subject     string `json:"subject,omitempty" msgpack:",omitempty"`
	NeedsPerson bool   `json:"needsPerson,omitempty" msgpack:"-"`
	// Name is that of the orchestrator or activity, "@name" for the code of entities, or the ID of the entity
	// for which the group waits.
	Name    string `json:"name,omitempty"`
	Version string `json:"version,omitempty"`
	// Activity is the one whose failure has ended the orchestrations; empty: none, or not the same.
	Activity string `json:"activity,omitempty" msgpack:",omitempty"`
	// Recorded, Decided and Site describe a mismatch; see [MismatchIn].
	Recorded string `json:"recorded,omitempty"`
	Decided  string `json:"decided,omitempty"`
	Site     string `json:"site,omitempty"`

	Count   int64 `json:"count"`
	AtLeast bool  `json:"atLeast"` // there may be more
	// Oldest is a time since when the trouble has lasted. It may have begun earlier. Zero: it is not known.
	Oldest time.Time `json:"oldest,omitzero"`
	// Example is one of the instances. Empty: none was read.
	Example InstanceID `json:"example,omitempty"`
	// Entities is set if the instances are entities. No filter lists these.
	Entities bool `json:"entities,omitempty"`
	// Filter lists the group. Exact is set if it selects nothing else at this moment.
	Filter Filter `json:"filter"`
	Exact  bool   `json:"exact"`
}

// CodeUse says how many orchestrations still need a version of an orchestrator.
type CodeUse struct {
	Name string `json:"name"`
	// Version is that of the instances. A function with another version, or with none, may run them.
	Version string `json:"version"`
	// Open counts those that have not ended, Parked those of them that wait for code.
	Open   int64 `json:"open"`
	Parked int64 `json:"parked"`
	// AtLeast is set in all rows of a name if not all its instances were read. Then there may be more of
	// any version, even of one without a row.
	AtLeast bool `json:"atLeast"`
	// Workers counts the connected workers that run it.
	Workers int `json:"workers,omitempty" msgpack:"-"`
	// Edition2 counts the open ones whose history records their rules. NoEdition counts the others that have not begun,
	// or whose code is not in Go. Use [CodeUse.OldRules] for the rest.
	Edition2  int64 `json:"recordsRules,omitempty" msgpack:",omitempty"`
	NoEdition int64 `json:"needsNoRules,omitempty" msgpack:",omitempty"`
	// Schedules counts the schedules that will start it, also paused ones.
	Schedules int64 `json:"schedules,omitempty" msgpack:"-"`
}

// OldRules returns how many of the open runs are Go runs that began under old rules. Each keeps them until it ends or
// continues as new.
func (u CodeUse) OldRules() int64 { return max(u.Open-u.Edition2-u.NoEdition, 0) }
