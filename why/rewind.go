package why

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/rewindways"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// onFailed answers for an orchestration that has failed.
func (a advisor) onFailed(f Facts) Answer {
	answer := Answer{Sentences: failed(a.id, f.Failure), Advice: []Advice{{"Write a test that fails in the same way", a.about("repro")}}}
	if !f.mayBeGo() { // repro needs Go code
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

var plainRewind = history.Change{Action: history.Rewind}

const repairCause = "Repair the cause. Then rewind"

// codeRepair says which code a failure needs before a rewind, if the failure tells that.
func codeRepair(f Facts) string {
	switch {
	case f.OnWorker && f.Failure.IsSDKMismatch():
		return "Deploy the release that recorded its last steps on all workers. Then rewind it"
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
	p, err := f.Preview(a.id, plainRewind)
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
	answer.Advice = slices.Concat(answer.Advice, a.onRelatives(p.Plan), a.onPlan(p, codeRepair(f)))
	return nil
}

const maxRelatives = 3

// onRelatives points to the run that has used the outcome of this one, and to the first children that have failed.
func (a advisor) onRelatives(p *history.Plan) (all []Advice) {
	if above := rewindways.Above(a.id, p); above != nil {
		all = append(all, Advice{rewindways.AboveText(above), advisor{a.hub, above.Instance}.about("why")})
	}
	for _, s := range p.Steps {
		isPoint := p.From != nil && s.Number == *p.From && s.Kind == history.StepChild && s.Reason == history.ReasonStaysFailed
		if s.Instance == a.id && !builtin.IsBatch(s.Name) && (isPoint || s.Reason == history.ReasonRewound) && len(all) < maxRelatives {
			text := fmt.Sprintf("See what its sub-orchestration %s needs, and whether that would fail again", s.Target)
			all = append(all, Advice{text, advisor{a.hub, s.Target}.about("why")})
		}
	}
	return all
}

// onPlan advises a plain rewind, or the ways that may overcome its refusal. repair is that of [codeRepair].
func (a advisor) onPlan(p history.Preview, repair string) []Advice {
	if repair == "" && p.Plan.Point == history.PointOwnError {
		repair = "Deploy a fix first, because the same code would fail again. Then rewind"
	}
	repair = cmp.Or(repair, repairCause)
	if rewindways.Refused(p) {
		if ways := rewindways.All(plainRewind, a.id, p.Plan); len(ways) > 0 {
			return append([]Advice{{Text: repair + ", with one of these choices"}}, a.onWays(ways)...)
		}
		return []Advice{a.withoutRewind(p.Plan)}
	}
	further := a.onWays(rewindways.Ways(plainRewind, a.id, p.Plan))
	if p.Plan.Point == history.PointTimeout && len(further) > 0 {
		return further
	}
	return append(further, Advice{repair, a.about("rewind")}) // an undo that has failed leaves an effect in force, so it comes first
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
	p, err := f.Preview(a.id, plainRewind)
	if err != nil {
		all = append(all, Advice{fmt.Sprintf("Its plan could not be read (%v). Ask for it again", err), a.command("rewind", []string{string(a.id)}, "--dry-run")})
	} else if p.Plan != nil && p.Plan.Stage == history.PlanProposed { // it has claimed its steps meanwhile
		return nil, all
	} else if p.Plan != nil && p.Plan.Stage == history.PlanParked {
		if p.Plan.Recorded {
			all[0].Text = "Decide. Other code would not help, because the history has the step that is held back"
		}
		all = append(all, a.onWays(rewindways.All(plainRewind, a.id, p.Plan))...)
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
