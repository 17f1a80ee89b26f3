package bulkrewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// Result is the answer of [Count]. Its numbers count orchestrations, except those of steps.
type Result struct {
	Checked int64 `json:"checked"`
	// WithParent counts those that are left to a parent that fits the filter, too. Below, only that parent counts.
	WithParent int64 `json:"withParent,omitempty"`
	// Undone counts the orchestrations with undone steps, and Refused those of them whose rewind would be refused.
	Undone  int64 `json:"undone"`
	Refused int64 `json:"refused"`
	// NeedRepeats counts all whose rewind would be refused only because repeats are not allowed.
	NeedRepeats int64 `json:"needRepeats,omitempty"`
	// Objected counts all whose plan has objections, and Objections those with each code.
	Objected   int64                       `json:"objected,omitempty"`
	Objections map[history.Objection]int64 `json:"objections,omitempty"`
	// MayPark counts the others that have a step which may need a decision.
	MayPark int64 `json:"mayPark,omitempty"`
	// Uncancels counts those without objections that would forget a cancellation.
	Uncancels int64 `json:"uncancels,omitempty"`
	// Parked is set if any of the runs is parked.
	Parked bool `json:"-"`
	// Steps has up to [history.MaxPlannedSteps] groups: those that need a decision, that run, and that are kept, each
	// with the largest first. MoreSteps counts the steps that are in none.
	Steps     []Steps `json:"steps,omitempty"`
	MoreSteps int64   `json:"moreSteps,omitempty"`
	// Unused are the decisions that apply to no step of any plan.
	Unused []history.Decision `json:"unused,omitempty"`

	plans int64
}

// Steps are all steps with the same name, outcome, fate and reason.
type Steps struct {
	Count  int64               `json:"count"`
	Kind   history.StepKind    `json:"kind"`
	Name   string              `json:"name"`
	Before history.StepOutcome `json:"before"`
	Fate   history.StepFate    `json:"plan"`
	Reason history.StepReason  `json:"reason"`
	// Choices are those that would change the fate of any of them.
	Choices []history.Choice `json:"choices,omitempty"`
	// Example is an orchestration with such a step.
	Example history.InstanceID `json:"example"`
}

// Step returns what the steps have in common, for its texts.
func (g Steps) Step() history.PlannedStep {
	return history.PlannedStep{Instance: g.Example, Number: history.NoID, Kind: g.Kind, Name: g.Name, Before: g.Before, Fate: g.Fate, Reason: g.Reason, Choices: g.Choices}
}

func (n *Result) add(preview history.Preview, g *history.Guard) {
	if len(preview.Undone) > 0 {
		if n.Undone++; rewindways.Refused(preview) {
			n.Refused++
		}
	}
	p := preview.Plan
	if p == nil {
		return
	}
	if n.plans++; n.plans == 1 {
		n.Unused, n.Objections = slices.Clone(p.Unused), make(map[history.Objection]int64)
	}
	n.Unused = slices.DeleteFunc(n.Unused, func(d history.Decision) bool { return !slices.Contains(p.Unused, d) })
	n.Parked = n.Parked || p.Stage == history.PlanParked
	if p.Uncancels && len(p.Objections) == 0 {
		n.Uncancels++
	}
	for _, code := range p.Objections {
		n.Objections[code]++
	}
	undecided := func(s history.PlannedStep) bool { // the plan of a parked run is from before the decisions
		return s.Fate == history.FateDecide && !slices.ContainsFunc(s.Choices, func(c history.Choice) bool { return g.Chooses(c, s.Number, s.Name) })
	}
	switch {
	case len(p.Objections) > 0:
		if n.Objected++; !slices.ContainsFunc(p.Objections, func(o history.Objection) bool { return !o.Overrulable() }) {
			n.NeedRepeats++
		}
	case slices.ContainsFunc(p.Steps, undecided):
		n.MayPark++
	}
	n.MoreSteps += int64(p.MoreSteps)
	for _, s := range p.Steps {
		n.addStep(s)
	}
	if len(n.Steps) > 10*history.MaxPlannedSteps { // names may contain IDs
		n.orderSteps()
	}
}

func (n *Result) addStep(s history.PlannedStep) {
	i := slices.IndexFunc(n.Steps, func(g Steps) bool {
		return g.Name == s.Name && g.Kind == s.Kind && g.Before == s.Before && g.Fate == s.Fate && g.Reason == s.Reason
	})
	if i < 0 {
		i = len(n.Steps)
		n.Steps = append(n.Steps, Steps{Kind: s.Kind, Name: s.Name, Before: s.Before, Fate: s.Fate, Reason: s.Reason, Example: s.Instance})
	}
	g := &n.Steps[i]
	g.Count++
	for _, choice := range s.Choices {
		if !slices.Contains(g.Choices, choice) {
			g.Choices = append(g.Choices, choice)
		}
	}
}

// orderSteps sorts the groups, and drops those for which there is no room.
func (n *Result) orderSteps() {
	fates := []history.StepFate{history.FateDecide, history.FateRun, history.FateKeep}
	slices.SortStableFunc(n.Steps, func(a, b Steps) int {
		return cmp.Or(slices.Index(fates, a.Fate)-slices.Index(fates, b.Fate), cmp.Compare(b.Count, a.Count))
	})
	room := min(len(n.Steps), history.MaxPlannedSteps)
	for _, g := range n.Steps[room:] {
		n.MoreSteps += g.Count
	}
	n.Steps = n.Steps[:room]
}
