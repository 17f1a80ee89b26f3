package partition

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A rewind keeps what the removed episodes have published, so that the code can recognize it. The ID of such a row counts
// the published items of its stream, from 1. The row stays when the code repeats the item, for the next rewind.

// keptItemBytes is what a kept item counts beyond its value.
const keptItemBytes = 1 << 10

// keptItemRowBytes keeps a row in one piece, so that an entry can replace it.
const keptItemRowBytes = history.MaxStreamItemBytes + keptItemBytes

// keptItems are the rows that a rewind writes for a stream, by their IDs.
type keptItems struct {
	stream openStream
	rows   map[int32]*kept
}

// historyHash stays the same in a rewind, and changes with continue-as-new.
func (r *Record) historyHash() int64 { return int64(hashOf(0, string(r.StoredAs())) >> 1) }

// findPublished finds the items that were published or repeated behind the cut.
func (w *rewinding) findPublished(s Reader, allowRepeats bool) error {
	if w.r.Streams.Count == 0 || !w.dated {
		return nil
	}
	streams, err := ReadStreams(s, w.a)
	bytes, scanned := 0, 0
	for _, info := range streams {
		intent := history.PublishIntent(info.Name)
		st, err := loadStream(s, w.a, w.r, info.Name)
		old, other := readKeptByID(s, w.r, w.a.intentPrefix(intent))
		if err := cmp.Or(err, other); err != nil {
			return err
		}
		rows := make(map[int32]*kept)
		for id, k := range old {
			if bytes += len(k.Input) + keptItemBytes; k.Turn > w.cut {
				k.Turn, rows[id] = 0, k
			}
		}
		for at, left := st.Rows-1, st.Published; left > 0; at-- {
			value, err := s.Get(w.a.streamKey(TableStreamItems, st.name, at))
			row, other := decodeStreamRow(value)
			if err := cmp.Or(err, other); err != nil {
				return err
			}
			if row.Task == 0 && (row.Turn <= w.cut || row.History != w.r.historyHash()) {
				break
			}
			for i := len(row.Items) - 1; row.Task == 0 && i >= 0; i, left = i-1, left-1 {
				if old[int32(left)] == nil && bytes <= maxRepeatedItemBytes {
					rows[int32(left)] = &kept{Intent: intent, Input: slices.Clone(row.Items[i])}
					bytes += len(row.Items[i]) + keptItemBytes
				}
			}
			if scanned += len(value) + keptItemBytes; bytes > maxRepeatedItemBytes || scanned > maxPastBytes {
				if allowRepeats {
					break
				}
				return fmt.Errorf("%w: stream %q has too many items to recognize those that the code publishes again; add --allow-repeats to accept them twice", ErrNotRewindable, st.name)
			}
		}
		if len(rows) > 0 || st.Rewound {
			w.items = append(w.items, keptItems{st, rows})
		}
	}
	return err
}

// keepPublished writes what [rewinding.findPublished] has found.
func (w *rewinding) keepPublished() error {
	for _, x := range w.items {
		x.stream.Rewound = w.r.Undone.Choice() != history.RedoUndone // a step that is redone is news
		x.stream.save(w, w.a, w.r)
		for _, id := range slices.Sorted(maps.Keys(x.rows)) {
			if err := keep(w, w.r, keptKey(w.a.intentPrefix(x.rows[id].Intent), id), *x.rows[id], keptItemRowBytes); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutRepeats returns the items of a turn that their streams get.
func withoutRepeats(s Store, a Address, r *Record, published []history.Published) (added []history.Published, _ error) {
	if !r.MayRepeat() {
		return published, nil
	}
	grown := make(map[string]bool)
	for _, p := range published {
		if p.Repeats != 0 {
			key := keptKey(a.intentPrefix(history.PublishIntent(p.Stream)), p.Repeats)
			k, err := readKept(s, key)
			st, other := loadStream(s, a, r, p.Stream)
			if err := cmp.Or(err, other); err != nil {
				return nil, err
			}
			if k != nil && k.Turn == 0 && (p.SkipRepeats || st.Rewound && !grown[p.Stream]) {
				k.Turn = r.Episodes + 1
				setRowWithin(s, key, k.encode(), keptItemRowBytes)
				continue
			}
		}
		added, grown[p.Stream] = append(added, p), true
	}
	return added, nil
}
