package history

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/internal/actions"
)

// Change is what a job does to each orchestration that fits a [Filter].
type Change struct {
	// Action is cancel, terminate, raise, suspend, resume, rewind, restart, fork, purge, let-fail, retry or resolve.
	Action Action `json:"action"`
	Reason string `json:"reason,omitempty"`
	// Recursive changes the sub-orchestrations, too. [Purge] needs it for that. It is the default for
	// [Terminate] and [Suspend].
	Recursive bool `json:"recursive,omitempty"`
	// WithoutChildren lets the sub-orchestrations run on. It is for [Terminate] and [Suspend].
	WithoutChildren bool `json:"withoutChildren,omitempty" msgpack:"-"`
	// Event and Data are the event for [Raise]. For [Resolve], Data is the result; without that, Reason is the error.
	Event string      `json:"event,omitempty"`
	Data  JSONPayload `json:"data,omitzero"`
	// NewIDs starts the orchestrations again under new IDs. It is for [Restart].
	NewIDs bool `json:"newIds,omitempty"`
	// Undone says what happens to steps that a saga has undone. It is for [Rewind] and [Fork]. For these and for
	// [Restart], it also says whether work may be repeated; see [Undone.AllowRepeats].
	Undone Undone `json:"undone,omitempty" msgpack:",omitempty"`
	// Guard has the operator's choices for a [Rewind], or the point of a [Fork]; nil: there are none.
	Guard *Guard `json:"guard,omitempty" msgpack:",omitempty"`
	// Activity is the name for [RetryNow] and [Resolve]. The node takes it from the filter of the job.
	Activity string `json:"activity,omitempty" msgpack:",omitempty"`
}

// Action is the kind of a [Change]: the name of the command that does the same to one orchestration. The
// names are stored.
type Action string

// The actions of jobs.
const (
	Cancel    Action = "cancel"
	Terminate Action = "terminate"
	Raise     Action = "raise"
	Suspend   Action = "suspend"
	Resume    Action = "resume"
	Rewind    Action = "rewind"
	Restart   Action = "restart"
	Fork      Action = "fork"
	Purge     Action = "purge"
	LetFail   Action = "let-fail"
	// In a job, these two are for the activities that have failed, and wait for their next attempt or a repair.
	RetryNow Action = "retry"
	Resolve  Action = "resolve"
)

// JobActions returns the actions of jobs, sorted by name.
func JobActions() []Action {
	var all []Action
	for _, a := range actions.Table {
		all = append(all, Action(a.Name))
	}
	slices.Sort(all)
	return all
}

// WithDefaults returns the change that a caller means. A stored job has that, and takes Recursive as it is.
func (c Change) WithDefaults() Change {
	c.Recursive = c.Recursive || actions.Of(c.Action).Family && !c.WithoutChildren
	return c
}

// Fits reports whether the change does something to an orchestration with the given status.
func (c Change) Fits(s Status) bool {
	if c.Action == Rewind { // without a point, it goes back to where the run went wrong
		return c.HasPoint() || s.Ended() && s != Completed
	}
	return c.NewIDs || slices.Contains(actions.Of(c.Action).Statuses, s.String())
}

// HasPoint reports whether the change names the step to which a run goes back.
func (c Change) HasPoint() bool { return c.Guard != nil && c.Guard.From != "" }

// Validate reports what is wrong with a change.
func (c Change) Validate() error {
	uses := actions.Of(c.Action)
	switch {
	case uses.Name == "":
		var names []string
		for _, a := range JobActions() {
			names = append(names, string(a))
		}
		return fmt.Errorf("%q is not an action; use one of %s", c.Action, strings.Join(names, ", "))
	case uses.Event && c.Event == "":
		return fmt.Errorf("%s needs the name of an event", c.Action)
	case uses.Outcome && (c.Data == nil) == (c.Reason == ""):
		return fmt.Errorf("%s needs either a result, or the text of an error", c.Action)
	case !uses.Event && (c.Event != "" || c.Data != nil && !uses.Outcome):
		return fmt.Errorf("%s takes no event", c.Action)
	case !uses.Recursive && c.Recursive:
		return fmt.Errorf("%s cannot change sub-orchestrations", c.Action)
	case !uses.Family && c.WithoutChildren:
		return fmt.Errorf("%s has no choice to leave the sub-orchestrations out", c.Action)
	case c.Recursive && c.WithoutChildren:
		return fmt.Errorf("%s cannot both change the sub-orchestrations and leave them out", c.Action)
	case !uses.NewIDs && c.NewIDs:
		return fmt.Errorf("%s takes no new IDs", c.Action)
	case !uses.Rewinds && c.Undone != "", c.Action == Restart && c.Undone.Choice() != "":
		return fmt.Errorf("%s takes no choice for undone steps", c.Action)
	case c.Action == Fork:
		return cmp.Or(c.Undone.Validate(), validateFork(c.Guard.With()), ValidateReason(c.Reason))
	case c.Action != Rewind && c.Guard != nil && !(c.Action == Restart && reflect.ValueOf(*c.Guard).IsZero()):
		return fmt.Errorf("%s takes no decisions for steps", c.Action)
	}
	return cmp.Or(c.Undone.Validate(), c.Guard.Validate(), ValidateReason(c.Reason))
}

// PickEvent is only for the [Fork] of one orchestration: [Guard].From is the position of its last event, from 1.
const PickEvent Pick = "event"

// validateFork checks a copy of a fork's guard.
func validateFork(g *Guard) error {
	if g.WithParents || slices.ContainsFunc(g.Decisions, func(d Decision) bool { return d.Choice != Redo }) {
		return fmt.Errorf("a fork runs all later steps again, so it takes only a point, and %s for undone steps", Redo)
	}
	if g.Pick == PickEvent {
		if n, err := strconv.Atoi(g.From); err != nil || n < 1 {
			return fmt.Errorf("there is no event %s; the first one is 1", Shorten(g.From, 100))
		}
		g.Pick = ""
	}
	return g.Validate()
}

// Fitting returns the filter with only those statuses that the change can change. It fails if none is left,
// or if the change is not valid. A rewind takes only failed orchestrations, unless it has a point or the filter has
// statuses. With a filter for [WaitsForDecision], it decides for running ones. A tag alone selects no children,
// except for a purge.
func (c Change) Fitting(f Filter) (Filter, error) {
	if err := c.Validate(); err != nil {
		return f, err
	}
	action := actions.Of(c.Action)
	if action.OnlyParked && f.WaitsFor == "" {
		f.WaitsFor = WaitsForCode.String()
	}
	if w, _ := ParseWait(f.WaitsFor); action.Activities && w.Kind != WaitsForActivity {
		return f, fmt.Errorf("%s needs the filter --waits-for activity:NAME", c.Action)
	}
	if c.Action == Fork && (!c.HasPoint() || c.Guard.Pick == PickEvent) {
		return f, errors.New("name the step at which the forks begin")
	}
	if (c.Action == Restart || c.Action == Fork) && f.Parent == "" { // a parent repeats its children
		f.TopLevel = true
	}
	if f.SelectsByTagOnly() && c.Action != Purge { // children inherit tags, but only their parent knows what they expect
		f.TopLevel = true
	}
	if c.NewIDs { // the old orchestration stays as it is
		return f, nil
	}
	fits := c.Fits
	if c.OnlyDecides(f) {
		fits = func(s Status) bool { return s == Running }
	} else if c.Action == Rewind && !c.HasPoint() && len(f.Status) == 0 {
		f.Status = []Status{Failed}
	}
	unfit := func(s Status) bool { return !fits(s) }
	possible := slices.DeleteFunc([]Status{Pending, Running, Suspended, Completed, Failed, Canceled, Terminated}, unfit)
	if len(f.Status) == 0 {
		f.Status = possible
	}
	if f.Status = slices.DeleteFunc(slices.Clone(f.Status), unfit); len(f.Status) > 0 {
		return f, nil
	}
	var names []string
	for _, s := range possible {
		names = append(names, strings.ToLower(s.String()))
	}
	if c.Action == Rewind && !c.OnlyDecides(f) {
		return f, fmt.Errorf("name the step from which to rewind orchestrations with this status; only those that are %s need none", strings.Join(names, ", "))
	}
	return f, fmt.Errorf("%s does not change orchestrations with this status, only those that are %s", c.Action, strings.Join(names, ", "))
}

// OnlyDecides reports whether a job with the filter only gives decisions to runs that were rewound already.
func (c Change) OnlyDecides(f Filter) bool {
	return c.Action == Rewind && f.WaitsFor == WaitsForDecision.String()
}
