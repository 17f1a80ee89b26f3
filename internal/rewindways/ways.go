package rewindways

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
)

// Way is a rewind, a restart or a fork with one more choice than the given one. It follows from the plan alone, so its
// own plan may have further objections.
type Way struct {
	// Name says what it adds, as on a button.
	Name string
	// Text says when to choose it, and what it may repeat. It lacks the last full stop.
	Text   string
	Change history.Change
	// Row is the index of the step in the plan, for one of [Decisions].
	Row int
}

// Advice returns the text and the flags to suggest. A rewind that allows repeats is suggested as a dry run.
func (w Way) Advice() (text string, flags []string) {
	if w.Change.Undone.AllowsRepeats() {
		return w.Text + ". See first what would run", append(Flags(w.Change), "--dry-run")
	}
	return w.Text, Flags(w.Change)
}

// Refused reports whether a rewind is not possible. A caller who only lacks the role gets the consequences.
func Refused(p history.Preview) bool { return p.Refusal != "" && len(p.Consequences) == 0 }

// FailsAgain reports whether the same code would fail again after a rewind. p may be nil.
func FailsAgain(p *history.Plan) bool {
	return p != nil && (p.Point == history.PointOwnError || p.Point == history.PointTimeout)
}

// OnlyRepeats reports whether the permission to repeat work would overrule all objections of a refused plan.
func OnlyRepeats(p *history.Plan) bool {
	return slices.Equal(p.Objections, []history.Objection{history.ObjectionRepeats})
}

// Undecided reports whether a step needs a decision, now or later, that g lacks. The plan of a parked run is from before g.
func Undecided(p *history.Plan, g *history.Guard) bool {
	return slices.ContainsFunc(p.Steps, func(s history.PlannedStep) bool {
		return s.Fate == history.FateDecide && !slices.ContainsFunc(s.Choices, func(c history.Choice) bool { return g.Chooses(c, s.Number, s.Name) })
	})
}

// Above returns the step of its parent for which a run has [history.ObjectionParent], or nil.
func Above(run history.InstanceID, p *history.Plan) *history.PlannedStep {
	i := slices.IndexFunc(p.Steps, func(s history.PlannedStep) bool { return s.Kind == history.StepChild && s.Target == run })
	if i < 0 || run == "" || !p.Has(history.ObjectionParent) {
		return nil
	}
	return &p.Steps[i]
}

// KeptFailed returns the children that stay failed in the plan of a rewind. p may be nil.
func KeptFailed(p *history.Plan) (ids []history.InstanceID) {
	if p == nil || !p.Guarded {
		return nil
	}
	for _, s := range p.Steps {
		if s.Kind == history.StepChild && s.Reason == history.ReasonStaysFailed {
			ids = append(ids, s.Target)
		}
	}
	return ids
}

// Hopeless reports whether a plan has an objection that no choice overcomes.
func Hopeless(p *history.Plan) bool {
	return p.Has(history.ObjectionImpossible) || p.Has(history.ObjectionDisplaced)
}

// maxDecisions bounds the decisions that [All] lists. The plan has all.
const maxDecisions = 12

// All returns the [Ways], and the first [Decisions] if one may be needed.
func All(given history.Change, run history.InstanceID, p *history.Plan) []Way {
	all, parked := Ways(given, run, p), p.Stage == history.PlanParked && len(given.Guard.With().Decisions) == 0
	if !Hopeless(p) && (parked || p.Has(history.ObjectionDecision) || Undecided(p, given.Guard)) {
		decisions := Decisions(given, run, p)
		all = append(all, decisions[:min(len(decisions), maxDecisions)]...)
	}
	return all
}

// maxFroms bounds the steps to go back to that [Ways] offers.
const maxFroms = 2

// Ways returns what overcomes the objections of a plan, except for decisions, and what goes further back if the run would
// fail again. run is empty for the sum of many plans.
func Ways(given history.Change, run history.InstanceID, p *history.Plan) (all []Way) {
	if Hopeless(p) {
		return nil
	}
	add := func(name, text string, guard *history.Guard, undone history.Undone) {
		c := given
		if c.Guard, c.Undone = guard, undone; given.Undone.AllowsRepeats() {
			c.Undone = undone.Choice().AllowRepeats()
		}
		all = append(all, Way{Name: name, Text: text, Change: c})
	}
	from := func(name, text, step string, pick history.Pick) {
		g := given.Guard.With()
		g.From, g.Pick = step, pick
		add(name, text, g, given.Undone)
	}
	g := given.Guard.With()
	for _, s := range slices.Backward(p.Steps) {
		failed := s.Instance == run && s.MayBeFrom && s.Before != history.WasCompleted && s.Before != history.WasUndone
		other := p.Point == history.PointTimeout && p.From != nil && s.Number != *p.From
		if number := strconv.Itoa(int(s.Number)); failed && !other && len(all) < maxFroms && (FailsAgain(p) || p.Has(history.ObjectionFrom)) {
			from("from step "+number, fromText(s), number, "")
		}
	}
	if p.Has(history.ObjectionFrom) && p.Point != history.PointMissing && g.From != "" && g.Pick == "" && !isOnlyStep(g.From, run, p) {
		for _, pick := range []history.Pick{history.PickFirst, history.PickLast} {
			from(fmt.Sprintf("from the %s call", pick), fmt.Sprintf("Go back to the %s step that is called %q", pick, g.From), g.From, pick)
		}
	}
	for _, u := range []history.Undone{history.RedoUndone, history.KeepUndone} {
		if p.Has(history.ObjectionUndone) && given.Undone.Choice() != u && given.Undone.Choice() != history.KeepUndone && (u == history.KeepUndone || !p.KeepOnly) {
			add(fmt.Sprintf("and %s undone steps", u), UndoneText(u), g, u)
		}
	}
	if p.Has(history.ObjectionParent) && !g.WithParents {
		together := g.With()
		together.WithParents = true
		add("with the runs above", "Rewind the runs above with it. They then wait for its new result", together, given.Undone)
	}
	if above := Above(run, p); above != nil {
		add("it alone", aloneText, g.With(history.Decision{Choice: history.RunAgain, Step: above.Name}), given.Undone)
	}
	if p.Has(history.ObjectionRepeats) && !given.Undone.AllowsRepeats() {
		add("and allow repeats", repeatsText(p), g, given.Undone.AllowRepeats())
	}
	return all
}

var safestFirst = []history.Choice{history.KeepFailure, history.KeepResult, history.Drop, history.Deliver, history.RunAgain, history.Redo, history.Ignore}

// Decisions returns a way for each decision that would change a plan, at the first step to which it applies.
func Decisions(given history.Change, run history.InstanceID, p *history.Plan) (all []Way) {
	offered := given.Guard
	urgent := slices.ContainsFunc(p.Steps, comesFirst)
	for _, choice := range safestFirst {
		for i, s := range p.Steps {
			if urgent && !comesFirst(s) && s.Reason != history.ReasonOvertaken && s.Kind != history.StepWait {
				continue
			}
			applies := slices.Contains(s.Choices, choice) || choice == history.KeepFailure && s.Reason == history.ReasonAtMostOnce
			d := history.Decision{Choice: choice, Step: nameOf(s, run, p)}
			if !applies || d.Step == "" || offered.Has(choice, s.Name) || offered.Chooses(choice, s.Number, s.Name) {
				continue
			}
			w := Way{Name: ChoiceName(choice), Text: decisionText(choice, s, p), Change: given, Row: i}
			offered, w.Change.Guard = offered.With(d), given.Guard.With(d)
			all = append(all, w)
		}
	}
	return all
}

// comesFirst reports whether only a decision about this step overcomes the refusal. Beside it, the offer to ignore a payment
// would look like another way to do that.
func comesFirst(s history.PlannedStep) bool {
	return s.Reason == history.ReasonMessage || s.Reason == history.ReasonActed && len(s.Choices) > 0
}

// isOnlyStep reports whether a run is known to have exactly one step with a name.
func isOnlyStep(name string, run history.InstanceID, p *history.Plan) bool {
	named := slices.DeleteFunc(slices.Clone(p.Steps), func(s history.PlannedStep) bool { return s.Name != name })
	return run != "" && p.MoreSteps == 0 && len(named) == 1 && named[0].Instance == run
}

// nameOf returns what a decision calls a step; "" if nothing names it safely. A name would also redo a call that is in
// force, or keep the failure of one that has clearly not acted, and only the run's own steps can be chosen by number.
func nameOf(s history.PlannedStep, run history.InstanceID, p *history.Plan) string {
	differs := func(o history.PlannedStep) bool { return o.Name == s.Name && o.Reason != s.Reason }
	switch {
	case s.Reason != history.ReasonKeyUnread && s.Reason != history.ReasonAtMostOnce || !slices.ContainsFunc(p.Steps, differs):
		return s.Name
	case s.Instance == run:
		return strconv.Itoa(int(s.Number))
	}
	return ""
}
