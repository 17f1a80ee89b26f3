package console

import (
	"fmt"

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

	Verb string // names the action of its links
}

type planRow struct {
	history.PlannedStep
	Count     int64  // in a sum
	In        *link  // the sub-orchestration that has the step; in a sum, an example
	From      string // the URL of the rewind from here
	Decisions []option
	parked    bool
}

// tableOf returns the table of a plan. Its buttons lead to a dialog. Every row has them, also before the run parks.
func tableOf(dialog *visit, plan *history.Plan) *planTable {
	parked := plan.Stage == history.PlanParked
	t := &planTable{
		More: int64(plan.MoreSteps), Recorded: plan.Recorded, Verb: verb(history.Action(dialog.Get("action"))),
		Urgent: parked && len(dialog.decided(nil)) == 0 || plan.Has(history.ObjectionDecision),
	}
	for _, s := range plan.Steps {
		r := planRow{PlannedStep: s, parked: parked}
		if s.Instance != dialog.id() {
			r.In = &link{string(s.Instance), dialog.Of(s.Instance)}
		} else if there := plan.From != nil && *plan.From == s.Number && s.Fate != history.FateKeep; s.MayBeFrom && !there {
			r.From = dialog.withPoint(fmt.Sprint(s.Number), "")
		}
		t.Rows = append(t.Rows, r)
	}
	for _, w := range rewindways.Decisions(history.Change{Guard: dialog.rewindGuard()}, dialog.id(), plan) {
		r := &t.Rows[w.Row]
		r.Decisions = append(r.Decisions, option{link{w.Name, dialog.withGuard(w.Change.Guard)}, w.Text + "."})
	}
	return t
}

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
	return rewindways.InputText(r.PlannedStep, input, payload)
}
