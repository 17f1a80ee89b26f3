package partition

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// keepDecisions keeps the decisions that the history loses, and the local activities that the guard must recognize.
func (w *rewinding) keepDecisions() error {
	if err := w.forgetFiredTimers(); err != nil {
		return err
	}
	inline := w.inlineBytes()
	for _, d := range w.Past.InDecidedOrder() {
		if d.Row < w.Cut && (d.Local == nil || !w.MayBeRetried(d)) || d.Void || d.BeginsAgain || d.IsNew() {
			continue
		}
		if prefix, k := w.keptRow(d); prefix != nil {
			id := d.ID
			if k.hasInput() {
				k.Mark = w.MarkOf(d)
			}
			if d.Local != nil {
				id = d.Local.First.ID
			}
			if err := keepBeside(w, w.r, prefix, id, k, inline); err != nil {
				return err
			}
		}
	}
	if err := w.keepUnfiredTimers(inline); err != nil {
		return err
	}
	if err := w.keepChildPoints(inline); err != nil {
		return err
	}
	return w.keepReplies(inline)
}

// forgetFiredTimers deletes the timers that earlier rewinds have kept, if a step is redone. The code has not got to them,
// so they come after that step.
func (w *rewinding) forgetFiredTimers() error {
	if !w.Redoes() || w.r.Kept == 0 {
		return nil
	}
	var fired [][]byte
	table := rows.Key(w.a, TableKept, 0)
	err := rows.ScanWhole(w, rows.KeptPrefix(w.a, pointsGroup+1), rows.PrefixEnd(table), func(key, value []byte, _ int) (bool, error) {
		if binary.BigEndian.Uint64(key[len(table):])%2 == 0 {
			return true, nil
		}
		k, err := decodeKept(value)
		if err != nil || len(k.Outcome) == 0 {
			return true, err
		}
		outcome, err := rows.DecodeEvent(k.Outcome)
		if err == nil && outcome.Body.Kind() == history.KindTimerFired {
			fired = append(fired, slices.Clone(key))
		}
		return true, err
	})
	for _, key := range fired {
		if err == nil {
			err = deleteKept(w, w.r, key)
		}
	}
	return err
}

// keepUnfiredTimers keeps an empty row for each lost timer that has not fired or begins again, if a later one with its
// duration stays fired. Timers take these rows in order, so the earlier one would otherwise fire at once.
func (w *rewinding) keepUnfiredTimers(inline int) error {
	fired := make(map[uint64]bool)
	for _, d := range slices.Backward(w.Past.InDecidedOrder()) {
		if d.Row < w.Cut {
			break
		}
		if d.Body.Kind() != history.KindTimerCreated || d.Void {
			continue
		}
		switch same, ok := sameness(d.Event, w.Past.Rows[d.Row][0].Time); {
		case !ok:
		case d.Outcome != nil && !d.BeginsAgain:
			fired[same] = true
		case fired[same]:
			if err := keepBeside(w, w.r, rows.KeptPrefix(w.a, same), d.ID, kept{}, inline); err != nil {
				return err
			}
		}
	}
	return nil
}

// inlineBytes returns how many bytes of a kept row are in the entry itself.
func (w *rewinding) inlineBytes() int {
	if w.staged || w.lostBytes() <= littleCarried {
		return rows.UnsplitBytes
	}
	return min(briefCarried, 2*littleCarried/len(slices.Concat(w.Past.Rows[w.Cut:]...))) // the keys of many rows need the rest of the entry
}

// lostBytes returns about how many bytes the rewind copies from the events that the history loses, with their marks.
func (w *rewinding) lostBytes() (n int) {
	for _, events := range w.Past.Rows[w.Cut:] {
		n += copiedBytes(events)
		for _, e := range events {
			intent, _ := history.IntentOf(e.Body)
			n += len(intent.Name) + len(intent.Target) + history.FailureIn(e.Body).Bytes() + 32
		}
	}
	for _, reply := range w.Replies {
		n += 2*len(reply.Step.Name) + len(reply.Step.Failure) + len(reply.Decided.Request)
	}
	return n
}

// keptRow returns what stays of a decision, and the prefix of its key; nil if nothing stays.
func (w *rewinding) keptRow(d *rewind.Decision) (prefix []byte, k kept) {
	if c := d.Local; c != nil && c.Last == d {
		return w.keptLocal(c)
	}
	same, ok := sameness(d.Event, w.Past.Rows[d.Row][0].Time)
	kind, done := d.Body.Kind(), d.Outcome != nil && rewind.Succeeded(d.Outcome.Body) && !d.Reopened
	switch {
	case !ok, d.Tries != nil && d.Tries.First != d: // the row of the first try stands for all
		return nil, k
	case d.Settled && d.Tries != nil:
		k.TaskKey, k.Outcome = d.TaskKey(), history.EncodeEvents([]history.Event{*d.Tries.Failure})
	case done, d.Settled:
		k.DoneKey, k.Outcome = d.TaskKey(), history.EncodeEvents([]history.Event{*d.Outcome})
	case kind == history.KindTimerCreated, kind == history.KindEntityOperationCalled:
		return nil, k // it begins again
	default:
		k.TaskKey, k.Unclear, k.UnclearChild = d.TaskKey(), w.mayHaveActed(d), w.unclearChild(d)
	}
	if intent, ok := history.IntentOf(d.Body); ok {
		k.Intent, k.Input = intent, history.PayloadOf(d.Body)
		return intentPrefix(w.a, intent), k
	}
	return rows.KeptPrefix(w.a, same), k
}

// mayHaveActed returns [kept].Unclear for a decision that runs again.
func (w *rewinding) mayHaveActed(d *rewind.Decision) bool {
	return d.Tries != nil && d.Tries.Unclear || d.Reopened
}

// unclearChild returns [kept].UnclearChild for a decision that runs again. Each rewind gives an open child another ID.
func (w *rewinding) unclearChild(d *rewind.Decision) history.ExecutionID {
	if d.Body.Kind() != history.KindSubOrchestrationInstanceCreated || !d.IsUnclear() {
		return ""
	}
	return history.ChildExecution(cmp.Or(d.EndedUnder, w.Past.Execution), d.ID)
}

// keptLocal is [rewinding.keptRow] for the last attempt of a call.
func (w *rewinding) keptLocal(c *rewind.LocalCall) (prefix []byte, k kept) {
	name := history.StepOf(c.Last.Body)
	k = kept{TaskKey: c.Key, Intent: history.LocalIntent(name, c.Digest), Input: c.Input, Unclear: c.Unclear}
	if c.First.Row < w.Cut {
		k.Intent, k.Input = history.LocalIntent(name, c.Name), nil
	}
	if c.Last.HasResult() || c.Last.Settled {
		outcome := history.Event{ID: c.Last.ID, Time: c.Last.Time, Body: c.Last.Body}
		if note := (history.Note{KeyRead: c.Last.KeyWasRead(), Unseen: w.hasItems && !w.FailuresOnly && w.Past.StoppedBehind(c.Last)}); note.KeyRead || note.Unseen {
			outcome.Extra = note.Extra()
		}
		k.Outcome = history.EncodeEvents([]history.Event{outcome})
	}
	return intentPrefix(w.a, k.Intent), k
}
