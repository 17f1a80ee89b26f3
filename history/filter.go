package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/reprise-run/reprise/internal/parse"
)

// Filter selects orchestrations of a task hub. An orchestration must fit every field that is set; the
// zero value selects all.
type Filter struct {
	Status   []Status          `json:"status,omitempty"` // any of these
	Name     string            `json:"name,omitempty"`
	Version  string            `json:"version,omitempty"`
	IDPrefix InstanceID        `json:"idPrefix,omitempty"`
	Tags     map[string]string `json:"tags,omitempty"` // all of these
	// Parent is the orchestration that started it, or the entity that is told its end.
	Parent InstanceID `json:"parent,omitempty"`
	// TopLevel selects only orchestrations whose parent is no orchestration.
	TopLevel bool `json:"topLevel,omitempty"`
	// WaitsFor is what it waits for: "event:NAME", "update:NAME", "activity:NAME", "entity:ID",
	// "lock:ID", "child", "timer", "code", "capacity", "decision" or "resume". "check" selects those with a [StepToCheck],
	// and "unread" those that have ended with unread events.
	WaitsFor string `json:"waitsFor,omitempty"`
	// Failure selects only failed orchestrations whose failure mentions it; see [Failure.Mentions].
	Failure string `json:"failure,omitempty"`

	Created   Period `json:"created,omitzero"`
	Changed   Period `json:"changed,omitzero"`
	Completed Period `json:"completed,omitzero"` // selects only orchestrations that have ended

	// Where has more conditions on tags; all must hold.
	Where []TagCondition `json:"where,omitempty"`
	// Release selects orchestrations of which this release of your code has run a turn, an attempt or a child. It is a
	// name from worker.WithProgram, or the Program of a node.
	//
	// A run records the release of its last turn, and up to 16 others. They stay through a rewind and continue-as-new.
	// A Go worker without a name counts under the 12 digits that "reprise releases" shows. No release is recorded for
	// entities, other SDKs, nodes without a Program, or an attempt that is lost with its node. A local activity counts
	// as a part of its turn.
	Release string `json:"release,omitempty"`
}

// SelectsByTagOnly reports whether the filter has a tag, and nothing that says which children it means: a name, a parent
// or a wait. A change of many orchestrations then leaves children to their parents.
func (f Filter) SelectsByTagOnly() bool {
	return len(f.Tags)+len(f.Where) > 0 && f.Name == "" && f.Parent == "" && f.WaitsFor == ""
}

// Period is a time from From on, and before To. A zero time is no bound; see [Bound].
type Period struct {
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
}

// periodJSON tells an absent time from the zero time, which a caller must not turn into "no bound" by mistake.
type periodJSON struct {
	From *time.Time `json:"from,omitempty"`
	To   *time.Time `json:"to,omitempty"`
}

// MarshalJSON writes each time that is not zero as a [Bound].
func (p Period) MarshalJSON() ([]byte, error) {
	bound := func(t time.Time) *time.Time {
		if t.IsZero() {
			return nil
		}
		return new(Bound(t).UTC())
	}
	return json.Marshal(periodJSON{bound(p.From), bound(p.To)})
}

// UnmarshalJSON reads each time that is there as a [Bound].
func (p *Period) UnmarshalJSON(data []byte) error {
	bound := func(t *time.Time) time.Time {
		if t == nil {
			return time.Time{}
		}
		return Bound(*t).UTC()
	}
	var form periodJSON
	err := unmarshalKnown(data, &form)
	*p = Period{bound(form.From), bound(form.To)}
	return err
}

// The first and the last bound. Each release takes them for bounds, and each encoding can hold them.
var (
	firstBound = time.Time{}.Add(time.Nanosecond)
	lastBound  = time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
)

// Bound returns a time as a bound of a [Period]. It is never the zero time, which would be no bound. Use it
// for times that come from outside your program:
//
//	filter.Created.To = history.Bound(request.Before) // selects nothing if Before was never set
func Bound(t time.Time) time.Time {
	switch {
	case t.Before(firstBound):
		return firstBound
	case t.After(lastBound):
		return lastBound
	}
	return t
}

// IsZero reports whether the period has no bounds.
func (p Period) IsZero() bool { return p.From.IsZero() && p.To.IsZero() }

// Contains reports whether the period contains t.
func (p Period) Contains(t time.Time) bool {
	return (p.From.IsZero() || !t.Before(p.From)) && (p.To.IsZero() || t.Before(p.To))
}

// GroupBy says how orchestrations are counted.
type GroupBy string

// The groups.
const (
	NotGrouped    GroupBy = ""
	GroupByStatus GroupBy = "status"
	GroupByName   GroupBy = "name"
	// GroupByCause counts orchestrations by what they wait for. One that waits for two things counts
	// in both groups; one that waits for nothing is not counted.
	GroupByCause GroupBy = "cause"
	// GroupByFailure counts failed orchestrations by [Failure.Group]. If there are too many groups, the
	// smallest ones are counted together as [OtherFailures].
	GroupByFailure GroupBy = "failure"
)

// OtherFailures is the group of the failures that have no group of their own.
const OtherFailures = "other failures"

// GroupByTag counts orchestrations by the value of a tag. A group is named "key=value", or [WithoutTag].
func GroupByTag(key string) GroupBy { return GroupBy("tag:" + key) }

// WithoutTag is the group of the orchestrations that lack the tag of [GroupByTag].
const WithoutTag = "without the tag"

// GroupByTagLevel is the format level from which all nodes know [GroupByTag].
const GroupByTagLevel = 8

// Tag returns the key of [GroupByTag].
func (g GroupBy) Tag() (key string, ok bool) { return strings.CutPrefix(string(g), "tag:") }

// Validate reports whether there is such a group.
func (g GroupBy) Validate() error {
	if key, ok := g.Tag(); ok {
		if key == "" {
			return errors.New("the tag to group by has no name; write it as in tag:customer")
		}
		return ValidateTags(map[string]string{key: ""})
	}
	switch g {
	case NotGrouped, GroupByStatus, GroupByName, GroupByCause, GroupByFailure:
		return nil
	}
	return fmt.Errorf("orchestrations cannot be grouped by %.64q; use status, name, cause, failure or tag:KEY", string(g))
}

// ParseStatus reads the name of a status, in upper or lower case. "Cancelled" is [Canceled].
func ParseStatus(text string) (Status, error) {
	var names []string
	for s, name := range statusNames {
		if Status(s) == ContinuedAsNew { // no instance has it
			continue
		}
		if _, err := parse.Word(text, name); err == nil {
			return Status(s), nil
		}
		names = append(names, strings.ToLower(name))
	}
	return 0, fmt.Errorf("%q is not a status; use one of %s", text, strings.Join(names, ", "))
}

// ParsePast reads a time, a date, or an age such as "2h" or "7d". A time that names no zone is in the zone of
// now. The result is a [Bound]. Only an empty text gives the zero time.
func ParsePast(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := parse.Past(text, now)
	if err != nil {
		return time.Time{}, err
	}
	return Bound(at), nil
}
