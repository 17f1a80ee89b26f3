package partition

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An impasse is the plan of a guarded run that cannot go on: nothing runs while work is held, the code would end with
// unclaimed steps, it gives an update another reply, or its next local activity must wait. The turn that leads there is
// not recorded, so a row has the plan.

// An impasse has the inputs of maxPairsOfName steps with one name, and maxShownPairs in all. So its row has one piece.
const (
	maxPairsOfName = 5
	maxShownPairs  = 20
)

// FindImpasse tries a turn of an instance that [Record.IsClaiming], and changes nothing. It returns nil if the turn may be recorded.
func FindImpasse(state Reader, a Address, record *Record, t Turn) (*history.Plan, error) {
	end, decided := t.Episode.Completion(), t.Episode.Decided
	if end != nil && decided[len(decided)-1].ID == history.NoID {
		return nil, nil
	} else if end != nil {
		decided = decided[:len(decided)-1]
	}
	r, err := DecodeRecord(record.Encode())
	if err != nil {
		return nil, err
	}
	r.Worker, t.Messages, t.Waiting = cmp.Or(t.Episode.Worker, r.Worker), copyMessages(t.Messages), copyMessages(t.Waiting)
	g := newGuarded(rows.NewDraft(state), a, r, t, &Effects{})
	err = cmp.Or(g.begin(), takeMessages(g, a, r, t.Messages))
	for _, u := range t.Refusals {
		if err == nil {
			err = g.claimReply(history.NoID, u)
		}
	}
	for _, e := range decided {
		if err == nil {
			err = decide(g.Store, a, r, e, t, g.fx)
		}
	}
	var goesOn bool
	switch {
	case err != nil:
	case len(g.fx.otherReplies) > 0: // the code may still ask for the other steps
		p := &history.Plan{Guarded: true, Stage: history.PlanParked, Steps: g.fx.otherReplies}
		rewind.Finish(p, a.ID)
		return p, nil
	case end == nil:
		goesOn, err = g.finish()
	default:
		err = g.settle(true)
		goesOn = g.claims.AllClaimed() && (!g.claims.Followed() || g.held == 0)
		next := rewind.NewStep(history.StepChild, r.Name, "") // the next execution has no guard
		if err == nil && goesOn && end.Status == history.ContinuedAsNew && g.claims.MayBeReplaced(next, g.choices) {
			line := *next.Step
			line.Instance, line.Fate, line.Reason, line.Choices = a.ID, history.FateDecide, history.ReasonOvertaken, []history.Choice{history.RunAgain}
			return &history.Plan{Guarded: true, Stage: history.PlanParked, Steps: []history.PlannedStep{line}}, nil
		}
	}
	if goesOn || err != nil {
		return nil, err
	}
	return g.table(history.PlanParked, nil)
}

func copyMessages(all []*InboxMessage) []*InboxMessage {
	copies := make([]*InboxMessage, len(all))
	for i, m := range all {
		copies[i] = new(*m)
	}
	return copies
}

// table describes the steps that are not settled. It names those of more that would change nothing.
func (g *guarded) table(stage history.PlanStage, more *history.Guard) (*history.Plan, error) {
	held, err := readHeld(g, g.a, heldGroup)
	if err != nil {
		return nil, err
	}
	held = g.withLocal(held)
	overtaken, err := g.overtaken(held)
	if err != nil {
		return nil, err
	}
	var keys [][]byte
	var marks, later []*rewind.Mark // later ones run again, and the code has not asked for them yet
	reruns := rerunsPrefix(g.a, g.r.Execution)
	err = scanOldSteps(g, rows.Key(g.a, TableKept, 0), g.claims, func(old oldStep) bool {
		if !bytes.Equal(old.key, g.localKey) {
			keys, marks = append(keys, old.key), append(marks, old.Mark)
			if old.Mark.Again && !old.Mark.IsForgottenUndo() && !old.Mark.MustBeClaimed(g.choices) && (old.hasInput() || bytes.HasPrefix(old.key, reruns)) {
				later = append(later, old.Mark)
			}
		}
		return true
	})
	if err != nil {
		return nil, err
	}
	t, claims := &history.Plan{Guarded: true, Stage: stage}, g.claims.Clone()
	claims.Recount(marks, g.choices)
	unclaimed := make(map[string]int)
	for i, m := range marks {
		if m.MustBeClaimed(g.choices) {
			unclaimed[string(keys[i])], t.Steps = len(t.Steps), append(t.Steps, m.Unclaimed())
		}
	}
	for _, m := range later { // a decision for their name reaches them, too
		t.Steps = append(t.Steps, claims.Describe(m, g.choices, false))
	}
	if stage == history.PlanParked {
		if held, err = g.showPairs(t, held, unclaimed); err != nil {
			return nil, err
		}
	}
	for _, h := range held {
		m := *h.Mark
		m.Again = m.Again || overtaken[h.id] // a new step then takes the decisions for a failed one
		t.Steps, marks = append(t.Steps, claims.Describe(h.Mark, g.choices, overtaken[h.id])), append(marks, &m)
	}
	slices.SortStableFunc(t.Steps, func(x, y history.PlannedStep) int { return cmp.Compare(uint32(x.Number), uint32(y.Number)) }) // new ones last
	t.Unused = rewind.UnusedDecisions(more, marks)
	rewind.Finish(t, g.a.ID)
	return t, nil
}

// showPairs adds the new inputs to the lines of unclaimed steps, and returns the other held steps.
func (g *guarded) showPairs(t *history.Plan, held []heldStep, lineOf map[string]int) ([]heldStep, error) {
	pairs, err := g.pairs(slices.DeleteFunc(slices.Clone(held), func(h heldStep) bool { return h.Mark.Again }), maxPairsOfName)
	if err != nil {
		return nil, err
	}
	for _, p := range pairs[:min(len(pairs), maxShownPairs)] {
		i, isUnclaimed := lineOf[string(p.old)]
		if !isUnclaimed {
			continue
		}
		old, err := g.oldOf(p)
		if err != nil {
			return nil, err
		}
		input, err := g.inputOf(p.heldStep)
		if err != nil {
			return nil, err
		}
		t.Recorded = t.Recorded || p.Mark != g.local && p.Held.Episode < g.r.Episodes
		line := &t.Steps[i]
		line.Reason, line.Choices = history.ReasonOtherInput, []history.Choice{history.KeepResult, history.Ignore}
		if !old.isDone() && g.choices.Has(history.KeepResult, line.Name) {
			line.Choices = []history.Choice{history.KeepFailure, history.Ignore}
		}
		if showInputs(line, old.Input, input); p.Held.Target != line.Target {
			line.NewTarget = p.Held.Target
		}
		held = slices.DeleteFunc(held, func(h heldStep) bool { return h.id == p.id })
	}
	return held, nil
}

func (g *guarded) inputOf(h heldStep) (history.Payload, error) {
	if h.Mark == g.local {
		return g.t.Episode.NextLocal.Input, nil
	}
	e, err := g.decisionOf(h)
	return history.PayloadOf(e.Body), err
}

// ImpasseText says why an instance is parked.
func ImpasseText(p *history.Plan) string {
	texts := []struct {
		reason history.StepReason
		format string
	}{
		{history.ReasonOtherInput, "the code asks for %q with another input than in step %d, which %s"},
		{history.ReasonUnclaimed, "the code does not ask again for %q (step %d), which %s"},
		{history.ReasonOvertaken, "the code has gone on without %q (step %d), which %s"},
	}
	for _, t := range texts {
		if i := slices.IndexFunc(p.Steps, func(s history.PlannedStep) bool { return s.Reason == t.reason }); i >= 0 {
			step, clause := p.Steps[i], "may have acted"
			if step.Kind == history.StepReply && t.reason == history.ReasonOtherInput {
				return fmt.Sprintf("the code gives update %q another reply than its caller has got in step %d", step.Name, step.Number)
			} else if step.Kind == history.StepReply {
				return fmt.Sprintf("the code goes on without the reply to update %q that its caller has got in step %d", step.Name, step.Number)
			} else if step.Before == history.WasNotAsked {
				return fmt.Sprintf("the code asks for %q, which is new, but a later step of this run or of one above it may have replaced it", step.Name)
			} else if t.reason == history.ReasonOvertaken {
				clause = "would run again"
			} else if step.Before == history.WasCompleted {
				clause = "has acted"
			}
			return fmt.Sprintf(t.format, step.Name, step.Number, clause)
		}
	}
	return "the code does not ask for its old steps"
}

func impasseKey(a Address) []byte { return heldKey(a, impasseGroup, 0) }

func impasseFields(c *pack.Codec, p *history.Plan) {
	rows.ValuesField(c, &p.Steps)
	pack.Number(c, &p.MoreSteps)
	c.Bool(&p.Recorded)
}

// KeepImpasse notes why an instance was parked with [NeedsDecision], and stops its timers.
func KeepImpasse(s Store, a Address, r *Record, p *history.Plan, now time.Time) error {
	r.guard.decided = true
	c := pack.NewRecord(1<<10, 3)
	impasseFields(c, p)
	if err := keep(s, r, impasseKey(a), kept{Outcome: c.W.Bytes()}, rows.UnsplitBytes); err != nil {
		return err
	}
	if err := newGuarded(s, a, r, Turn{Began: now, Episode: history.Episode{Retries: r.Retries}}, &Effects{}).setClock(true); err != nil {
		return err
	}
	return writeRecord(s, a, r)
}

// ReadClaims returns the plan of an instance that [Record.IsClaiming]. more are decisions that it has not got yet.
func ReadClaims(s Reader, a Address, r *Record, more *history.Guard) (*history.Plan, error) {
	t, err := newGuarded(rows.NewDraft(s), a, r, Turn{}, &Effects{}).table(history.PlanClaiming, more)
	if err != nil || r.Parked.Cause != NeedsDecision {
		return t, err
	}
	k, err := readKept(s, impasseKey(a))
	if k == nil || err != nil {
		return t, err
	}
	c := pack.OpenRecord(k.Outcome)
	t.Stage, t.Steps = history.PlanParked, nil
	impasseFields(c, t)
	t.Unused = slices.DeleteFunc(t.Unused, func(d history.Decision) bool { // the steps of the turn that has parked have no rows
		return slices.ContainsFunc(t.Steps, func(s history.PlannedStep) bool { return s.Name == d.Step && slices.Contains(s.Choices, d.Choice) })
	})
	return t, c.Close()
}
