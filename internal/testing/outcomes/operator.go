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
	made      map[reprise.InstanceID][]history.Decision
	hasParked bool     // since the last rewind
	repeats   []string // the reasons for which the last rewind was refused, if only repeats speak against it
}

// park is what a run that needs a decision has told the operator.
type park struct {
	instance reprise.InstanceID
	plan     history.Plan
	decision history.Decision // the answer, if any
}

// choices has what each repair does with undone steps.
var choices = map[Feature]history.Undone{RewindRedo: history.RedoUndone, RewindFrom: history.RedoUndone, RewindKeep: history.KeepUndone, ForkRedo: history.RedoUndone}

// rewind reads the plan, and rewinds a run.
func (o *order) rewind(id reprise.InstanceID, r Repair, undone history.Undone) error {
	opts := client.RewindOptions{Reason: "repaired", Undone: undone}
	o.repeats = nil
	plan, err := o.plan(id, opts)
	if err != nil {
		return err
	}
	points := slices.DeleteFunc(slices.Clone(plan.Steps), func(s history.PlannedStep) bool { return !s.MayBeFrom || s.Instance != id })
	if r.Do == RewindFrom && len(points) > 0 {
		opts.Guard = &history.Guard{From: fmt.Sprint(points[r.Back%len(points)].Number)}
	}
	if slices.Contains(o.with, Foresees) {
		opts.Guard = opts.Guard.With(o.harmless(plan, history.Ignore, history.RunAgain, history.KeepResult)...)
	}
	plan, decided, err := o.decideOvertaken(id, &opts)
	if err != nil {
		return err
	}
	if plan.Stage != history.PlanProposed { // it has not failed
		return client.ErrRefused
	}
	if o.notePlan(id, plan, opts.Guard); opts.Guard != nil {
		o.tellCallers(opts.Guard.Decisions)
	}
	o.revised.Store(true)
	o.atAll(Rewound)
	if err = o.client.RewindWith(o.ctx, id, opts); err == nil {
		o.made, o.hasParked = map[reprise.InstanceID][]history.Decision{}, false
		o.tally[ranOn]++
		for _, p := range decided {
			o.tally[string(p.decision.Choice)]++
		}
		o.parks = append(o.parks, decided...)
	} else if errors.Is(err, client.ErrRefused) {
		o.tally[turnedDown]++
		if rewindways.OnlyRepeats(&plan) {
			o.repeats = strings.Split(err.Error(), "; besides, ")
		}
		for _, objection := range plan.Objections {
			o.tally[string(objection)]++
		}
		if slices.ContainsFunc(plan.Steps, func(s history.PlannedStep) bool { return s.Reason == history.ReasonUnanswered }) {
			o.tally[string(history.ReasonUnanswered)]++
		}
	}
	return err
}

// decideOvertaken adds a harmless decision for each step that a later one may have replaced, and returns the plan with them.
func (o *order) decideOvertaken(id reprise.InstanceID, opts *client.RewindOptions) (plan history.Plan, decided []park, err error) {
	for {
		if plan, err = o.plan(id, *opts); err != nil {
			return plan, nil, err
		}
		before := len(decided)
		for _, s := range plan.Steps {
			line := history.Plan{Steps: []history.PlannedStep{s}}
			open := o.harmless(line, history.RunAgain, history.KeepFailure)
			if s.Reason == history.ReasonOvertaken && len(open) > 0 && !opts.Guard.Has(history.RunAgain, s.Name) && !opts.Guard.Has(history.KeepFailure, s.Name) {
				opts.Guard, decided = opts.Guard.With(open[0]), append(decided, park{id, line, open[0]})
				break
			}
		}
		if len(decided) == before {
			return plan, decided, nil
		}
	}
}

// overrules reports whether the operator allows repeats after a refusal. Behind other reasons, the judge could not
// tell the effects that the operator has accepted from wrong ones.
func (o *order) overrules() bool {
	return slices.Contains(o.with, Overrules) && len(o.repeats) > 0 && !slices.ContainsFunc(o.repeats, func(reason string) bool {
		return !strings.Contains(reason, "at most once") && !strings.Contains(reason, "was canceled")
	})
}

// plan returns the plan of a rewind, which is zero if there is none.
func (o *order) plan(id reprise.InstanceID, opts client.RewindOptions) (history.Plan, error) {
	p, err := o.client.Preview(o.ctx, id, client.Change{Action: history.Rewind, Undone: opts.Undone, Guard: opts.Guard})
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
			if err := o.attend(id); err != nil {
				o.tolerate("decide for "+string(id), err)
			}
		}
	}
}

// attend makes one decision for a run, if it needs one. Without a harmless one, the run stays parked for longer than
// its timers. Then the program is terminated, because others may wait for its place.
func (o *order) attend(id reprise.InstanceID) error {
	if in, err := o.client.Status(o.ctx, id); err != nil || in.Parked == "" {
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
		o.tally[string(open[0].Choice)]++
		o.parks[len(o.parks)-1].decision = open[0]
		open, o.made[id] = open[:1], append(o.made[id], open[0])
	default:
		o.tally[leftParked]++
		pause(o.ctx, 2*longLimit)
		o.meet(Terminate)
		o.note("%s stays parked, and is terminated", id)
		return o.client.Terminate(o.ctx, id, nil)
	}
	o.note("decided for %s: %v", id, open)
	o.tellCallers(open)
	o.atAll(Decided)
	return o.client.RewindWith(o.ctx, id, client.RewindOptions{Reason: "decided", Guard: &history.Guard{Decisions: open}})
}

// tellCallers takes back the replies that the operator ignores.
func (o *order) tellCallers(decisions []history.Decision) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, d := range decisions {
		if d.Choice == history.Ignore {
			delete(o.replies, d.Step)
		}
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
