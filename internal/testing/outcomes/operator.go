//go:build long

package outcomes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// Tally counts what has become of rewinds. Each counts as one of the first three constants. Objections and
// choices count under their codes.
type Tally map[string]int

const (
	ranOn, parked, turnedDown = "ran on", "parked", "refused"
	rolledBack, leftParked    = "old code", "left parked"
)

// operator makes the rewinds of one program. Only the goroutine of the order uses it.
type operator struct {
	tally Tally
	parks []park
	// made has the decisions since the last rewind; nil before the first.
	made        map[reprise.InstanceID][]history.Decision
	hasParked   bool         // since the last rewind
	refusedPlan history.Plan // of the last rewind, if it was refused
	// keptFailures has the names and numbers of the steps that are not to run again.
	keptFailures []string
	// outdated has the old results of the steps that are redone, and the messages that the code must not get again.
	outdated []receipt
	blockage
}

// park is what a run that needs a decision has told the operator.
type park struct {
	instance reprise.InstanceID
	plan     history.Plan
}

// choices has what each repair does with undone steps.
var choices = map[Feature]history.Undone{RewindRedo: history.RedoUndone, RewindFrom: history.RedoUndone, RewindKeep: history.KeepUndone, ForkRedo: history.RedoUndone}

// rewind reads the plan, and rewinds a run to a failure.
func (o *order) rewind(id reprise.InstanceID, r Repair, undone history.Undone) error {
	opts := client.RewindOptions{Reason: "repaired", Undone: undone}
	o.refusedPlan = history.Plan{}
	plan, err := o.plan(id, opts)
	if err != nil {
		return err
	}
	if plan.Point == history.PointMissing { // it has not failed
		return client.ErrRefused
	}
	points := slices.DeleteFunc(slices.Clone(plan.Steps), func(s history.PlannedStep) bool {
		return !s.MayBeFrom || s.Instance != id || s.Before == history.WasCompleted
	})
	if r.Do == RewindFrom && len(points) > 0 {
		opts.Guard = &history.Guard{From: fmt.Sprint(points[r.Back%len(points)].Number)}
	}
	if slices.Contains(o.with, Foresees) {
		opts.Guard = opts.Guard.With(o.harmless(plan, history.Ignore, history.RunAgain, history.KeepResult)...)
	}
	if plan, err = o.answerPlan(id, &opts, false); err != nil {
		return err
	}
	o.revised.Store(true)
	o.atAll(Rewound)
	return o.submit(id, opts, plan)
}

// answerPlan adds decisions to a rewind until its plan asks for none that the operator can give.
func (o *order) answerPlan(id reprise.InstanceID, opts *client.RewindOptions, drops bool) (history.Plan, error) {
	for {
		plan, err := o.plan(id, *opts)
		if err == nil && plan.Stage != history.PlanProposed { // it still claims its steps
			err = client.ErrRefused
		}
		if err != nil {
			return plan, err
		}
		more := slices.DeleteFunc(o.answers(id, plan, drops), func(d history.Decision) bool { return opts.Guard.Has(d.Choice, d.Step) })
		if len(more) == 0 {
			o.notePlan(id, plan, opts.Guard)
			return plan, nil
		}
		opts.Guard = opts.Guard.With(more[0]) // it may settle the others
	}
}

// answers returns a harmless decision for each line of a plan because of which a rewind is refused.
func (o *order) answers(id reprise.InstanceID, plan history.Plan, drops bool) (all []history.Decision) {
	for i, s := range plan.Steps {
		d := history.Decision{Step: s.Name}
		_, ownName := pathOf(o.name, s.Name)
		if s.Instance == id && s.Number != history.NoID && !ownName {
			d.Step = fmt.Sprint(s.Number)
		}
		switch {
		case s.Reason == history.ReasonMessage && drops && s.Kind != history.StepChild:
			d.Choice = history.Drop
		case s.Reason == history.ReasonMessage:
			d.Choice = history.Deliver
		case s.Reason == history.ReasonActed && (ownName || s.Instance == id): // the operator has named it a second time
			d.Choice = history.Redo
		case s.Reason == history.ReasonKeyUnread && (ownName || s.Instance == id): // all services get the key
			d.Choice = history.Redo
		case s.Reason == history.ReasonFixedTime: // all waits of the programs are for durations
			d = history.Decision{Choice: history.Redo, Step: s.Name}
		case s.Reason != history.ReasonOvertaken:
			continue
		default:
			safe := o.harmless(history.Plan{Steps: plan.Steps[i : i+1]}, history.RunAgain, history.KeepFailure)
			if len(safe) == 0 {
				continue
			}
			d.Choice = safe[0].Choice
		}
		all = append(all, d)
	}
	return all
}

// submit sends a rewind, and notes what has become of it.
func (o *order) submit(id reprise.InstanceID, opts client.RewindOptions, plan history.Plan) error {
	err := o.client.RewindWith(o.ctx, id, opts)
	if err == nil {
		o.made, o.hasParked = map[reprise.InstanceID][]history.Decision{}, false
		o.tally[ranOn]++
		for _, d := range opts.Guard.With().Decisions {
			o.noteDecision(d)
		}
	} else if errors.Is(err, client.ErrRefused) {
		o.refusedPlan = plan
		o.tally[turnedDown]++
		for _, objection := range plan.Objections {
			o.tally[string(objection)]++
		}
		if hasReason(plan, history.ReasonUnanswered) {
			o.tally[string(history.ReasonUnanswered)]++
		}
	}
	return err
}

func hasReason(plan history.Plan, some ...history.StepReason) bool {
	return slices.ContainsFunc(plan.Steps, func(s history.PlannedStep) bool { return slices.Contains(some, s.Reason) })
}

// overrules reports whether the operator allows repeats after a refusal. Behind other reasons, the judge could not
// tell the effects that the operator has accepted from wrong ones.
func (o *order) overrules() bool {
	p := o.refusedPlan
	return slices.Contains(o.with, Overrules) && (p.Uncancels || hasReason(p, history.ReasonAtMostOnce)) && rewindways.OnlyRepeats(&p) &&
		p.Point != history.PointInterrupted && !hasReason(p, history.ReasonUnanswered, history.ReasonChildGone, history.ReasonTakenID)
}

// plan returns the plan of a rewind, which is zero if there is none.
func (o *order) plan(id reprise.InstanceID, opts client.RewindOptions) (history.Plan, error) {
	p, err := o.client.Preview(o.ctx, id, client.Change{Action: history.Rewind, Undone: opts.Undone, Guard: opts.Guard, Reason: opts.Reason})
	if p.Plan == nil {
		return history.Plan{}, err
	}
	return *p.Plan, err
}

func (o *order) notePlan(id reprise.InstanceID, plan history.Plan, g *history.Guard) {
	text, _ := json.Marshal(plan) // never fails
	o.note("with %+v, the plan of %s is %s", g, id, strings.ReplaceAll(string(text), `{"instanceId":`, "\n\t{"))
}

// atAll lets the fates of all steps strike that wait for an action of the operator.
func (o *order) atAll(m Moment) {
	hosts := o.codeHosts()
	for i, s := range flat(o.program.Steps) {
		if p := o.processOf(hosts[(o.program.Number+i)%len(hosts)]); p != nil && slices.ContainsFunc(s.Fates, func(f Fate) bool { return f.At == m }) {
			code{o.trial, p}.at(m, s.Path)
		}
	}
}

// sweep purges the children that are Swept.
func (o *order) sweep(e *evidence) {
	for id, r := range e.runs {
		if o.steps[r.job.Path].has(Swept) {
			o.tolerate("purge "+string(id), o.purge(o.ctx, id))
		}
	}
}

// awaitEnd waits for the end of an instance. After a rewind, the operator meanwhile looks for parked runs.
func (o *order) awaitEnd(ctx context.Context, id reprise.InstanceID) error {
	if o.made == nil {
		_, err := o.client.Wait(ctx, id)
		return err
	}
	for wait := longLimit; ; wait += lag / 2 {
		brief, cancel := context.WithCancel(ctx)
		timer := time.AfterFunc(wait, cancel)
		_, err := o.client.Wait(brief, id)
		if cancel(); timer.Stop() || err == nil || ctx.Err() != nil {
			return err
		}
		_, _, all := o.ledger.read()
		for _, id := range all {
			if err := o.attend(id); errors.Is(err, errBlocked) {
				return err
			} else if err != nil {
				o.tolerate("decide for "+string(id), err)
			}
		}
	}
}

// attend makes one decision for a run, if it needs one. Without a harmless one, the run stays parked for longer than
// its timers. Then the program is terminated, because others may wait for its place.
func (o *order) attend(id reprise.InstanceID) error {
	if in, err := o.client.Status(o.ctx, id); err == nil && isBlocked(in) {
		return o.attendBlocked(in)
	} else if err != nil || in.Parked == "" {
		return err
	}
	plan, err := o.plan(id, client.RewindOptions{})
	if err != nil || plan.Stage != history.PlanParked {
		return err
	}
	o.notePlan(id, plan, nil)
	if o.parks = append(o.parks, park{instance: id, plan: plan}); !o.hasParked {
		o.hasParked = true
		o.tally[ranOn]--
		o.tally[parked]++
	}
	open := o.harmless(plan, history.Ignore, history.KeepResult)
	for i := range plan.Steps { // the first failure first: the code may not have reached the others
		open = append(open, o.harmless(history.Plan{Steps: plan.Steps[i : i+1]}, history.RunAgain, history.KeepFailure)...)
	}
	open = slices.DeleteFunc(open, func(d history.Decision) bool { return slices.Contains(o.made[id], d) })
	otherInput := slices.ContainsFunc(plan.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonOtherInput })
	switch {
	case otherInput && o.program.has(Revised) && slices.Contains(o.with, RollsBack) && o.revised.Swap(false):
		o.tally[rolledBack]++
		open = nil
	case len(open) > 0:
		o.noteDecision(open[0])
		open, o.made[id] = open[:1], append(o.made[id], open[0])
	default:
		o.tally[leftParked]++
		pause(o.ctx, 2*longLimit)
		o.meet(Terminate)
		o.note("%s stays parked, and is terminated", id)
		return o.client.Terminate(o.ctx, id, nil)
	}
	o.note("decided for %s: %v", id, open)
	o.atAll(Decided)
	return o.client.RewindWith(o.ctx, id, client.RewindOptions{Reason: "decided", Guard: &history.Guard{Decisions: open}})
}

// noteDecision counts a decision, and does what the manual asks of an operator who makes it.
func (o *order) noteDecision(d history.Decision) {
	o.tally[string(d.Choice)]++
	o.mu.Lock()
	defer o.mu.Unlock()
	switch d.Choice {
	case history.KeepFailure:
		o.keptFailures = append(o.keptFailures, d.Step)
	case history.Ignore: // its caller hears that the reply is void
		delete(o.replies, d.Step)
	case history.Drop: // its sender sends a new one
		if all := o.messages[d.Step]; len(all) == 1 && !o.unheard[d.Step] { // of several, one may have come before the step
			o.outdated = append(o.outdated, all[0].value)
		}
		delete(o.raised, d.Step)
		delete(o.replies, d.Step)
		delete(o.messages, d.Step)
	}
}

// harmless returns the decisions that a plan offers and that cannot double an effect, in the order of the choices.
func (o *order) harmless(plan history.Plan, choices ...history.Choice) (all []history.Decision) {
	reads := slices.Contains(o.with, ReadsCode)
	for _, c := range choices {
		for _, s := range plan.Steps {
			path, known := pathOf(o.name, s.Name)
			safe := map[history.Choice]bool{
				history.KeepFailure: true,
				history.KeepResult:  known, // with a shared name, it might be the result of another step
				history.Ignore:      reads && (s.Name == apologize.Name() || s.Kind == history.StepReply && s.Reason == history.ReasonOtherInput),
				history.RunAgain:    reads && known && !o.steps.around(path, Fallback, Hedge, Refunding, AtMostOnce),
			}
			if safe[c] && slices.Contains(s.Choices, c) {
				all = append(all, history.Decision{Choice: c, Step: s.Name})
			}
		}
	}
	return all
}
