package journal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Group begins the keys of all journals. No replica has it.
const Group = ^uint32(0) - 3

// A key has [Group], a kind and the replica's group. Another form of a row needs another kind.
const (
	// kindMarks has one row, which lists the marks.
	kindMarks = 1
	// kindBatch goes on with the [mark] behind the batch. The value has the hashes as one field. Then it has for
	// each key how many bytes it shares with the one before, a field with the rest, and a field with the end of
	// a deleted range. A field is a length and bytes.
	kindBatch = 2
)

// A journal reaches back to a few backups, because some fail or go to other places. If it is small, it reaches further.
const (
	maxBytes   = 256 << 20
	smallBytes = 16 << 20
	fewMarks   = 4
	maxMarks   = 300
)

// mark is a place in a journal.
type mark struct {
	index  uint64 // of the log
	offset uint64 // the bytes that were written before
}

const markBytes = 16

func (m mark) append(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, m.index), m.offset)
}

func decodeMark(b []byte) mark {
	return mark{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

func kindKey(kind byte) []byte {
	return append(binary.BigEndian.AppendUint32(make([]byte, 0, 32), Group), kind)
}

func groupKey(kind byte, group uint32) []byte {
	return binary.BigEndian.AppendUint32(kindKey(kind), group)
}

func batchKey(group uint32, at mark) []byte { return at.append(groupKey(kindBatch, group)) }

func batchesEnd(group uint32) []byte { return append(groupKey(kindBatch, group), 0xff) }

// Writer keeps the journal of one replica. It writes nothing before the first mark, and ends if the journal
// overflows before the next one. So a cluster without backups pays nothing. One goroutine uses it.
type Writer struct {
	group  uint32
	limit  uint64
	marks  []mark // where backups began, the oldest first
	offset uint64

	// These are about the batch that is being applied.
	marked bool
	hashes []byte
	row    []byte
}

// NewWriter continues the journal that a store has for a group.
func NewWriter(db pebble.Reader, group uint32) (*Writer, error) {
	w := &Writer{group: group, limit: maxBytes}
	marks, closer, err := db.Get(groupKey(kindMarks, group))
	if errors.Is(err, pebble.ErrNotFound) {
		return w, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the journal of group %d: %w", group, err)
	}
	defer closer.Close()
	for ; len(marks) >= markBytes; marks = marks[markBytes:] {
		m := decodeMark(marks)
		w.marks, w.offset = append(w.marks, m), m.offset
	}
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: batchKey(group, mark{}), UpperBound: batchesEnd(group)})
	if err != nil {
		return nil, err
	}
	if it.Last() {
		w.offset = max(w.offset, decodeMark(it.Key()[len(it.Key())-markBytes:]).offset)
	}
	return w, it.Close()
}

// Limit lowers the most bytes that the journal may have, from the next batch on. 0 takes that back.
func (w *Writer) Limit(bytes uint64) { w.limit = min(cmp.Or(bytes, maxBytes), maxBytes) }

// Entry notes the rolling hashes around an entry of the next batch. marks says that a backup is about to begin.
func (w *Writer) Entry(before, after uint64, marks bool) {
	if len(w.hashes) == 0 {
		w.hashes = binary.BigEndian.AppendUint64(w.hashes, before)
	}
	w.hashes, w.marked = binary.BigEndian.AppendUint64(w.hashes, after), w.marked || marks
}

// Note adds the row of the journal to a batch that has all writes of its entries. index is that of the last entry.
func (w *Writer) Note(b *pebble.Batch, index uint64) error {
	hashes, marked := w.hashes, w.marked
	w.hashes, w.marked = w.hashes[:0], false
	if marked {
		w.marks = append(w.marks, mark{index, w.offset})
	}
	if len(w.marks) == 0 || len(hashes) == 0 {
		return nil
	}
	row, err := appendKeys(appendField(w.row[:0], hashes), b)
	if err != nil {
		return err
	}
	if cap(row) <= 64<<10 {
		w.row = row
	}
	w.offset += uint64(len(row)) + 2*markBytes // about the key
	if err := b.Set(batchKey(w.group, mark{index, w.offset}), row, nil); err != nil {
		return err
	}
	if !marked && !w.tooLong() {
		return nil
	}
	return w.trim(b)
}

func (w *Writer) tooLong() bool {
	size := w.offset - w.marks[0].offset
	return size > w.limit || size > smallBytes && len(w.marks) > fewMarks || len(w.marks) > maxMarks
}

// trim drops the oldest marks with their rows, and stores the others.
func (w *Writer) trim(b *pebble.Batch) error {
	for w.tooLong() {
		if w.marks = w.marks[1:]; len(w.marks) == 0 {
			return Drop(b, w.group)
		}
		if err := b.DeleteRange(batchKey(w.group, mark{}), batchKey(w.group, w.marks[0]), nil); err != nil {
			return err
		}
	}
	var row []byte
	for _, m := range w.marks {
		row = m.append(row)
	}
	return b.Set(groupKey(kindMarks, w.group), row, nil)
}

func appendKeys(row []byte, b *pebble.Batch) ([]byte, error) {
	var last []byte
	for r := b.Reader(); ; {
		kind, key, end, ok, err := r.Next()
		if !ok {
			return row, err
		}
		if kind != pebble.InternalKeyKindRangeDelete {
			end = nil
		}
		shared := 0
		for shared < min(len(key), len(last)) && key[shared] == last[shared] {
			shared++
		}
		row, last = appendField(appendField(binary.AppendUvarint(row, uint64(shared)), key[shared:]), end), key
	}
}

func appendField(b, field []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(field))), field...)
}

// Drop deletes the journal of a group.
func Drop(from pebble.Writer, group uint32) error {
	return errors.Join(
		from.Delete(groupKey(kindMarks, group), pebble.NoSync),
		from.DeleteRange(batchKey(group, mark{}), batchesEnd(group), pebble.NoSync))
}

// Forget deletes the keys that all journals have noted so far. Their writers go on.
func Forget(in pebble.Writer) error {
	return in.DeleteRange(kindKey(kindBatch), kindKey(kindBatch+1), pebble.NoSync)
}
