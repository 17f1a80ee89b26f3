package console

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// planTable shows the plan of a rewind, or the sum of several.
type planTable struct {
	Rows []planRow
	More int64
	// Summed is set for many instances. Urgent unfolds the decisions.
	Summed, Urgent bool
	Recorded       bool // see [history.Plan]

	dialog  *visit                // to which the buttons lead
	steps   []history.PlannedStep // of the whole plan, without choices
	offered map[history.Decision]bool
}

type planRow struct {
	history.PlannedStep
	Count     int64  // in a sum
	In        *link  // the sub-orchestration that has the step; in a sum, an example
	From      string // the URL of the rewind from here
	Decisions []option
	parked    bool
}

func newPlanTable(dialog *visit, plan *history.Plan) *planTable {
	t := &planTable{dialog: dialog, steps: slices.Clone(plan.Steps), offered: map[history.Decision]bool{}}
	for i := range t.steps {
		t.steps[i].Choices = nil
	}
	return t
}

// tableOf returns the table for the instance of a dialog.
func tableOf(dialog *visit, plan *history.Plan) *planTable {
	t := newPlanTable(dialog, plan)
	t.Recorded = plan.Recorded
	t.More, t.Urgent = int64(plan.MoreSteps), plan.Stage == history.PlanParked && len(dialog.decided(nil)) == 0 || slices.Contains(plan.Objections, history.ObjectionDecision)
	for _, s := range plan.Steps {
		r := planRow{PlannedStep: s, parked: plan.Stage == history.PlanParked}
		if s.Instance != dialog.id() {
			r.In = &link{string(s.Instance), dialog.Of(s.Instance)}
		} else if there := plan.From != nil && *plan.From == s.Number && s.Fate != history.FateKeep; s.MayBeFrom && !there {
			r.From = dialog.withPoint(fmt.Sprint(s.Number), "")
		}
		t.add(r)
	}
	return t
}

// add adds the row of the plan's next step, with its buttons. A decision is for all steps with a name, so only the
// first of them offers it.
func (t *planTable) add(r planRow) {
	// Every row has its buttons, also before the run parks. So ask as for a parked run in which only this step has choices.
	only := &history.Plan{Stage: history.PlanParked, Steps: slices.Clone(t.steps)}
	only.Steps[len(t.Rows)].Choices = r.Choices
	for _, w := range (rewindways.Way{Change: history.Change{Guard: t.dialog.rewindGuard()}}).Decisions(only) {
		all := w.Change.Guard.Decisions
		if d := all[len(all)-1]; !t.offered[d] {
			t.offered[d] = true
			r.Decisions = append(r.Decisions, option{link{choiceButtons[d.Choice], t.dialog.withGuard(w.Change.Guard)}, w.Text() + "."})
		}
	}
	t.Rows = append(t.Rows, r)
}

// Verb names the action of the table's links.
func (t *planTable) Verb() string { return verb(history.Action(t.dialog.Get("action"))) }

// PlanText says what becomes of the step.
func (r planRow) PlanText() string { return rewindways.StepText(r.PlannedStep, r.parked) }

// Tone returns the class for the colour and the shape of the step's fate.
func (r planRow) Tone() string {
	if r.Reason == history.ReasonSameInput || r.Reason == history.ReasonRestored { // it may go wrong, and nobody would be asked
		return "warning"
	}
	return map[history.StepFate]string{history.FateRun: "running", history.FateDecide: "warning"}[r.Fate]
}

// Shown returns one of the two inputs for people.
func (r planRow) Shown(input history.Payload) string {
	switch {
	case len(input) == 0:
		return rewindways.NoInputText(r.PlannedStep)
	case r.Excerpt:
		return "…" + payload(input) + "…"
	}
	return payload(input)
}
