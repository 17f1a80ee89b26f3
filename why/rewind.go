package why

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// onFailed answers for an orchestration that has failed.
func (a advisor) onFailed(f Facts) Answer {
	answer := Answer{Sentences: failed(a.id, f.Failure), Advice: []Advice{{"Write a test that fails in the same way", a.about("repro")}}}
	if f.OnWorker { // repro needs Go code
		answer.Advice[0] = Advice{"See which steps led to the failure", a.about("history")}
	}
	if err := a.addRewinds(&answer, f); err != nil {
		answer.Sentences = append(answer.Sentences, fmt.Sprintf("The plan of its rewind could not be read: %v.", err))
		answer.Advice = append(answer.Advice, a.dryRun(f))
	}
	if f.OnWorker && f.Failure.IsSDKMismatch() {
		answer.Sentences = append(answer.Sentences, "The code of its worker did not fit its history. A rollback alone does not bring it back.")
	}
	return answer
}

const repairCause = "Repair the cause. Then rewind"

// codeRepair says which code a failure needs before a rewind, if the failure tells that.
func codeRepair(f Facts) string {
	switch {
	case f.OnWorker && f.Failure.IsSDKMismatch():
		return "Deploy the release that started it on all workers. Then rewind it"
	case hasInvalidMessage(f.Failure):
		return "The run will skip the message that does not fit. Rewind, and send valid data"
	case hasFullStream(f.Failure): // a restart would make room, but it repeats the steps that are in force
		return "Deploy code that adds nothing more to that stream. Then rewind"
	}
	return ""
}

// dryRun is the advice without a plan.
func (a advisor) dryRun(f Facts) Advice {
	return Advice{cmp.Or(codeRepair(f), repairCause) + ". See first whether that is possible, and what would run", a.command("rewind", []string{string(a.id)}, "--dry-run")}
}

// addRewinds adds the plan, and the rewinds that it allows.
func (a advisor) addRewinds(answer *Answer, f Facts) error {
	if f.Preview == nil {
		answer.Advice = append(answer.Advice, a.dryRun(f))
		return nil
	}
	try := func(c history.Change) (history.Preview, error) { return f.Preview(a.id, c) }
	first := rewindways.Way{Run: a.id, Change: history.Change{Action: history.Rewind}}
	p, err := try(first.Change)
	if err != nil {
		return err
	}
	answer.Sentences = append(answer.Sentences, aboutUndone(p.Undone)...)
	if answer.Plan = p.Plan; p.Plan == nil {
		if rewindways.Refused(p) {
			answer.Sentences = append(answer.Sentences, "A plain rewind is refused.")
		}
		answer.Advice = append(answer.Advice, a.dryRun(f))
		return nil
	}
	answer.Sentences = append(answer.Sentences, aboutPlan(p)...)
	if hasUnreadInput(f.Failure, p.Plan) {
		answer.Advice = slices.Insert(answer.Advice, 0, Advice{"A rewind keeps the input. If that is wrong, start it again with the right one", a.startAgain(f)})
	}
	ways, err := first.Accepted(p, try)
	if err != nil {
		return err
	}
	if above := rewindways.Above(p.Plan); above != nil {
		answer.Advice = append(answer.Advice, Advice{rewindways.AboveText(above), advisor{a.hub, above.Instance}.about("why")})
	}
	answer.Advice = append(answer.Advice, a.cleanupsBelow(p.Plan)...)
	if len(ways) == 0 {
		answer.Advice = append(answer.Advice, a.withoutRewind(p.Plan))
		return nil
	}
	const repairCode = "Deploy a fix first, because the same code would fail again. Then rewind"
	repair, others := repairCause, []rewindways.Way(nil)
	if rewindways.FailsAgain(p.Plan) && codeRepair(f) == "" {
		if others, err = rewindways.Check(first.Froms(a.id, p.Plan), try); err != nil {
			return err
		}
		if repair = repairCode; p.Plan.Point == history.PointTimeout && len(others) > 0 {
			ways = nil
		}
	} else if child, err := a.childThatFailsAgain(f, ways[0]); err != nil {
		return err
	} else if child != "" {
		text := fmt.Sprintf("As it is, its sub-orchestration %s would fail again. See what that needs", child)
		answer.Advice, repair = append(answer.Advice, Advice{text, advisor{a.hub, child}.about("why")}), "When that is repaired, rewind"
	}
	if i := slices.IndexFunc(p.Plan.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonReplaced }); i >= 0 {
		other := advisor{a.hub, p.Plan.Steps[i].Target}
		answer.Sentences = append(answer.Sentences, fmt.Sprintf("%s is no longer its sub-orchestration: another run has that ID, as after a restart. "+
			"A rewind does not get the result of that run, so this step fails again.", other.id))
		answer.Advice = append(answer.Advice, Advice{"See whether that run has done the work", other.about("status")})
		if repair == repairCause {
			repair = "Only if other steps should run again, repair their cause and rewind"
		}
	}
	for i := range ways {
		ways[i].Texts = slices.Insert(ways[i].Texts, 0, cmp.Or(codeRepair(f), repair))
	}
	var undos []rewindways.Way // an undo that has failed leaves an effect in force, so it comes first
	others = slices.DeleteFunc(others, func(w rewindways.Way) bool {
		finishes := slices.ContainsFunc(p.Plan.Steps, func(s history.PlannedStep) bool {
			return s.Instance == a.id && s.Reason == history.ReasonUndoForgotten && fmt.Sprint(s.Number) == w.Change.Guard.From
		})
		if finishes {
			undos = append(undos, w)
		}
		return finishes
	})
	answer.Advice = append(answer.Advice, a.onWays(slices.Concat(undos, ways, others))...)
	return nil
}

// maxChildPlans bounds the children that an answer looks at.
const maxChildPlans = 5

// cleanupsBelow points to the children with a failed cleanup, if the rewind of p would forget a cancellation.
func (a advisor) cleanupsBelow(p *history.Plan) (all []Advice) {
	if !p.Uncancels || !p.Has(history.ObjectionRepeats) {
		return nil
	}
	for _, s := range p.Steps {
		if s.Reason == history.ReasonUndoForgotten && s.Before != history.WasCompleted && s.Instance != a.id && len(all) < maxChildPlans {
			text := fmt.Sprintf("To finish only the cleanup, see what its sub-orchestration %s needs to run the undo %q again", s.Instance, s.Name)
			all = append(all, Advice{text, advisor{a.hub, s.Instance}.about("why")})
		}
	}
	return all
}

// childThatFailsAgain returns a child that cannot be rewound, or only to its own error or an expired time limit; or "".
func (a advisor) childThatFailsAgain(f Facts, w rewindways.Way) (history.InstanceID, error) {
	if w.Plan == nil {
		return "", nil
	}
	read := 0
	for _, s := range w.Plan.Steps {
		isPoint := s.Instance == a.id && w.Plan.From != nil && s.Number == *w.Plan.From
		if isPoint && s.Kind == history.StepChild && s.Reason == history.ReasonStaysFailed {
			return s.Target, nil
		}
		if s.Reason != history.ReasonRewound || read == maxChildPlans {
			continue
		}
		read++
		if p, err := f.Preview(s.Target, w.Change); err != nil || rewindways.FailsAgain(p.Plan) {
			return s.Target, err
		}
	}
	return "", nil
}

func aboutUndone(steps []history.UndoneStep) []string {
	if len(steps) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("A saga has run the undo of %s.", stepnames.Undone(steps))}
}

// aboutPlan says what the table of a plan does not.
func aboutPlan(p history.Preview) (all []string) {
	switch p.Plan.Point {
	case history.PointOwnError:
		all = append(all, "Its own code has raised the error. A rewind does not repeat completed steps, so the code gets the same results again.")
	case history.PointTimeout:
		all = append(all, "A time limit has passed, and stays expired in a plain rewind.")
	}
	if len(p.Plan.Objections) > 0 {
		all = append(all, "A plain rewind is refused. "+cmp.Or(p.ShortRefusal, rewindways.ObjectionText(p.Plan.Objections[0])))
	}
	return all
}

// withoutRewind is the advice if each rewind is refused.
func (a advisor) withoutRewind(p *history.Plan) Advice {
	switch {
	case slices.Contains(p.Objections, history.ObjectionDisplaced):
		return Advice{"If you still need it, start it again as the newest run. That may cancel another run of its key", a.command("restart", []string{string(a.id)}, "--allow-repeats")}
	case slices.Contains(p.Objections, history.ObjectionOverlap):
		return Advice{"Ask again when the other run has ended. If one always runs, pause the schedule first", a.about("why")}
	}
	return Advice{"No choice allows a rewind. Do the remaining work by hand; a restart would repeat each step. See the steps", a.about("history")}
}

// onDecision returns the plan of a run that still claims its steps, and what to do.
func (a advisor) onDecision(c history.Cause, f Facts) (*history.Plan, []Advice) {
	all := []Advice{{Text: "If the code is wrong, deploy code that asks for the old steps with their old inputs. The run then goes on by itself"}}
	if c.State == history.WorkHeld {
		all[0].Text = "Wait: when its running steps have ended, it goes on, or parks for a decision"
	}
	if f.Preview == nil {
		return nil, all
	}
	plain := rewindways.Way{Change: history.Change{Action: history.Rewind}}
	p, err := f.Preview(a.id, plain.Change)
	if err != nil {
		all = append(all, Advice{fmt.Sprintf("Its plan could not be read (%v). Ask for it again", err), a.command("rewind", []string{string(a.id)}, "--dry-run")})
	} else if p.Plan != nil && p.Plan.Stage == history.PlanProposed { // it has claimed its steps meanwhile
		return nil, all
	} else if p.Plan != nil && p.Plan.Stage == history.PlanParked {
		if p.Plan.Recorded {
			all[0].Text = "Decide. Other code would not help, because the history has the step that is held back"
		}
		all = append(all, a.onWays(plain.Decisions(p.Plan))...)
	}
	return p.Plan, all
}

func (a advisor) onWays(ways []rewindways.Way) (all []Advice) {
	for _, w := range ways {
		text, flags := w.Advice()
		all = append(all, Advice{text, a.command("rewind", []string{string(a.id)}, flags...)})
	}
	return all
}
