//go:build long

package outcomes

import (
	"fmt"
	"slices"
	"strings"
)

// Case is programs that run side by side on one cluster. Each also meets the crashes of the others.
type Case struct {
	With     []Feature
	Programs []Program
}

// Program is an orchestration, and what happens to it.
type Program struct {
	// Number gives the program its name, its partition and the time of its start. Each of a case has another one.
	Number int
	Queued bool
	// Scene is empty if the interpreter runs the steps. With has the options of a scene.
	Scene Feature
	With  []Feature
	Steps []Step
	Then  []Repair
}

// Step is a node in the tree of a program.
type Step struct {
	Do    Feature
	With  []Feature `json:",omitempty"`
	Fates []Fate    `json:"-"` // the code does not know them
	Steps []Step    `json:",omitempty"`
	// Path is the name of the step, which [Run] sets.
	Path string
}

// Fate strikes once, when its step first comes to a moment.
type Fate struct {
	Do Feature
	At Moment
	// N chooses the delay and the node, or how many calls of the codec succeed first.
	N int
}

// Moment is a point in the life of a step.
type Moment string

// The moments.
const (
	Acted   Moment = "Acted"   // the effect has just happened
	Reached Moment = "Reached" // in the turn that starts the step
	Passed  Moment = "Passed"  // in the turn that sees its outcome
	Began   Moment = "Began"   // an attempt has begun
	Sent    Moment = "Sent"    // a caller is about to send the step of a scene
	Undone  Moment = "Undone"  // the undo has just had its effect
	Rewound Moment = "Rewound" // the operator is about to send a rewind
	Decided Moment = "Decided" // the operator is about to send a decision
	Again   Moment = "Again"   // the effect has just happened, after a repair
)

// Repair is an action of an operator.
type Repair struct {
	Do Feature
	// Back is how many tenths of the history a fork leaves out. For RewindFrom, it chooses the step, and for a
	// rerun also the decisions and the time.
	Back int
}

// has reports whether the step has one of the features as its kind or as an option.
func (s Step) has(some ...Feature) bool { return slices.Contains(some, s.Do) || overlap(s.With, some) }

func overlap(a, b []Feature) bool {
	return slices.ContainsFunc(a, func(f Feature) bool { return slices.Contains(b, f) })
}

// named returns a copy of the steps with paths.
func named(parent string, steps []Step) []Step {
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].Path = fmt.Sprint(parent, ".", i)
		steps[i].Steps = named(steps[i].Path, steps[i].Steps)
	}
	return steps
}

// under reports whether a path is that of a step, or of one inside it.
func under(path, step string) bool { return path == step || strings.HasPrefix(path, step+".") }

// flat returns the steps and all steps inside them.
func flat(steps []Step) (all []Step) {
	for _, s := range steps {
		all = append(append(all, s), flat(s.Steps)...)
	}
	return all
}

// features lists each use of a feature.
func (p Program) features() (all []Feature) {
	if p.Scene != "" {
		all = append(features{p.Scene}, p.With...)
	}
	if p.Queued {
		all = append(all, Queued)
	}
	for _, s := range flat(p.Steps) {
		all = append(append(all, s.Do), s.With...)
		for _, f := range s.Fates {
			all = append(all, f.Do)
		}
	}
	for _, r := range p.Then {
		all = append(all, r.Do)
	}
	return all
}

func (p Program) has(some ...Feature) bool { return overlap(p.features(), some) }

func (c Case) features() []Feature {
	all := slices.Clone(c.With)
	for _, p := range c.Programs {
		all = append(all, p.features()...)
	}
	return all
}

func (c Case) has(f Feature) bool { return slices.Contains(c.features(), f) }

// String returns the case as a Go expression.
func (c Case) String() string {
	return "Case" + literal(inline("With: []Feature", c.With), lines("Programs: []Program", c.Programs))
}

// String returns the program as an element of a Go slice.
func (p Program) String() string {
	return literal(field("Number", p.Number), field("Queued", p.Queued), field("Scene", p.Scene), inline("With: []Feature", p.With),
		inline("Then: []Repair", p.Then), lines("Steps: []Step", p.Steps))
}

// String returns the step as an element of a Go slice.
func (s Step) String() string {
	return literal(field("Do", s.Do), inline("With: []Feature", s.With), inline("Fates: []Fate", s.Fates), lines("Steps: []Step", s.Steps))
}

// String returns the fate as an element of a Go slice.
func (f Fate) String() string { return literal(field("Do", f.Do), field("At", f.At), field("N", f.N)) }

// String returns the repair as an element of a Go slice.
func (r Repair) String() string { return literal(field("Do", r.Do), field("Back", r.Back)) }

func literal(fields ...string) string {
	return "{" + strings.Join(slices.DeleteFunc(fields, func(f string) bool { return f == "" }), ", ") + "}"
}

func field[T comparable](name string, v T) string {
	if v == *new(T) {
		return ""
	}
	return fmt.Sprintf("%s: %v", name, v)
}

func inline[T any](head string, items []T) string {
	if len(items) == 0 {
		return ""
	}
	var texts []string
	for _, item := range items {
		texts = append(texts, fmt.Sprint(item))
	}
	return head + literal(texts...)
}

func lines[T any](head string, items []T) string {
	if len(items) == 0 {
		return ""
	}
	text := head + "{"
	for _, item := range items {
		text += strings.ReplaceAll(fmt.Sprintf("\n%v,", item), "\n", "\n\t")
	}
	return text + "\n}"
}
