package partition

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A new step may end while it is held back. The history then has its decision, and a further rewind would take it for an old
// step that may run again with its key. But it has never run, and may be an unclaimed step with another input. So a row
// says that it is still new.

// withdraw is [guarded.drop] for a step that ends without having begun. answer is what the code gets if it has asked the
// step to end, or nil.
func (g *guarded) withdraw(h heldStep, answer *history.Failure) error {
	if err := g.drop(h); err != nil || !h.Mark.IsNew() || !g.t.Compact { // the row needs the same format level
		return err
	}
	var k kept
	if answer != nil {
		k.Outcome = history.EncodeEvents([]history.Event{arrivedEvent(g.t.Began, rewind.FailureOf(h.Mark.Step.Kind, h.id, answer))})
	}
	return keep(g, g.r, heldKey(g.a, unsentGroup, h.id), k, rows.UnsplitBytes)
}

// stayUnsent writes the row anew when such a step gets the failure that a rewind has kept. m may be nil.
func stayUnsent(s Store, a Address, r *Record, m *rewind.Mark, id int32) error {
	if m == nil || !m.Unsent {
		return nil
	}
	return keep(s, r, heldKey(a, unsentGroup, id), kept{}, rows.UnsplitBytes)
}

// addUnsent marks the decisions of these steps, and gives them the answers that the history lacks.
func (w *rewinding) addUnsent(s Reader) (err error) {
	w.unsent, err = readKeptByID(s, w.r, rows.KeptPrefix(w.a, unsentGroup))
	for id, k := range w.unsent {
		d := w.Past.Decisions[id]
		if d == nil || err != nil {
			continue
		}
		if d.MarkUnsent(); d.Outcome == nil && len(k.Outcome) > 0 {
			outcome, err := rows.DecodeEvent(k.Outcome)
			if err != nil {
				return err
			}
			d.Outcome, d.OutcomeRow = &outcome, w.r.Episodes
		}
	}
	return err
}

// forgetUnsent deletes the rows of the steps that the history loses, or that are pending again.
func (w *rewinding) forgetUnsent() error {
	for _, id := range slices.Sorted(maps.Keys(w.unsent)) {
		if d := w.Past.Decisions[id]; d != nil && d.Row < w.Cut && !w.IsResumed(d) {
			continue
		}
		if err := deleteKept(w, w.r, heldKey(w.a, unsentGroup, id)); err != nil {
			return err
		}
	}
	return nil
}
