package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Change is what a job does to each orchestration that fits a [Filter].
type Change struct {
	Action Action
	Reason string `json:",omitempty"`
	// Recursive changes the sub-orchestrations, too. It is for [Terminate] and [Purge].
	Recursive bool `json:",omitempty"`
	// Event and Data are the event for [Raise].
	Event string  `json:",omitempty"`
	Data  Payload `json:",omitempty"`
	// NewIDs starts the orchestrations again under new IDs. It is for [Restart].
	NewIDs bool `json:",omitempty"`
	// Undone says what happens to steps that a saga has undone. It is for [Rewind].
	Undone Undone `json:",omitempty" msgpack:",omitempty"`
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
	Purge     Action = "purge"
	LetFail   Action = "let-fail"
)

// RetryNow ends the back-off of one activity. It has a [Preview], but no job can do it.
const RetryNow Action = "retry"

// actionRule says which orchestrations an action changes, and which fields of a [Change] it uses besides
// the reason.
type actionRule struct {
	of                       []Status
	event, recursive, newIDs bool
}

var (
	live    = []Status{Pending, Running, Suspended}
	ended   = []Status{Completed, Failed, Canceled, Terminated}
	actions = map[Action]actionRule{
		Cancel:    {of: live},
		Terminate: {of: live, recursive: true},
		Raise:     {of: live, event: true},
		Suspend:   {of: []Status{Pending, Running}},
		Resume:    {of: []Status{Suspended}},
		Rewind:    {of: []Status{Failed}},
		Restart:   {of: ended, newIDs: true},
		Purge:     {of: ended, recursive: true},
		LetFail:   {of: live},
	}
)

// JobActions returns the actions of jobs, sorted by name.
func JobActions() []Action { return slices.Sorted(maps.Keys(actions)) }

// Fits reports whether the change does something to an orchestration with the given status.
func (c Change) Fits(s Status) bool {
	if c.Action == RetryNow {
		return !s.Ended()
	}
	return c.NewIDs || slices.Contains(actions[c.Action].of, s)
}

// Validate reports what is wrong with a change.
func (c Change) Validate() error {
	uses, ok := actions[c.Action]
	switch {
	case !ok:
		var names []string
		for _, a := range JobActions() {
			names = append(names, string(a))
		}
		return fmt.Errorf("a job cannot %q orchestrations; use one of %s", c.Action, strings.Join(names, ", "))
	case uses.event && c.Event == "":
		return fmt.Errorf("%s needs the name of an event", c.Action)
	case !uses.event && (c.Event != "" || c.Data != nil):
		return fmt.Errorf("%s takes no event", c.Action)
	case !uses.recursive && c.Recursive:
		return fmt.Errorf("%s cannot change sub-orchestrations", c.Action)
	case !uses.newIDs && c.NewIDs:
		return fmt.Errorf("%s takes no new IDs", c.Action)
	case c.Action != Rewind && c.Undone != "":
		return fmt.Errorf("%s takes no choice for undone steps", c.Action)
	}
	return cmp.Or(c.Undone.Validate(), ValidateReason(c.Reason))
}

// Fitting returns the filter with only those statuses that the change can change. It fails if none is left,
// or if the change is not valid.
func (c Change) Fitting(f Filter) (Filter, error) {
	if err := c.Validate(); err != nil {
		return f, err
	}
	if c.Action == LetFail && f.WaitsFor == "" {
		f.WaitsFor = WaitsForCode.String()
	}
	possible := actions[c.Action].of
	switch {
	case c.NewIDs: // the old orchestration stays as it is
		return f, nil
	case len(f.Status) == 0:
		f.Status = possible
		return f, nil
	}
	f.Status = slices.DeleteFunc(slices.Clone(f.Status), func(s Status) bool { return !slices.Contains(possible, s) })
	if len(f.Status) == 0 {
		var names []string
		for _, s := range possible {
			names = append(names, strings.ToLower(s.String()))
		}
		return f, fmt.Errorf("%s does not change orchestrations with this status, only those that are %s", c.Action, strings.Join(names, ", "))
	}
	return f, nil
}
