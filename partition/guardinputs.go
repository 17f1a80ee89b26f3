package partition

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A new step may be an old one with another input. The first new step of a name is taken for the first old one for which
// the code has not asked, and so on. That only shows both inputs, unless the operator has chosen [history.KeepResult].

// pair is a new step with the key of the old one.
type pair struct {
	heldStep
	old []byte
}

// pairs returns the first so many of each name for some new steps.
func (g *guarded) pairs(asked []heldStep, most int) (all []pair, err error) {
	type name struct {
		kind history.StepKind
		name string
	}
	if len(asked) == 0 {
		return nil, nil
	}
	nameOf := func(m *rewind.Mark) name { return name{m.Step.Kind, m.Step.Name} }
	prefix, first := rows.Key(g.a, TableKept, 0), nameOf(asked[0].Mark)
	// The rows of one activity are together and in order, so a long loop need not read all of them in each turn.
	inOrder := first.kind == history.StepActivity && !slices.ContainsFunc(asked, func(h heldStep) bool { return nameOf(h.Mark) != first })
	if inOrder {
		prefix = intentPrefix(g.a, history.Intent{Kind: history.KindTaskScheduled, Name: first.name})
	}
	old, reruns := make(map[name][]oldStep), rerunsPrefix(g.a, g.r.Execution)
	add := func(s oldStep) bool {
		if (s.hasInput() || bytes.HasPrefix(s.key, reruns)) && !s.Mark.IsDormant() {
			old[nameOf(s.Mark)] = append(old[nameOf(s.Mark)], oldStep{s.key, &kept{Mark: s.Mark}})
		}
		return true
	}
	err = scanOldSteps(g, prefix, g.claims, func(s oldStep) bool { return add(s) && (!inOrder || len(old[first]) < len(asked)) })
	if inOrder && err == nil {
		err = scanOldSteps(g, reruns, g.claims, add)
	}
	for n, steps := range old {
		slices.SortStableFunc(steps, func(x, y oldStep) int { return cmp.Compare(x.Mark.Step.Number, y.Mark.Step.Number) })
		old[n] = steps[:min(len(steps), most)]
	}
	for _, h := range asked {
		if steps := old[nameOf(h.Mark)]; len(steps) > 0 {
			all, old[nameOf(h.Mark)] = append(all, pair{h, steps[0].key}), steps[1:]
		}
	}
	return all, err
}

// oldOf reads the old step of a pair.
func (g *guarded) oldOf(p pair) (*kept, error) {
	k, err := readKept(g, p.old)
	if err != nil {
		return nil, err
	}
	return k, k.updateMark(g.claims, keptID(p.old))
}

// reuseResults gives new steps the outcomes of old ones, where the operator has said so.
func (g *guarded) reuseResults() error {
	all, err := readHeld(g, g.a, heldGroup)
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(h heldStep) bool { return h.Mark.Again || !g.choices.Has(history.KeepResult, h.Mark.Step.Name) })
	pairs, err := g.pairs(all, len(all))
	if err != nil {
		return err
	}
	for _, p := range pairs {
		if g.settledBytes > maxReleasedBytes && g.t.Episode.Completion() == nil {
			g.addEmptyTurn()
			break
		}
		old, err := g.oldOf(p)
		if err != nil {
			return err
		}
		if !g.mayReuse(old) {
			continue
		}
		if err := g.reuse(p, old); err != nil {
			return err
		}
		g.settledBytes += len(old.Outcome) + old.Mark.Failure.Bytes() + releasedStepBytes
	}
	return nil
}

// mayReuse is false for a step without a result that may have acted, until the operator has decided on that, too. An
// activity cannot run again then: its key belongs to the old input.
func (g *guarded) mayReuse(old *kept) bool {
	return old.isDone() || !old.Mark.InForce || old.Mark.KeepsFailure(g.choices) || old.Mark.Has(history.RunAgain, g.choices) && !old.Unclear
}

// reuseLocal is [guarded.reuseResults] for the next local activity. The old row gets the new input, so that the host finds it.
func (g *guarded) reuseLocal(next *history.NextLocal) error {
	pairs, err := g.pairs([]heldStep{{kept: &kept{Mark: g.local}}}, 1)
	if len(pairs) == 0 || err != nil {
		return err
	}
	key := pairs[0].old
	old, err := g.oldOf(pairs[0])
	if err != nil || !g.mayReuse(old) {
		return err
	}
	if g.local = old.Mark; old.hasInput() {
		if err := old.forOtherInput(); err != nil {
			return err
		}
		old.Intent, old.Input, g.localIsDone = history.LocalIntent(next.Name, next.Digest), next.Input, old.isDone()
		err = keepBeside(g, g.r, intentPrefix(g.a, old.Intent), keptID(key), *old, rows.UnsplitBytes)
	}
	return cmp.Or(err, deleteKept(g, g.r, key))
}

func (g *guarded) reuse(p pair, old *kept) error {
	if err := cmp.Or(deleteKept(g, g.r, p.old), g.drop(p.heldStep)); err != nil {
		return err
	}
	g.r.claim(old)
	g.r.claimCheck(old.Mark, p.id)
	g.fx.again, g.reused = nil, true
	key := cmp.Or(old.TaskKey, old.DoneKey) // for its undo
	if !old.isDone() && old.Unclear {       // it keeps its failure, whatever is decided later
		old.Outcome = history.EncodeEvents([]history.Event{arrivedEvent(g.t.Began, rewind.FailureOf(old.Mark.Step.Kind, p.id, oldFailure(old.Mark)))})
	}
	if old.Intent.Kind == history.KindTaskScheduled {
		if err := old.forOtherInput(); err != nil {
			return err
		}
		g.fx.again = old
		if _, err := continueTries(g, g.a, g.r, p.id, &history.TaskScheduled{}, old); err != nil { // its further tries get the same
			return err
		}
	}
	switch {
	case !old.isDone(): // it runs with the new input
		return g.hold(p.id, old.Mark, *p.Held)
	case len(old.Outcome) == 0 || p.Held.Abandoned:
		return nil
	}
	if old.Intent.Kind == history.KindEntityOperationCalled {
		e, err := g.decisionOf(p.heldStep)
		if err != nil {
			return err
		}
		g.noteOldAnswer(e)
	}
	return returnOutcome(old, p.id, key, g.fx)
}

// forOtherInput changes the key with which an activity would run again, now or after a further rewind.
func (k *kept) forOtherInput() error {
	unknown, err := k.hasUnclearKey()
	if k.TaskKey == "" || err != nil {
		return err
	}
	if k.isDone() {
		if outcome, err := rows.DecodeEvent(k.Outcome); err != nil || history.FailureIn(outcome.Body) == nil {
			return err
		}
	}
	k.TaskKey = history.KeyForOtherInput(k.TaskKey, unknown)
	return nil
}

// shownInputBytes bounds an input in a plan.
const shownInputBytes = 512

// showInputs adds both inputs to the line of an old step.
func showInputs(line *history.PlannedStep, old, now history.Payload) {
	if line.Excerpt = max(len(old), len(now)) > shownInputBytes; !line.Excerpt {
		line.Input, line.NewInput = bytes.Clone(old), bytes.Clone(now)
		return
	}
	if old.Encrypted() || now.Encrypted() {
		return
	}
	same := 0
	for same < min(len(old), len(now)) && old[same] == now[same] {
		same++
	}
	from := max(same-shownInputBytes/8, 0)
	excerpt := func(p history.Payload) history.Payload {
		return bytes.Clone(p[from:min(len(p), from+shownInputBytes/2)])
	}
	line.Input, line.NewInput = excerpt(old), excerpt(now)
}
