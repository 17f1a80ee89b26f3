package replay

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/schedule"
)

// Report says which open instances and entities do not fit a program.
type Report struct {
	// Instances is how many were replayed.
	Instances int
	// Entities is how many states of entities were decoded.
	Entities int
	// Schedules is how many were checked, because they name a version.
	Schedules int
	// WouldPark is how many of all these the program cannot continue, without those that are parked already.
	// If it is 0, the program makes nothing worse.
	WouldPark int
	// Skipped is how many more were not replayed, because they are parked with code that did not return.
	Skipped int
	// panicked is how many of those that fit are parked for a panic. It came after the end of their history, so a
	// replay cannot show whether the program repairs it.
	panicked int
	// Mismatches has each difference once. Those of parked instances come last.
	Mismatches []Mismatch
}

// Mismatch is one difference between a program and the histories of some instances.
type Mismatch struct {
	Name, Version string // of the orchestrator, or "@name" for an entity
	// Err is what happens to the example. A *[history.NondeterminismError] has the recorded step, the
	// step that the code decides now, and the source line. Otherwise it is [ErrUnbound] or [ErrStuck].
	// For an entity, it says why the state cannot be decoded. After ErrStuck, no more instances of the name are replayed.
	Err error
	// Instances is how many have this mismatch. Example is one of them, in TaskHub.
	Instances int
	TaskHub   history.TaskHub
	Example   history.InstanceID
	// Parked is set if these instances are parked already: the running programs cannot continue them either.
	Parked bool

	key string // with the name, the version and Parked, it tells mismatches apart
}

// maxMismatches is how many mismatches a report lists for parked instances, and how many for the others.
const maxMismatches = 100

// add adds the mismatch of one instance.
func (r *Report) add(m Mismatch) {
	if !m.Parked {
		r.WouldPark++
	}
	listed := 0
	for i, known := range r.Mismatches {
		if known.Parked != m.Parked {
			continue
		}
		listed++
		if known.Name == m.Name && known.Version == m.Version && known.key == m.key {
			if m.Example < known.Example { // so that two runs give the same report
				r.Mismatches[i] = m
			}
			r.Mismatches[i].Instances = known.Instances + 1
			return
		}
	}
	if listed < maxMismatches || errors.Is(m.Err, ErrStuck) {
		r.Mismatches = append(r.Mismatches, m)
	}
}

// sort orders the mismatches by how many instances they would park, the most first.
func (r *Report) sort() {
	harm := func(m Mismatch) int {
		if m.Parked {
			return 0
		}
		return m.Instances
	}
	slices.SortFunc(r.Mismatches, func(a, b Mismatch) int { return cmp.Or(harm(b)-harm(a), cmp.Compare(a.Example, b.Example)) })
}

// String returns the report for people: each mismatch, and then the verdict.
func (r Report) String() string {
	var text strings.Builder
	for _, m := range r.Mismatches {
		fmt.Fprintf(&text, "%v\n\n", m)
	}
	fmt.Fprintf(&text, "Replayed %s", openInstances(r.Instances))
	if r.Entities > 0 {
		fmt.Fprintf(&text, ", and checked the state of %s", entities(r.Entities))
	}
	if r.Schedules > 0 {
		fmt.Fprintf(&text, ", and checked the version of %s", schedules(r.Schedules))
	}
	text.WriteString(". ")
	switch {
	case r.WouldPark > 0:
		fmt.Fprintf(&text, "This program would park %d of them.", r.WouldPark)
	case len(r.Mismatches) > 0:
		text.WriteString("This program fits all that are not parked already.")
	case r.Instances+r.Entities+r.Schedules == 0:
		text.WriteString("There is nothing that this program could park.")
	default:
		text.WriteString("This program fits all of them.")
	}
	if r.panicked > 0 {
		fmt.Fprintf(&text, "\nParked for a panic: %s. A replay cannot show whether this program repairs that.", openInstances(r.panicked))
	}
	if r.Skipped > 0 {
		fmt.Fprintf(&text, "\nNot checked: %s, parked because the code did not return.", openInstances(r.Skipped))
	}
	return text.String()
}

// String returns the mismatch for people, in several lines. It may show the beginning of a payload.
func (m Mismatch) String() string {
	name, fate := m.Name, "would park"
	if m.Version != "" {
		name += " version " + m.Version
	}
	if m.Parked {
		fate = "would stay parked"
	}
	count, example := openInstances(m.Instances), string(m.Example)
	if of, ok := schedule.NameOf(m.Example); ok {
		count, example = "the runs of "+schedules(m.Instances), of
	} else if m.Example.IsEntity() {
		count = entities(m.Instances)
	}
	text := fmt.Sprintf("%s: %s %s, for example %s", name, count, fate, example)
	if m.TaskHub != history.DefaultTaskHub {
		text += " in task hub " + string(m.TaskHub)
	}
	var e *history.NondeterminismError
	if !errors.As(m.Err, &e) {
		return fmt.Sprintf("%s\n  %v", text, m.Err)
	}
	return fmt.Sprintf("%s\n  recorded     %s (event %d)\n  decided now  %s\n  source line  %s",
		text, cmp.Or(e.Recorded, "no further step"), e.EventIndex+1, cmp.Or(e.Decided, "no further step"), e.Site)
}

func openInstances(n int) string {
	if n == 1 {
		return "1 open instance"
	}
	return fmt.Sprintf("%d open instances", n)
}

func schedules(n int) string {
	if n == 1 {
		return "1 schedule"
	}
	return fmt.Sprintf("%d schedules", n)
}

func entities(n int) string {
	if n == 1 {
		return "1 entity"
	}
	return fmt.Sprintf("%d entities", n)
}
