package api

import "github.com/reprise-run/reprise/history"

// RewindSummary sums up the plans of many rewinds. Its numbers count orchestrations, except those of steps.
type RewindSummary struct {
	Checked int64 `json:"checked"`
	// WithParent counts those that are left to a parent that fits the filter, too. Below, only that parent counts.
	WithParent int64 `json:"withParent,omitempty"`
	// InBatch counts the parts and items of batches that are skipped, because only their batch runs them again.
	InBatch int64 `json:"inBatch,omitempty"`
	// Missing counts those that are skipped, because they have no such step.
	Missing int64 `json:"missing,omitempty"`
	// Accepted counts those that would be changed, at once or when another run of their schedule has ended.
	Accepted int64 `json:"accepted"`
	// Undone counts the orchestrations with undone steps, and Refused those of them whose rewind would be refused.
	Undone  int64 `json:"undone"`
	Refused int64 `json:"refused"`
	// NeedRepeats counts all whose rewind would be refused only because repeats are not allowed.
	NeedRepeats int64 `json:"needRepeats,omitempty"`
	// Objected counts all whose plan has objections, and Objections those with each code.
	Objected   int64                       `json:"objected,omitempty"`
	Objections map[history.Objection]int64 `json:"objections,omitempty"`
	// Examples has for each code the ID of one orchestration, and why that would be refused.
	Examples map[history.Objection]string `json:"examples,omitempty"`
	// Stops counts the accepted ones that have not ended, and would be stopped first.
	Stops int64 `json:"stops,omitempty"`
	// MayPark counts the others that have a step which may need a decision.
	MayPark int64 `json:"mayPark,omitempty"`
	// Uncancels counts those without objections that would forget a cancellation.
	Uncancels int64 `json:"uncancels,omitempty"`
	// Parked is set if any of the runs is parked.
	Parked bool `json:"parked,omitempty"`
	// Steps has up to [history.MaxPlannedSteps] groups: those that need a decision, that run, that are dropped and that
	// are kept, each with the largest first. MoreSteps counts the steps that are in none.
	Steps     []StepGroup `json:"steps,omitempty"`
	MoreSteps int64       `json:"moreSteps,omitempty"`
	// Unused are the decisions that apply to no step of any plan.
	Unused []history.Decision `json:"unused,omitempty"`
}

// Plan returns a plan with a step for each group, and with the objections that a choice may overcome.
func (s *RewindSummary) Plan() *history.Plan {
	sum := &history.Plan{Stage: history.PlanProposed, Unused: s.Unused, MoreSteps: int(s.MoreSteps)}
	if s.Parked {
		sum.Stage = history.PlanParked
	}
	for o := range s.Objections {
		if o != history.ObjectionImpossible && o != history.ObjectionDisplaced {
			sum.Object(o)
		}
	}
	for _, g := range s.Steps {
		sum.Steps = append(sum.Steps, g.Step())
	}
	return sum
}

// StepGroup stands for all steps with the same name, outcome, fate and reason.
type StepGroup struct {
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
func (g StepGroup) Step() history.PlannedStep {
	return history.PlannedStep{Instance: g.Example, Number: history.NoID, Kind: g.Kind, Name: g.Name, Before: g.Before, Fate: g.Fate, Reason: g.Reason, Choices: g.Choices}
}
