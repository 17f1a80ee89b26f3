package rows

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/internal/pack"
)

// A change of an instance may have too many rows for one entry. It is made on a [Recording]. Its new rows of
// [TableKept] and [TableInbox] are then staged: written ahead, page by page. Each page begins with a marker in the unfinished
// table that lists its keys, and the entry with the rest of the change deletes the markers. Until then, the rows do not count.

// Recording is a [Draft] that remembers its writes in their order.
type Recording struct {
	*Draft
	writes []write
	again  map[string]bool // keys that were written more than once
}

type write struct {
	op         writeOp
	key, value []byte // or the two ends of a range
	size       int64
}

type writeOp uint8

const (
	opSet writeOp = iota
	opAhead
	opDelete
	opDeleteRange
	opAddSize
)

// NewRecording returns a recording without writes.
func NewRecording(below Reader) *Recording {
	return &Recording{Draft: NewDraft(below), again: make(map[string]bool)}
}

func mayBeStaged(t Table) bool { return t == TableKept || t == TableInbox }

func (r *Recording) write(op writeOp, key, value []byte) {
	if TableOf(key) == TableUnfinished && mayBeStaged(Table(key[TableHeader])) { // pages list the pieces of their rows, too
		return
	}
	if op == opAhead && mayBeStaged(TableOf(key)) {
		op = opSet
	}
	if _, ok := r.written[string(key)]; ok {
		r.again[string(key)] = true
	}
	r.Draft.Set(key, value)
	r.writes = append(r.writes, write{op: op, key: key, value: value})
}

// Set implements [Store].
func (r *Recording) Set(key, value []byte) { r.write(opSet, key, value) }

// WriteAhead implements [Store].
func (r *Recording) WriteAhead(key, value []byte) { r.write(opAhead, key, value) }

// Delete implements [Store].
func (r *Recording) Delete(key []byte) { r.write(opDelete, key, nil) }

// DeleteRange implements [Store].
func (r *Recording) DeleteRange(from, to []byte) {
	r.Draft.DeleteRange(from, to)
	r.writes = append(r.writes, write{op: opDeleteRange, key: from, value: to})
}

// AddSize implements [Store].
func (r *Recording) AddSize(key []byte, bytes int64) {
	r.writes = append(r.writes, write{op: opAddSize, key: key, size: bytes})
}

// Staged has the writes of a [Recording] that are still to be made.
type Staged struct {
	// LastBytes is the size of what [Staged.Write] puts into the last entry.
	LastBytes int

	a           Address
	pages       uint32 // that are written
	ahead, last []write
}

// Stage divides the writes, all of which belong to one instance. Only a row can go ahead that is new, and that no other
// write concerns.
func (r *Recording) Stage(a Address) (*Staged, error) {
	s := &Staged{a: a, ahead: r.writes[:0]}
	for _, w := range r.writes {
		if w.op == opSet && mayBeStaged(TableOf(w.key)) && !r.again[string(w.key)] && !r.inRange(w.key) {
			if old, err := r.below.Get(w.key); err != nil {
				return nil, err
			} else if old == nil {
				s.ahead = append(s.ahead, w)
				continue
			}
		}
		if s.last = append(s.last, w); w.op != opAhead {
			s.LastBytes += len(w.key) + len(w.value)
		}
	}
	return s, nil
}

// StagedPrefix is what the keys of an instance's markers begin with.
func StagedPrefix(a Address) []byte { return UnfinishedKey(a.Partition, Key(a, TableKept, 0)) }

func (s *Staged) marker(page uint32) []byte {
	return binary.BigEndian.AppendUint32(StagedPrefix(s.a), page)
}

// writePage writes the next rows ahead. It returns false if none are left.
func (s *Staged) writePage(to Store) bool {
	list, n, head := slices.Clone(EmptyValue), 0, len(Key(s.a, TableKept, 0))
	for size := 0; n < len(s.ahead) && size < PieceBytes; n++ {
		w := s.ahead[n]
		list = append(append(list, byte(TableOf(w.key)), byte(len(w.key)-head)), w.key[head:]...)
		size += len(w.key) + len(w.value)
	}
	if n == 0 {
		return false
	}
	to.WriteAhead(s.marker(s.pages), list)
	for _, w := range s.ahead[:n] {
		to.WriteAhead(w.key, w.value)
	}
	clear(s.ahead[:n])
	s.pages, s.ahead = s.pages+1, s.ahead[n:]
	return true
}

// Write writes all pages ahead, and then makes the other writes.
func (s *Staged) Write(to Store) {
	for s.writePage(to) {
	}
	for page := range s.pages {
		to.Delete(s.marker(page))
	}
	for _, w := range s.last {
		switch w.op {
		case opSet:
			to.Set(w.key, w.value)
		case opAhead:
			to.WriteAhead(w.key, w.value)
		case opDelete:
			to.Delete(w.key)
		case opDeleteRange:
			to.DeleteRange(w.key, w.value)
		case opAddSize:
			to.AddSize(w.key, w.size)
		}
	}
}

// listedKeys returns the keys that a marker lists; none if it stands for one row or one prefix.
func listedKeys(marker, value []byte) (keys [][]byte, _ error) {
	if len(value) <= len(EmptyValue) {
		return nil, nil
	}
	a, _, err := CutAddress(binary.BigEndian.Uint32(marker), marker[TableHeader+1:])
	for list := value[len(EmptyValue):]; len(list) > 0 && err == nil; list = list[2+int(list[1]):] {
		if len(list) < 2 || len(list) < 2+int(list[1]) || !mayBeStaged(Table(list[0])) {
			return nil, fmt.Errorf("%w: the list of staged rows of %s", pack.ErrMalformed, a)
		}
		keys = append(keys, append(Key(a, Table(list[0]), int(list[1])), list[2:][:list[1]]...))
	}
	return keys, err
}

// WithoutStaged returns a reader that hides the rows whose markers begin with a prefix.
func WithoutStaged(r Reader, prefix []byte) (Reader, error) {
	d := NewDraft(r)
	err := Scan(r, prefix, PrefixEnd(prefix), func(marker, value []byte) (bool, error) {
		keys, err := listedKeys(marker, value)
		for _, key := range keys {
			d.Delete(key)
		}
		return true, err
	})
	if len(d.keys) == 0 {
		return r, err
	}
	return d, err
}

// DeleteUnfinished deletes the markers that begin with a prefix, and the rows for which they stand. Staged rows may be too
// many for one entry, so a store may have a method that deletes ahead.
func DeleteUnfinished(s Store, prefix []byte) error {
	var markers [][2][]byte
	err := s.Scan(prefix, PrefixEnd(prefix), func(key, value []byte) bool {
		markers = append(markers, [2][]byte{slices.Clone(key), slices.Clone(value)})
		return true
	})
	if err != nil {
		return err
	}
	deleteAhead := s.Delete
	if a, ok := s.(interface{ DeleteAhead(key []byte) }); ok {
		deleteAhead = a.DeleteAhead
	}
	for _, m := range markers {
		keys, err := listedKeys(m[0], m[1])
		if row := slices.Concat(m[0][:TableHeader-1], m[0][TableHeader:]); err == nil && keys == nil {
			err = DeleteAll(s, PieceKey(row, 0), PrefixEnd(row))
		}
		if err != nil {
			return err
		}
		for _, key := range keys {
			deleteAhead(key)
		}
		s.Delete(m[0])
	}
	return nil
}
