package rewindways

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// Way is a rewind that an operator can choose.
type Way struct {
	// Texts say when to choose it, and what it may repeat. They are sentences without the last full stop.
	Texts  []string
	Change history.Change
	// Run is the orchestration to rewind. Only its own steps can be chosen by number.
	Run history.InstanceID
	// Plan is that of Change, if it was read.
	Plan *history.Plan
}

// Try previews another rewind of the same run.
type Try func(history.Change) (history.Preview, error)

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

// MayPark reports whether a step of an accepted plan may need a decision.
func MayPark(p *history.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s history.PlannedStep) bool { return s.Fate == history.FateDecide })
}

// Above returns the step that explains [history.ObjectionParent], or nil. Its Instance is the orchestration above, and
// its Name that of the child's orchestrator.
func Above(p *history.Plan) *history.PlannedStep {
	i := slices.IndexFunc(p.Steps, func(s history.PlannedStep) bool {
		return s.Number == history.NoID && s.Reason == history.ReasonOvertaken && s.Before != history.WasNotAsked
	})
	if i < 0 || !slices.Contains(p.Objections, history.ObjectionParent) {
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

// Accepted returns w if its preview p accepts it. Otherwise it returns the accepted rewinds that add choices to w, or
// one for each decision that the plan needs. These have no Plan: there are too many ways to combine them.
func (w Way) Accepted(p history.Preview, try Try) ([]Way, error) {
	if w.Plan = p.Plan; !Refused(p) {
		if p.Plan != nil && p.Plan.Uncancels {
			w = w.with(UncancelsText)
		}
		return []Way{w}, nil
	}
	if p.Plan == nil || len(p.Plan.Objections) == 0 {
		return nil, nil
	}
	if others := w.answers(p.Plan); len(others) > 0 || !slices.Contains(p.Plan.Objections, history.ObjectionDecision) {
		return Check(others, try)
	}
	w.Plan = nil
	return w.Decisions(p.Plan), nil
}

// Others returns what to offer instead of w, whose preview is p: the ways that overcome a refusal, or that go further
// back if the run would fail again.
func (w Way) Others(p history.Preview, try Try) ([]Way, error) {
	switch {
	case p.Plan == nil:
	case slices.Contains(p.Plan.Objections, history.ObjectionFrom) || !Refused(p) && FailsAgain(p.Plan):
		return Check(w.Froms(w.Run, p.Plan), try)
	case Refused(p):
		return w.Accepted(p, try)
	}
	return nil, nil
}

// Check previews ways, and returns what [Way.Accepted] makes of them.
func Check(ways []Way, try Try) (all []Way, err error) {
	for _, w := range ways {
		p, err := try(w.Change)
		if err != nil {
			return nil, err
		}
		accepted, err := w.Accepted(p, try)
		if err != nil {
			return nil, err
		}
		for _, a := range accepted { // a refused redo leads to "keep", whose own texts are better
			all = append(slices.DeleteFunc(all, func(b Way) bool { return slices.Equal(Flags(a.Change), Flags(b.Change)) }), a)
		}
	}
	return all, nil
}

// answers returns ways that may overcome an objection. Each makes a choice that w has not, so the search ends.
func (w Way) answers(p *history.Plan) (all []Way) {
	choice, above := w.Change.Undone, Above(p)
	undone := func(u history.Undone, text string) Way {
		next := w.with(text)
		if next.Change.Undone = u; choice.AllowsRepeats() {
			next.Change.Undone = u.AllowRepeats()
		}
		return next
	}
	keep := undone(history.KeepUndone, "Keep the results of the undone steps, but only after you have restored their effects by hand. "+
		"Otherwise start a new orchestration, whose steps have new keys")
	switch has := p.Has; {
	case has(history.ObjectionUndone) && choice.Choice() == history.RedoUndone:
		return []Way{keep}
	case has(history.ObjectionUndone) && choice.Choice() == "":
		return []Way{undone(history.RedoUndone, "Run the undone steps again, with new idempotency keys. For example, a refunded payment is charged again"), keep}
	case len(w.confirmedRedos(p)) > 0:
		w.Change.Guard = w.Change.Guard.With(w.confirmedRedos(p)...)
		return []Way{w.with("Check first that the service acts again, although it may not get the new key. One that goes by the order number does nothing"), keep}
	case has(history.ObjectionDecision):
		return nil
	case above != nil && !w.Change.Guard.Has(history.RunAgain, above.Name):
		if together := w.with("Rewind the runs above with it. They then wait for its new result"); w.Change.HasPoint() && !w.Change.Guard.WithParents {
			together.Change.Guard = w.Change.Guard.With()
			together.Change.Guard.WithParents = true
			all = append(all, together)
		}
		w.Change.Guard = w.Change.Guard.With(history.Decision{Choice: history.RunAgain, Step: above.Name})
		return append(all, w.with(AloneText))
	case choice.AllowsRepeats() || !OnlyRepeats(p):
		return nil
	}
	all = w.keepingFailures(p)
	texts := len(w.Texts)
	for _, s := range p.Steps {
		if risk := risks[s.Reason]; risk != "" {
			w = w.with(risk)
		}
	}
	if p.Uncancels {
		w = w.with(UncancelsText)
	}
	if len(w.Texts) == texts {
		w = w.with(otherRisk)
	}
	w.Change.Undone = choice.AllowRepeats()
	return slices.Insert(all, 0, w)
}

// confirmedRedos returns the new decisions with which the undone steps that have not read their keys are redone.
func (w Way) confirmedRedos(p *history.Plan) (more []history.Decision) {
	for _, s := range p.Steps {
		if s.Reason != history.ReasonKeyUnread {
			continue
		}
		d := history.Decision{Choice: history.Redo, Step: s.Name}
		if slices.ContainsFunc(p.Steps, func(o history.PlannedStep) bool { return o.Name == s.Name && o.Before == history.WasCompleted }) {
			if d.Step = strconv.Itoa(int(s.Number)); s.Instance != w.Run { // the name would redo a step that is in force
				return nil
			}
		}
		if !w.Change.Guard.Has(d.Choice, d.Step) && !slices.Contains(more, d) {
			more = append(more, d)
		}
	}
	return more
}

// keepingFailures returns the way, if any, that repeats none of the steps which must run at most once.
func (w Way) keepingFailures(p *history.Plan) []Way {
	var more []history.Decision
	for _, s := range p.Steps {
		if s.Reason != history.ReasonAtMostOnce {
			continue
		}
		d := history.Decision{Choice: history.KeepFailure, Step: w.choiceOf(p, s)}
		if !w.Change.Guard.Has(d.Choice, d.Step) && !slices.Contains(more, d) {
			more = append(more, d)
		}
	}
	if len(more) == 0 || len(more) > maxDecisions {
		return nil
	}
	w = w.with(keepsFailureText)
	if w.Change.Guard = w.Change.Guard.With(more...); len(more) > 1 {
		w = w.with(keepsSomeText)
	}
	return []Way{w}
}

// choiceOf returns the number of a step, or of the child that has it, because its name may also stand for other calls.
// It returns the name if the plan lacks that child.
func (w Way) choiceOf(p *history.Plan, s history.PlannedStep) string {
	for at, left := s, len(p.Steps); left > 0; left-- {
		if at.Instance == w.Run {
			return strconv.Itoa(int(at.Number))
		}
		i := slices.IndexFunc(p.Steps, func(o history.PlannedStep) bool { return o.Kind == history.StepChild && o.Target == at.Instance })
		if i < 0 {
			break
		}
		at = p.Steps[i]
	}
	return s.Name
}

// maxFroms bounds the points that are offered, because each needs a preview.
const maxFroms = 2

// Froms returns ways back to the last failed steps and expired waits of a run. They need a [Check].
func (w Way) Froms(id history.InstanceID, p *history.Plan) (all []Way) {
	for _, s := range slices.Backward(p.Steps) {
		if s.Instance != id || !s.MayBeFrom || s.Before == history.WasCompleted || s.Before == history.WasUndone || len(all) == maxFroms {
			continue
		}
		if p.Point == history.PointTimeout && p.From != nil && s.Number != *p.From {
			continue
		}
		next := w.with(fromText(s))
		next.Change.Guard = w.Change.Guard.With()
		next.Change.Guard.From, next.Change.Guard.Pick = strconv.Itoa(int(s.Number)), ""
		all = append(all, next)
	}
	return all
}

// maxDecisions bounds the decisions that are offered. The plan has all.
const maxDecisions = 12

var safestFirst = []history.Choice{history.KeepFailure, history.KeepResult, history.Drop, history.Deliver, history.RunAgain, history.Redo, history.Ignore}

// Decisions returns a way for each decision that would change a plan in which some step needs one.
func (w Way) Decisions(p *history.Plan) (all []Way) {
	if p.Stage != history.PlanParked && !MayPark(p) && !slices.Contains(p.Objections, history.ObjectionDecision) {
		return nil
	}
	offered := w.Change.Guard
	// A message must be decided first. Beside it, the offer to ignore a payment would look like another way to do that.
	forMessage := slices.ContainsFunc(p.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonMessage })
	for _, choice := range safestFirst {
		for _, s := range p.Steps {
			if forMessage && s.Reason != history.ReasonMessage && s.Reason != history.ReasonOvertaken {
				continue
			}
			if !slices.Contains(s.Choices, choice) || offered.Has(choice, s.Name) || offered.Chooses(choice, s.Number, s.Name) || len(all) == maxDecisions {
				continue
			}
			d, next := history.Decision{Choice: choice, Step: s.Name}, w.with(decisionText(choice, s))
			if choice == history.Ignore {
				next = next.with(ReleasedText(p, s.Name))
			} else if (choice == history.KeepFailure || choice == history.RunAgain) && sharesName(p, s) {
				next = next.with("Several failed steps have that name. To decide for one, give its number instead, in a rewind of its own orchestration")
			}
			offered, next.Change.Guard = offered.With(d), w.Change.Guard.With(d)
			all = append(all, next)
		}
	}
	return all
}

// sharesName reports whether another step of the same run has the name of s, and no result.
func sharesName(p *history.Plan, s history.PlannedStep) bool {
	return slices.ContainsFunc(p.Steps, func(o history.PlannedStep) bool {
		return o.Instance == s.Instance && o.Name == s.Name && o.Number != s.Number && (o.Before == history.WasFailed || o.Before == history.WasUnknown)
	})
}

// Text returns the texts as one.
func (w Way) Text() string { return strings.Join(w.Texts, ". ") }

// Advice returns the text and the flags to suggest. A rewind that allows repeats is suggested as a dry run.
func (w Way) Advice() (text string, flags []string) {
	if w.Change.Undone.AllowsRepeats() {
		return w.Text() + ". See first what would run", append(Flags(w.Change), "--dry-run")
	}
	return w.Text(), Flags(w.Change)
}

func (w Way) with(text string) Way {
	if !slices.Contains(w.Texts, text) {
		w.Texts = append(slices.Clip(w.Texts), text)
	}
	return w
}
