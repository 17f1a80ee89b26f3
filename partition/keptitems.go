package partition

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Except under old rules, each episode notes where its published items are. A rewind keeps those of the lost episodes
// like decisions, and the code learns which events are old. The engine says which items repeat a kept one; see
// engine/streams.go. That one then belongs to the new episode, so the next rewind finds it there.

// lostItems are the items that the episodes behind the cut of a rewind have published.
type lostItems struct {
	items    []kept
	hasItems bool // these, or some that earlier rewinds have left
	// rowsLeft and bytesLeft are what the decisions leave of the limits of a rewind.
	rowsLeft, bytesLeft int
}

// findItems reads them. If there are too many, it refuses the rewind, or with allowRepeats leaves the later ones out.
// left is what earlier rewinds have kept.
func (w *rewinding) findItems(s Reader, left []history.KeptDecision, allowRepeats bool) error {
	for _, d := range left {
		if d.Intent.Kind == 0 {
			w.hasItems, w.rowsLeft = true, w.rowsLeft-1
		}
	}
	read := itemReader(s, w.a)
	for _, events := range w.Past.Rows[w.Cut:] {
		note, err := events[0].Note()
		if err != nil {
			return err
		}
		for _, span := range note.Published {
			values, err := read(span)
			if err != nil {
				return err
			}
			for i, value := range values {
				w.rowsLeft, w.bytesLeft = w.rowsLeft-1, w.bytesLeft-len(value)-len(span.Stream)
				if full := w.rowsLeft < 0 || w.bytesLeft < 0; full && allowRepeats {
					return nil
				} else if full {
					return rewind.NotRewindable(rewind.Refuse(history.ObjectionRepeats,
						"it has published too much since its first failure, and only %d items can be recognized; add --allow-repeats to let stream %q get the others again", len(w.items), span.Stream))
				}
				item := history.ItemSpan{Stream: span.Stream, Row: span.Row, From: span.From + int64(i), Count: 1}
				w.items, w.hasItems = append(w.items, kept{Item: &item, Input: slices.Clone(value)}), true
			}
		}
	}
	return nil
}

// itemReader returns a function that reads items. It remembers the last row of each stream.
func itemReader(s Reader, a Address) func(history.ItemSpan) ([]history.Payload, error) {
	type lastRow struct {
		streamRow
		position int64
	}
	known := make(map[string]lastRow)
	return func(span history.ItemSpan) ([]history.Payload, error) {
		row := known[span.Stream]
		if row.Items == nil || row.position != span.Row {
			value, err := s.Get(streamKey(a, TableStreamItems, span.Stream, span.Row))
			if err != nil {
				return nil, err
			}
			if row.streamRow, err = decodeStreamRow(value); err != nil {
				return nil, err
			}
			row.position = span.Row
			known[span.Stream] = row
		}
		if span.From+span.Count > int64(len(row.Items)) {
			return nil, fmt.Errorf("%w: row %d of stream %q of %s lacks published items", pack.ErrMalformed, span.Row, span.Stream, a)
		}
		return row.Items[span.From:][:span.Count], nil
	}
}

// keepItems writes a row for each.
func (w *rewinding) keepItems() error {
	for _, k := range w.items {
		if err := keep(w, w.r, itemKey(w.a, *k.Item), k, min(rows.UnsplitBytes, littleCarried/len(w.items))); err != nil {
			return err
		}
	}
	return nil
}

func itemKey(a Address, item history.ItemSpan) []byte {
	row := rows.Hash(0, item.Stream, strconv.FormatInt(item.Row, 10))
	return keptKey(binary.BigEndian.AppendUint64(rows.KeptPrefix(a, itemsGroup), row), int32(item.From))
}

// IsReturned reports whether a message counts for [history.Note].Returned.
func (r *Record) IsReturned(m *InboxMessage) bool {
	return r.guard != nil && r.guard.hasItems && r.guard.isReturned(m) && !m.EndsPause()
}

// markAgain sets [history.Note].Again of an outcome, if the rewind has kept items.
func markAgain(e *history.Event, hasItems bool) error {
	if !hasItems {
		return nil
	}
	return changeNote(e, func(n *history.Note) { n.Again = !n.Unseen })
}

// markUnseen tells the outcomes that the code has had from those that have only arrived. What it publishes for the
// latter is new, even if it has published an equal item for an earlier result of the step.
func (w *rewinding) markUnseen() error {
	for _, d := range w.Past.Decisions {
		if !w.hasItems || d.Outcome == nil || d.OutcomeRow < w.Cut {
			continue
		}
		d.Outcome = new(*d.Outcome)
		err := changeNote(d.Outcome, func(n *history.Note) {
			n.Again = n.Again || d.OutcomeRow < w.r.Episodes
			n.Unseen = !n.Again
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func changeNote(e *history.Event, change func(*history.Note)) error {
	note, err := e.Note()
	others := bytes.TrimPrefix(e.Extra, note.Extra())
	change(&note)
	e.Extra = append(note.Extra(), others...)
	return err
}

// markReturned marks the old outcomes among [Effects].Returned. While a run claims its steps, the others only say that
// the code has canceled a held step again.
func markReturned(r *Record, returned []*InboxMessage, claiming bool) error {
	for _, m := range returned {
		if err := markAgain(&m.Event, r.guard != nil && r.guard.hasItems && (m.old || claiming) && !m.EndsPause()); err != nil {
			return err
		}
	}
	return nil
}

// applyItems stores the items of a turn, uses up the kept ones that it repeats, and notes both in the turn.
func applyItems(s Store, a Address, r *Record, t *Turn) error {
	for _, repeat := range t.Episode.Repeats {
		if repeat.ID != history.NoID {
			continue
		}
		key := append(rows.Key(a, TableKept, len(repeat.Ref)), repeat.Ref...)
		k, err := readKept(s, key)
		if err != nil {
			return err
		} else if k == nil || k.Item == nil {
			continue
		}
		if err := deleteKept(s, r, key); err != nil {
			return err
		}
		t.items = append(t.items, *k.Item)
	}
	added, err := publish(s, a, r, t.Episode.Published)
	if t.items = joinSpans(t.items); len(added) > 0 && r.repeatsItemsIn(*t) {
		t.items = append(t.items, added...)
	}
	return err
}

// joinSpans sorts spans, and makes one of those that follow each other in a row.
func joinSpans(spans []history.ItemSpan) (joined []history.ItemSpan) {
	slices.SortFunc(spans, func(x, y history.ItemSpan) int {
		return cmp.Or(cmp.Compare(x.Stream, y.Stream), cmp.Compare(x.Row, y.Row), cmp.Compare(x.From, y.From))
	})
	for _, s := range spans {
		if i := len(joined) - 1; i >= 0 && joined[i].Stream == s.Stream && joined[i].Row == s.Row && joined[i].From+joined[i].Count == s.From {
			joined[i].Count += s.Count
		} else {
			joined = append(joined, s)
		}
	}
	return joined
}
