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
	old := make(map[name][][]byte)
	err = scanOldSteps(g, prefix, g.claims, func(s oldStep) bool {
		if s.hasInput() {
			old[nameOf(s.Mark)] = append(old[nameOf(s.Mark)], s.key)
		}
		return !inOrder || len(old[first]) < len(asked)
	})
	for n, keys := range old {
		slices.SortStableFunc(keys, func(x, y []byte) int { return cmp.Compare(keptID(x), keptID(y)) })
		old[n] = keys[:min(len(keys), most)]
	}
	for _, h := range asked {
		if keys := old[nameOf(h.Mark)]; len(keys) > 0 {
			all, old[nameOf(h.Mark)] = append(all, pair{h, keys[0]}), keys[1:]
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

// reuseResults gives new steps the outcomes of old ones, where the operator has said so. It reports whether it has changed any.
func (g *guarded) reuseResults() (reused bool, err error) {
	all, err := readHeld(g, g.a, heldGroup)
	if err != nil {
		return false, err
	}
	all = slices.DeleteFunc(all, func(h heldStep) bool { return h.Mark.Again || !g.choices.Has(history.KeepResult, h.Mark.Step.Name) })
	pairs, err := g.pairs(all, len(all))
	if err != nil {
		return false, err
	}
	for _, p := range pairs {
		if g.settledBytes > maxReleasedBytes && g.t.Episode.Completion() == nil {
			break
		}
		old, err := g.oldOf(p)
		if err != nil {
			return false, err
		}
		if !old.isDone() && old.Mark.InForce {
			continue // it has no result, and must not act twice
		}
		if err := g.reuse(p, old); err != nil {
			return false, err
		}
		reused, g.settledBytes = true, g.settledBytes+len(old.Outcome)+old.Mark.Failure.Bytes()+releasedStepBytes
	}
	return reused, nil
}

func (g *guarded) reuse(p pair, old *kept) error {
	if err := cmp.Or(deleteKept(g, g.r, p.old), g.drop(p.heldStep)); err != nil {
		return err
	}
	if g.r.claim(old); !old.isDone() { // it has failed clearly, and runs with the new input
		g.fx.again = nil
		return g.hold(p.id, old.Mark, *p.Held)
	}
	if len(old.Outcome) == 0 || p.Held.Abandoned {
		return nil
	}
	return returnOutcome(old, p.id, g.fx)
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
