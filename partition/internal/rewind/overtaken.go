package rewind

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/shell"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// No history tells a fallback from any other step. So a step without a result is overtaken if a later one may have acted,
// unless the code has declared the two independent. Only the operator can let an overtaken step run.
//
// If the code remembers the undo of a step, the outcome of that would stand for the next undo. So such a step is overtaken,
// too. Either the operator lets it run with the rewind, which then forgets the undo; or it stays undone for good.
//
// A child that has completed may have left a fallback or a refund to its parent. So if it goes back, the later steps of
// the runs above it count, too. It cannot wait until these are claimed, because they need its result. So all that would
// wait for them in one run is overtaken: its failed, its undone and its new steps.

// followers counts steps by their items, so that one pass from the last step to the first finds all that are overtaken.
type followers struct {
	steps int
	// in counts the steps of each group and of each item. Its keys are the numbers of all groups and items down to there.
	in map[string]int
}

func (f *followers) add(items []history.Item) {
	if f.steps++; f.in == nil {
		f.in = make(map[string]int)
	}
	var group, item string
	for _, in := range items {
		group, item = pathsOf(item, in)
		f.in[group]++
		f.in[item]++
	}
}

// overtake reports whether any of them is not independent of a step with these items.
func (f *followers) overtake(items []history.Item) bool {
	beside, group, item := f.steps, "", ""
	for _, in := range items {
		if group, item = pathsOf(item, in); f.in[group] < beside {
			return true
		}
		beside = f.in[item]
	}
	return beside > 0
}

func pathsOf(outer string, in history.Item) (group, item string) {
	group = outer + "/" + strconv.Itoa(int(in.Group))
	return group, group + "/" + strconv.Itoa(int(in.Index))
}

// undoGroup has all undos: a saga goes on with the others if one fails.
const undoGroup = -1

// itemsOf returns the items of a decision.
func itemsOf(d *Decision) []history.Item {
	if d.Undo != nil {
		return append([]history.Item{{Group: undoGroup, Index: d.Undo.By[0].ID}}, d.items...)
	}
	return d.items
}

// markOvertaken sets [Mark].overtaken. A later step that has not acted counts if both may now run side by side, and
// the code has not started them together.
func (w *Plan) markOvertaken() {
	earlier, tries := w.Past.earlierTries(), make(map[*Decision][]step)
	for _, s := range w.steps { // each try of a child or a call is a step of its own
		if first := earlier[earlier[s[0]]]; first != nil {
			earlier[s[0]] = first
		}
		first := cmp.Or(earlier[s[0]], s[0])
		tries[first] = append(tries[first], s)
	}
	var later followers
	hasUndo := w.rememberedUndos()
	if w.Followed || slices.ContainsFunc(w.earlier, func(m *Mark) bool { return m.MustBeClaimed(w.Guard) && !m.isReply() }) {
		later.add(nil)
	}
	var together []*Decision // they run again, and have begun in one episode
	for _, begun := range slices.Backward(w.steps) {
		first, acted, again := begun[0], false, false
		if len(together) > 0 && together[0].Row != first.Row {
			for _, d := range together {
				later.add(itemsOf(d))
			}
			together = nil
		}
		for _, s := range slices.Backward(tries[first]) {
			m := w.marks[s.first()]
			if s.kind() == history.StepWait || m.IsForgottenUndo() {
				continue
			}
			followed := acted || hasUndo[s.number()] || later.overtake(itemsOf(first)) // a later try has other keys
			m.overtaken = m.Again && (followed && !s.completed() || w.Followed && m.Step.Before == history.WasUndone)
			s.last().Followed = followed && s.completed() && s.last().Reopened
			m.dormant = m.overtaken && !w.reruns(s)
			knownRetry := s[0].Tries != nil || s[0].Local != nil // the retry of a child or a call looks like a new step
			if m.overtaken && hasUndo[s.number()] && (m.dormant && knownRetry || !m.dormant && !m.NeedsDecision(w.Guard)) {
				m.Step.Reason = history.ReasonStaysUndone
			}
			gone := s.last().Void && m.Step.Before == history.WasUndone || w.Held[s.number()] && s.first().Row < w.Cut && s.last().Outcome == nil
			acted = acted || s.mayHaveActed() && !gone && (!m.InForce || m.MustBeClaimed(w.Guard))
			again = again || w.reruns(s) && !m.KeepsFailure(w.Guard) && (w.hasNews || s.first().Row < w.Cut)
		}
		if acted {
			later.add(itemsOf(first))
		} else if again {
			together = append(together, first)
		}
	}
}

// NeedsDecision reports whether the step is overtaken, and the operator has not said what becomes of it.
func (m *Mark) NeedsDecision(g *history.Guard) bool {
	return m.overtaken && !m.Has(history.RunAgain, g) && !m.KeepsFailure(g)
}

// RefuseOvertaken refuses a rewind that would run an overtaken step again. The plan must have been settled.
func (w *Plan) RefuseOvertaken() error {
	var names stepnames.List
	keep := ""
	for _, s := range w.steps {
		if m := w.marks[s.first()]; !m.dormant && m.NeedsDecision(w.Guard) {
			if names = names.With(m.Step.Name); len(names) == 1 && m.Step.Before != history.WasUndone {
				keep = "add --keep-failure " + shell.Join(names) + " if that is so; "
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	return NotRewindable(Refuse(history.ObjectionDecision, "%s would run again, but later steps may have replaced it; %sadd --run-again %s only if it is not",
		names, keep, shell.Join(names[:1])))
}

// Followed reports whether the run is a child, and a later step above it may have acted.
func (c *Claims) Followed() bool { return c.followed }

// MayBeReplaced reports whether a step is new in such a run, and the operator has not let it run.
func (c *Claims) MayBeReplaced(m *Mark, g *history.Guard) bool {
	return c.followed && m.IsNew() && !m.Has(history.RunAgain, g) && !m.Has(history.Ignore, g)
}

// Held is a step that the code has asked for after the rewind, and that has not begun.
type Held struct {
	*Mark
	// ID and Episode are those of its decision.
	ID      int32
	Episode int64
}

// Overtaken returns the IDs of the held steps that need a decision. Besides those that the plan has found, these are the steps
// after which the code has asked for a new one. Old outcomes and messages come at once, so it may have taken them for slow.
// A new step is in that danger only if a timer or a message has come while it was held.
func (c *Claims) Overtaken(held []Held, g *history.Guard, itemsOf func(i int) ([]history.Item, error)) (map[int32]bool, error) {
	found := make(map[int32]bool)
	for _, h := range held {
		found[h.ID] = c.MayBeReplaced(h.Mark, g)
	}
	exposed := func(h Held) bool {
		return (h.Again || h.ID <= c.wokenAt) && h.Step.Kind != history.StepMessage && !h.Has(history.RunAgain, g)
	}
	first := slices.IndexFunc(held, exposed)
	var fresh, later followers // the new steps, and those of them in later episodes
	var together [][]history.Item
	for i := len(held) - 1; first >= 0 && i >= first; i-- {
		h := held[i]
		if i+1 < len(held) && held[i+1].Episode != h.Episode {
			for _, items := range together {
				later.add(items)
			}
			together = nil
		}
		isNew := h.IsNew()
		found[h.ID] = found[h.ID] || h.Again && exposed(h) && (h.overtaken || h.ID <= c.overtaken)
		if !isNew && fresh.steps == 0 {
			continue
		}
		items, err := itemsOf(i)
		if err != nil {
			return nil, err
		}
		if exposed(h) && (h.Again && fresh.overtake(items) || later.overtake(items)) {
			found[h.ID] = true
		}
		if isNew {
			fresh.add(items)
			together = append(together, items)
		}
	}
	return found, nil
}
