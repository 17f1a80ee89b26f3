package history

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/internal/pack"
)

// Guard has an operator's choices for a rewind; nil: there are none. Every rewind is guarded: the run must ask again for
// the steps that have acted, before it causes new effects. Otherwise it parks until other code is deployed, or an operator
// decides.
//
// A run that still claims its steps takes further decisions by another rewind.
type Guard struct {
	// From is the step or expired wait to which the run goes back: its number in the [Plan], or its name. A step that has
	// succeeded runs again with a new key. A name that the run lacks is looked for in its sub-orchestrations. Empty: the failure with which the run has ended.
	From string `json:"from,omitempty" msgpack:",omitempty"`
	// Decisions with names also apply to the sub-orchestrations that are rewound with the run.
	Decisions []Decision `json:"decisions,omitempty" msgpack:",omitempty"`
	// Pick says how From names the step. Empty: it is the only failed step or expired wait with that name, or else the
	// only step.
	Pick Pick `json:"pick,omitempty" msgpack:",omitempty"`
	// WithParents rewinds the runs above a sub-orchestration with it, so that they get its new result.
	WithParents bool `json:"withParents,omitempty" msgpack:",omitempty"`
}

// Pick says which step [Guard].From means. The names are stored.
type Pick string

// The picks.
const (
	PickFirst   Pick = "first"   // the first step with that name
	PickLast    Pick = "last"    // the last one
	PickRelease Pick = "release" // From names a release: the first step that it has run
	PickChild   Pick = "child"   // From is the ID of a sub-orchestration: its start
)

// RerunLevel is the format level from which a run of any status can go back to any step; see [Guard.NeedsRerunLevel].
const RerunLevel = 8

// NeedsRerunLevel reports whether the guard has a field or a choice that needs [RerunLevel].
func (g *Guard) NeedsRerunLevel() bool {
	isNew := func(d Decision) bool { return d.Choice == Redo || d.Choice.IsForMessages() }
	return g != nil && (g.Pick != "" || g.WithParents || slices.ContainsFunc(g.Decisions, isNew))
}

// Decision is what an operator has chosen for all steps with a name, or for the one with a number in the [Plan].
type Decision struct {
	Choice Choice `json:"choice"`
	Step   string `json:"step"`
}

// HasNumber reports whether the decision is for one step.
func (d Decision) HasNumber() bool {
	n, err := strconv.ParseUint(d.Step, 10, 31)
	return err == nil && d.Step == strconv.FormatUint(n, 10) && !d.Choice.IsForMessages()
}

// Choice is the kind of a [Decision]. The names are stored, and are those of the command's flags.
type Choice string

// The choices.
const (
	// RunAgain lets a failed or undone step run without waiting for later steps. These stay guarded.
	RunAgain Choice = "run-again"
	// KeepFailure gives the code the old failure of a step, which does not run again.
	KeepFailure Choice = "keep-failure"
	// KeepResult gives the code the old result of a step, even if it asks with another input. It needs a name.
	KeepResult Choice = "keep-result"
	// Ignore lets the run go on, whatever becomes of a step that has acted. The step keeps its result if the code asks
	// with the same input, and acts a second time if it asks with another.
	Ignore Choice = "ignore"
	// Redo runs a step that has succeeded again, with a new key. [Guard].From decides that for its own step.
	Redo Choice = "redo"
	// Deliver gives the code the events and updates with a name again, although they came after a step that is redone.
	// With the name of a sub-orchestration that ran after that step, it lets that one keep its messages and expired waits.
	Deliver Choice = "deliver"
	// Drop withholds them.
	Drop Choice = "drop"
)

// IsForMessages reports whether the choice names events and updates, which have no numbers, and not steps.
func (c Choice) IsForMessages() bool { return c == Deliver || c == Drop }

// Choices returns all choices.
func Choices() []Choice {
	return []Choice{RunAgain, KeepFailure, KeepResult, Ignore, Redo, Deliver, Drop}
}

// opposites cannot both hold for a step.
var opposites = map[Choice]Choice{
	RunAgain: KeepFailure, KeepFailure: RunAgain, KeepResult: Ignore, Ignore: KeepResult, Redo: KeepResult, Deliver: Drop, Drop: Deliver,
}

// maxGuardBytes bounds a guard, which each rewound child gets. A decision counts with decisionBytes besides its name.
const (
	maxGuardBytes = 2 << 10
	decisionBytes = 16
)

// Has reports whether it has exactly this decision. g may be nil, as in all its methods.
func (g *Guard) Has(c Choice, step string) bool {
	return g != nil && slices.Contains(g.Decisions, Decision{c, step})
}

// Chooses reports whether a choice holds for a step. A decision for its number beats one for its name.
func (g *Guard) Chooses(c Choice, number int32, name string) bool {
	if g == nil || len(g.Decisions) == 0 {
		return false
	}
	n := strconv.Itoa(int(number))
	return g.Has(c, n) || g.Has(c, name) && !g.Has(opposites[c], n)
}

// With returns a copy with more decisions. Each replaces an earlier one that contradicts it.
func (g *Guard) With(more ...Decision) *Guard {
	with := &Guard{}
	if g != nil {
		*with = *g
		with.Decisions = slices.Clone(g.Decisions)
	}
	for _, d := range more {
		replaced := func(old Decision) bool { return old == d || old == Decision{opposites[d.Choice], d.Step} }
		with.Decisions = append(slices.DeleteFunc(with.Decisions, replaced), d)
	}
	return with
}

// ForChildren returns the guard of the sub-orchestrations. It is never nil.
func (g *Guard) ForChildren() *Guard {
	return &Guard{Decisions: slices.DeleteFunc(g.With().Decisions, Decision.HasNumber)}
}

// Validate reports what is wrong with a guard.
func (g *Guard) Validate() error {
	if g == nil {
		return nil
	}
	switch {
	case !slices.Contains([]Pick{"", PickFirst, PickLast, PickRelease, PickChild}, g.Pick):
		return fmt.Errorf("there is no pick %q; use %s, %s or %s", Shorten(string(g.Pick), 100), PickFirst, PickLast, PickRelease)
	case g.Pick != "" && g.From == "":
		return fmt.Errorf("the pick %s needs a name to go back to", g.Pick)
	}
	bytes := len(g.From)
	for _, d := range g.Decisions {
		bytes += len(d.Step) + decisionBytes
	}
	if bytes > maxGuardBytes {
		return fmt.Errorf("the decisions of the rewind have %d bytes; at most %d are allowed", bytes, maxGuardBytes)
	}
	for _, d := range g.Decisions {
		switch opposite, known := opposites[d.Choice]; {
		case !known:
			return fmt.Errorf("there is no choice %q for a step; use one of %s", Shorten(string(d.Choice), 100), Choices())
		case d.Step == "" && d.Choice.IsForMessages():
			return fmt.Errorf("%s needs the name of an event or an update", d.Choice)
		case d.Step == "", d.Choice == KeepResult && d.HasNumber():
			return fmt.Errorf("%s needs the name of a step", d.Choice)
		case d.Choice == Ignore && d.HasNumber() && slices.ContainsFunc(g.Decisions, func(d Decision) bool { return d.Choice == KeepResult }):
			return fmt.Errorf("%s goes by the order of steps, so %s needs a name beside it, and not a number", KeepResult, Ignore)
		case g.Has(opposite, d.Step):
			return fmt.Errorf("%s and %s contradict each other for %q; choose one", d.Choice, opposite, d.Step)
		}
	}
	return nil
}

func (g *Guard) fields(c *pack.Codec) {
	c.Array(pack.Count(2, g.Pick != "", g.WithParents), 2, 3, 4)
	pack.Text(c, &g.From)
	list(c, &g.Decisions)
	pack.Text(c, &g.Pick)
	c.Bool(&g.WithParents)
}

func (d *Decision) fields(c *pack.Codec) {
	c.Array(2)
	pack.Text(c, &d.Choice)
	pack.Text(c, &d.Step)
}
