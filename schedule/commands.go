package schedule

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// Command is what a client asks a schedule to do. It is the JSON input of the operation "change".
type Command struct {
	Request string    `json:"request"` // the ID of the request
	Action  Action    `json:"action"`
	Spec    *Spec     `json:"spec,omitempty"`   // of [Create], [Replace] and [Declare]
	Reason  string    `json:"reason,omitempty"` // of [Pause]
	From    time.Time `json:"from,omitzero"`    // of [Backfill]: from here
	To      time.Time `json:"to,omitzero"`      // of [Backfill]: up to here, included
	Again   bool      `json:"again,omitempty"`  // of [Backfill]: also times that have run
	// DryRun lets a backfill only say how many times would run.
	DryRun bool `json:"dryRun,omitempty"`
	Run    Run  `json:"run,omitzero"` // of [Reserve] and [Unreserve]: its time and its instance
	// After is the ID of [State.LastCompleted] on which a [Reserve] depends; nil: on none.
	After *history.InstanceID `json:"after,omitempty"`
	// Release makes a [Declare]. The node adds Gone: those of [State].Releases that do not run, or are a canary.
	Release string   `json:"release,omitempty"`
	Gone    []string `json:"gone,omitempty"`
}

// Action is what a [Command] does.
type Action string

// The actions.
const (
	Create   Action = "create"
	Replace  Action = "replace" // creates the schedule if it does not exist
	Pause    Action = "pause"
	Resume   Action = "resume"
	Trigger  Action = "trigger"
	Backfill Action = "backfill"
	Delete   Action = "delete"
	Declare  Action = "declare" // like Replace, but for code; see [Declaration]
	Reset    Action = "reset"   // lets the code replace an operator's change

	// Only nodes ask for these, around a rewind, a restart or a fork; see reopen.go.
	Reserve   Action = "reserve"
	Unreserve Action = "unreserve"
)

// Creates reports whether the action has a spec, and creates the schedule if it does not exist.
func (a Action) Creates() bool { return a == Create || a == Replace || a == Declare }

// Answer is what became of a [Command]. The state keeps the last ones, so that the node that sent the
// command can read it.
type Answer struct {
	Request  string             `json:"request"`
	Error    string             `json:"error,omitempty"`    // empty: done
	Exists   bool               `json:"exists,omitempty"`   // of [Create]: a schedule with that name exists
	Instance history.InstanceID `json:"instance,omitempty"` // of [Trigger]: the new orchestration; of [Reserve]: the one that prevents it
	Waits    bool               `json:"waits,omitempty"`    // of [Trigger]: it starts when the run before has ended
	Times    int64              `json:"times,omitempty"`    // of [Backfill]: how many will run
	Changed  bool               `json:"changed,omitempty"`  // of [Declare]: it has created the schedule, or replaced its spec
}
