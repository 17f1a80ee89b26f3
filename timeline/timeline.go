package timeline

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// Bounds of a [Timeline].
const (
	MaxRows     = 300
	MaxSegments = 1200
)

// Kinds of rows.
const (
	Activity = "activity"
	Timer    = "timer"
	Child    = "child"
	Event    = "event" // also one that was sent
	Update   = "update"
	Entity   = "entity"
	Lock     = "lock"
	Place    = "place" // the wait to get a place in a queue back
	Mixed    = "mixed" // folded steps that differ in kind or name
)

// States of rows. Failed is a phase, too.
const (
	Open     = "open"
	Done     = "done"
	Failed   = "failed"
	Canceled = "canceled"
	// Unawaited is a child or an operation that goes on without the run. Only its own status tells whether it has ended.
	Unawaited = "unawaited"
	Untaken   = "untaken" // an event or update that has arrived, and that the code has not taken
	Skipped   = "skipped" // an event that the code could not use; the Error of its segment says why
)

// Phases of segments, besides [Failed].
const (
	Queued  = "queued"
	Running = "running"
	BackOff = "back-off"
	Waiting = "waiting" // for an activity: nothing is recorded about this time
)

// Query selects the steps that begin at the positions From to To of the history, both included. Positions count
// from 1; 0 is no bound.
type Query struct {
	From int `json:"from,omitempty"`
	To   int `json:"to,omitempty"`
}

// Timeline says when the steps of an execution ran.
type Timeline struct {
	// Begin and End are those of the execution. If the query has a bound, they are those of the rows.
	Begin time.Time `json:"begin"`
	End   time.Time `json:"end"`
	// Open is set if End is the time of the answer.
	Open bool `json:"open"`
	// Rows are in the order of the history.
	Rows []Row `json:"rows,omitempty"`
	// Totals add up the phases of the selected steps.
	Totals []Total `json:"totals,omitempty"`
	// Slowest are the five steps that took longest, without timers and events. Retried are the five with the most attempts,
	// of RetriedSteps with more than one. They are only set if more than 20 steps are selected.
	Slowest      []Row `json:"slowest,omitempty" msgpack:",omitempty"`
	Retried      []Row `json:"retried,omitempty" msgpack:",omitempty"`
	RetriedSteps int   `json:"retriedSteps,omitempty" msgpack:",omitempty"`

	// The other fields are about the whole history, whatever the query.

	Events int `json:"events"`
	// Failures counts the steps that have failed.
	Failures int `json:"failures"`
	// FirstFailure is the position of the first event with a failure; 0: there is none.
	FirstFailure int `json:"firstFailure,omitempty"`
}

// Row is one step, or several that are folded.
type Row struct {
	Kind string `json:"kind"`
	Name string `json:"name,omitempty"`
	// Target is the child, the entity or the receiver, if all steps have the same.
	Target history.InstanceID `json:"target,omitempty"`
	// Task is the ID of the first step's decision; [history.NoID] for what has arrived.
	Task int32 `json:"task"`
	// Step is the number by which a rewind names a single step. Nil: no rewind can begin here.
	Step *int32 `json:"step,omitempty" msgpack:",omitempty"`
	// Undoes is what a saga undoes with the steps.
	Undoes string `json:"undoes,omitempty" msgpack:",omitempty"`
	// Kept is set if a single step has got its outcome from before a rewind. It ran once, at the time that the row shows.
	Kept bool `json:"kept,omitempty" msgpack:",omitempty"`
	// Attempts is the number of the newest attempt of a single activity.
	Attempts int `json:"attempts,omitempty" msgpack:",omitempty"`
	// From and To are the positions at which the first and the last step begin. As a [Query], they divide a
	// folded row.
	From   int `json:"from"`
	To     int `json:"to"`
	Count  int `json:"count"`
	Failed int `json:"failed"`
	// State of a folded row is the first of open, failed, untaken, skipped, unawaited, done and canceled that any step has.
	State string    `json:"state"`
	Begin time.Time `json:"begin"`
	End   time.Time `json:"end"`
	// Segments of one step follow each other without a gap. A folded row has one for its whole time, and on
	// top of that up to three for failed steps. A segment may take no time.
	Segments []Segment `json:"segments"`
	// OmittedAttempts counts the attempts of a single step that have no segment.
	OmittedAttempts int `json:"omittedAttempts,omitempty"`
	// Panic is the newest one of a single activity that is still retried, with the start of its stack.
	Panic *history.Failure `json:"panic,omitempty" msgpack:",omitempty"`
}

// Segment is a part of a row's time.
type Segment struct {
	Phase string    `json:"phase"`
	Begin time.Time `json:"begin"`
	End   time.Time `json:"end"`
	// Attempt is the attempt that is queued, runs or has failed, or that a back-off follows; 0: none.
	Attempt int    `json:"attempt,omitempty"`
	Node    string `json:"node,omitempty"`
	Release string `json:"release,omitempty"` // see [history.Attempt]
	Error   string `json:"error,omitempty"`
}

// Total is the time in which steps were in a phase.
type Total struct {
	Phase string `json:"phase"`
	// Took is the sum over all steps. Steps that overlap all count.
	Took time.Duration `json:"tookNanoseconds"`
	// Elapsed is for how long at least one step was in the phase.
	Elapsed time.Duration `json:"elapsedNanoseconds,omitempty"`
}
