package partition

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The index has a row for the parent, some ancestors and each tag of a listed orchestration. The key has the task hub, the term
// and the [history.ListPosition]. So the rows of a term have the order of the lists, and a search can go on in either of them.
//
// The rows follow from the record, and nothing counts them. So they are set and deleted without a read, whether
// they are there or not. The leader drops these writes until [Meta].Indexing is set.

// term is the hash of a tag or a parent. It is long enough that two are never the same.
type term [16]byte

// maxIndexedTags bounds the rows of an orchestration. With more tags, it has the term manyTags for all of them.
const maxIndexedTags = 32

var manyTags = term{}

func tagTerm(key, value string) term {
	text := binary.AppendUvarint(make([]byte, 0, 128), uint64(len(key)))
	sum := sha256.Sum256(append(append(text, key...), value...))
	return term(sum[:])
}

// parentTerm uses the empty key, which no tag has.
func parentTerm(id history.InstanceID) term { return tagTerm("", string(id)) }

// terms returns the terms under which the instance belongs in the index.
func (r *Record) terms() (all []term) {
	if r.Listing == NotListed {
		return nil
	}
	if r.Parent != nil {
		all = append(all, parentTerm(r.Parent.Instance))
	}
	for _, id := range r.Ancestors {
		all = append(all, ancestorTerm(id))
	}
	switch {
	case len(r.Tags) > maxIndexedTags:
		all = append(all, manyTags)
	case len(r.Tags) > 0:
		for _, key := range slices.Sorted(maps.Keys(r.Tags)) {
			all = append(all, tagTerm(key, r.Tags[key]))
		}
	}
	return all
}

func (t term) prefix(partition uint32, hub history.TaskHub, extra int) []byte {
	key := rows.TableKey(partition, TableIndex, len(hub)+1+len(t)+extra)
	return append(append(append(key, hub...), 0), t[:]...)
}

func indexKey(a Address, r *Record, t term) []byte {
	return appendNewest(r.position(a), t.prefix(a.Partition, a.Hub, 9+len(a.ID)))
}

func parseIndexKey(key []byte) (_ history.TaskHub, t term, p history.ListPosition, err error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil || len(rest) < len(t) {
		return "", t, p, rows.ErrShortKey
	}
	p, err = parseNewest(rest[len(t):])
	return history.TaskHub(hub), term(rest), p, err
}

// reindex replaces the rows of some terms by those of others.
func reindex(s Store, a Address, r *Record, from, to []term) {
	for _, t := range from {
		if !slices.Contains(to, t) {
			s.Delete(indexKey(a, r, t))
		}
	}
	for _, t := range to {
		if !slices.Contains(from, t) {
			s.Set(indexKey(a, r, t), rows.EmptyValue)
		}
	}
}

// Backfill adds a page of stored instances to the index, from a key of [SlotStart] or of the page before. It reads
// and writes about maxBytes. It returns the key of the next page, and [Meta].IndexedSlots.
func Backfill(s Store, from []byte, maxBytes int) (next []byte, slots int, err error) {
	var keys [][]byte
	rec := new(Record)
	err = Scan(s, from, rows.PrefixEnd(from[:rows.TableHeader]), func(key, value []byte) (bool, error) {
		if maxBytes <= 0 {
			next = bytes.Clone(key)
			return false, nil
		}
		a, _, err := ParseAddress(key)
		if err == nil {
			err = rec.decode(value)
		}
		if err != nil {
			return false, fmt.Errorf("index %s: %w", a, err)
		}
		maxBytes -= len(key) + len(value)
		for _, t := range rec.terms() {
			row := indexKey(a, rec, t)
			keys, maxBytes = append(keys, row), maxBytes-len(row)
		}
		return true, nil
	})
	if err != nil {
		return nil, 0, err
	}
	for _, row := range keys {
		s.Set(row, rows.EmptyValue)
	}
	if next == nil {
		return nil, history.Slots, nil
	}
	slot, err := slotAtFront(next)
	return next, int(slot), err
}

// SlotStart returns the key at which the records of a slot begin.
func SlotStart(partition uint32, slot int) []byte {
	return binary.BigEndian.AppendUint16(rows.TableKey(partition, TableInstances, 2), uint16(slot))
}

func slotOfIndexed(key []byte) (history.Slot, error) {
	hub, _, p, err := parseIndexKey(key)
	return history.SlotOf(hub, p.ID), err
}

func describeIndexed(key []byte) (string, error) {
	hub, t, p, err := parseIndexKey(key)
	return fmt.Sprintf("index %s %x %s %s", hub, t[:4], rows.ClockText(p.Created), p.ID), err
}
