package history

// Preview says what an action would do to one instance now. Its texts are sentences for people.
type Preview struct {
	// Refusal says why the action is not possible, or would change nothing. Empty: it is possible. If the
	// caller only lacks a role, the other fields are set, too.
	Refusal string `json:"refusal,omitempty"`
	// ShortRefusal is set if the plan has objections. It says the same without the flags of the command.
	ShortRefusal string   `json:"shortRefusal,omitempty" msgpack:"-"`
	Consequences []string `json:"consequences,omitempty"`
	// Losses are those consequences of a purge that a person should also see without a dry run.
	Losses []string `json:"losses,omitempty" msgpack:"-"`
	// RunsAgain are the first [MaxReruns] activities that a rewind runs again, also in sub-orchestrations.
	// MoreRunAgain counts the others.
	RunsAgain    []Rerun `json:"runsAgain,omitempty"`
	MoreRunAgain int     `json:"moreRunAgain,omitempty"`
	// Incomplete is set if the action may reach more than is listed and counted. A consequence says why.
	Incomplete bool `json:"incomplete,omitempty"`
	// Undone are steps for which a rewind needs a [Change].Undone; at most [MaxReruns]. A refusal has them, too.
	Undone []UndoneStep `json:"undone,omitempty"`
	// Top is the run above that takes the rewind, because of [Guard].WithParents. The plan begins with its steps.
	Top InstanceID `json:"top,omitempty" msgpack:"-"`
	// Plan is set for a rewind, a restart or a fork, also with a refusal, if the history could be read.
	Plan *Plan `json:"plan,omitempty"`
}

// MaxReruns is how many activities a [Preview] lists.
const MaxReruns = 100

// Rerun is an activity that a rewind runs again.
type Rerun struct {
	Instance InstanceID `json:"instanceId"`
	Activity string     `json:"activity"`
	Task     int32      `json:"taskId"`
	// MayHaveActed is set if an earlier attempt may have had its effect.
	MayHaveActed bool `json:"mayHaveActed"`
	// Conditional is set if the code called the activity after the point to which it goes back. The activity
	// runs again only if the code calls it again: a parallel branch does, but a handler of the failure may not.
	Conditional bool `json:"conditional"`
}
