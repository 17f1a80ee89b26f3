package actions

import "slices"

// Action is a row of [Table]. It has actions and statuses as text, because package history imports this one.
type Action struct {
	Name       string   // its history.Action, and its command
	Statuses   []string // of the orchestrations that it changes; a rewind changes others, too, if the caller says so
	OnlyParked bool     // these must also wait for code
	Activities bool     // it changes their failing activities; for one orchestration, the caller names the task instead

	Reason, Event, Outcome, Recursive, NewIDs bool // the fields of history.Change that it uses

	Rewinds bool // it goes back, so it has a plan, and a guard against repeats

	Family bool // it covers the sub-orchestrations, unless the caller says otherwise

	Payloads   bool // each request carries or reads payloads
	Repeatable bool // a second request has no effect
	Danger     bool // the console warns of it
	Admin      bool // it needs the role administer, not only operate

	Unfit  string // follows "It has failed", or another status that does not fit; empty: " already."
	Effect string // of a job, for people
}

var (
	open  = []string{"Pending", "Running", "Suspended"}
	ended = []string{"Completed", "Failed", "Canceled", "Terminated"}
)

// Table has all actions of jobs, in the order of their buttons.
var Table = []Action{
	{Name: "raise", Statuses: open, Event: true, Payloads: true,
		Unfit:  ", and takes no more events.",
		Effect: "Each one gets the event."},
	{Name: "suspend", Statuses: []string{"Pending", "Running"}, Reason: true, Recursive: true, Family: true, Repeatable: true,
		Effect: "Their code stops until you resume them. Events wait meanwhile."},
	{Name: "resume", Statuses: []string{"Suspended"}, Reason: true, Repeatable: true,
		Unfit:  ". Only a suspended orchestration can be resumed.",
		Effect: "Their code runs again, with all that has arrived meanwhile. Those that are suspended with an ancestor wait for that."},
	{Name: "cancel", Statuses: open, Reason: true, Repeatable: true, Danger: true,
		Effect: "Their code is asked to end, and can clean up first."},
	{Name: "terminate", Statuses: open, Reason: true, Recursive: true, Family: true, Repeatable: true, Danger: true,
		Effect: "They end at once. Their code cannot clean up."},
	{Name: "rewind", Statuses: []string{"Failed"}, Reason: true, Rewinds: true, Payloads: true,
		Unfit:  ". Without a failure, a rewind needs the step from which it runs again.",
		Effect: "They go back to their failure. Failed steps run again, and may have acted before."},
	{Name: "restart", Statuses: ended, NewIDs: true, Rewinds: true, Payloads: true, Danger: true,
		Unfit:  ". Restart it under a new ID, or terminate it first.",
		Effect: "Each one runs again from its beginning, with new idempotency keys. Children count only if you select them by their parent."},
	{Name: "fork", Statuses: slices.Concat(open, ended), Rewinds: true, Payloads: true, Danger: true,
		Effect: "Each one stays as it is, and a copy with a new ID runs on from the step. Children count only if you select them by their parent."},
	{Name: "purge", Statuses: ended, Recursive: true, Repeatable: true, Danger: true, Admin: true,
		Unfit:  ". Only an orchestration that has ended can be purged.",
		Effect: "They are deleted with their histories, and their IDs can be used again."},
	{Name: "let-fail", Statuses: open, OnlyParked: true, Danger: true,
		Effect: "Those that are parked for a panic, or for the nondeterminism error of an SDK, fail. Their sagas undo their steps. In TypeScript and Python, catch, except and finally run no steps."},
	{Name: "retry", Statuses: open, Activities: true, Repeatable: true,
		Effect: "Their activities that have failed, and wait for another attempt or a repair, are tried now."},
	{Name: "resolve", Statuses: open, Activities: true, Outcome: true, Payloads: true, Danger: true,
		Effect: "Their activities that have failed, and wait for another attempt or a repair, end with this outcome."},
}

// Of returns the row of an action; the zero value if it has none.
func Of[Name ~string](name Name) Action {
	for _, a := range Table {
		if a.Name == string(name) {
			return a
		}
	}
	return Action{}
}
