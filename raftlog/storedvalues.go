package raftlog

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// This file has what a start does about the files of values.

// valuesOf returns the values of the stored entries first ≤ index < end. No entry with values has its data in a file.
func (s *logStore) valuesOf(g GroupID, first, end uint64) (values []entryValue, err error) {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: entryKey(g, first), UpperBound: entryKey(g, max(first, end))})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, it.Close()) }() // Close returns the errors of the iterator
	for it.First(); it.Valid(); it.Next() {
		var e raft.Log
		row, err := it.ValueAndErr()
		if err == nil {
			err = viewEntryValue(indexIn(it.Key()), row, &e)
		}
		if err != nil {
			return nil, err
		}
		if valueBytes(&e) == 0 {
			continue
		}
		for _, ref := range refsIn(e.Data) {
			values = append(values, entryValue{ref, e.Index})
		}
	}
	return values, nil
}

// missingValues returns the files that are gone: those that the state or a later entry needs, and those with only garbage.
// A damaged table of the state is no error: the read has noted it, and the replica must still open.
func (l *groupLog) missingValues(state *pebble.DB, applied uint64) (lost, garbage []valuefiles.File, err error) {
	if lost, garbage, err = l.missingOfState(state); err != nil && !pebble.IsCorruptionError(err) {
		return nil, nil, err
	}
	logged, err := l.store.valuesOf(l.group, applied+1, l.last+1)
	for _, v := range logged {
		if id := (valuefiles.File{Group: uint32(l.group), Number: v.Number}); !l.store.values.Has(id) && !slices.Contains(lost, id) {
			lost = append(lost, id)
		}
	}
	return lost, garbage, err
}

// missingOfState returns the missing files that owner rows name. After an error, it returns those that it has found.
func (l *groupLog) missingOfState(state *pebble.DB) (lost, garbage []valuefiles.File, _ error) {
	named, unread := l.store.values.Missing(state, uint32(l.group))
	for _, id := range named {
		owners, err := valuefiles.Owners(state, id)
		var live int64
		if err == nil {
			live, err = valuefiles.LiveBytes(state, owners)
		}
		if live > 0 || err != nil {
			lost = append(lost, id)
		} else {
			garbage = append(garbage, id)
		}
		unread = cmp.Or(unread, err)
	}
	return lost, garbage, unread
}

// replaceMissingValues creates empty files in the place of missing ones, for a replica that will run all the same. From then
// on, they are damaged files like any other, and a sweep deletes them when no row needs them.
func (l *groupLog) replaceMissingValues() (err error) {
	for _, id := range slices.Concat(l.lostValues, l.lostGarbage) {
		err = errors.Join(err, l.store.values.Create(id))
	}
	for _, id := range l.lostValues {
		l.store.values.NoteDamaged(id, os.ErrNotExist)
	}
	return err
}

// claimStored makes the log of a starting replica claim its values, and counts them in its size.
func (l *groupLog) claimStored() error {
	if len(l.store.values.Of(uint32(l.group))) == 0 {
		return nil
	}
	lastIndex, bytes := make(map[uint64]uint64), l.sizes.total
	logged, err := l.store.valuesOf(l.group, l.first, l.last+1)
	if err != nil {
		return err
	}
	for _, v := range logged {
		lastIndex[v.Number], bytes = v.index, bytes+int64(v.Size)
	}
	if l.store.values.ResetClaims(uint32(l.group), lastIndex); l.first > 0 {
		l.sizes = logSizes{}
		l.sizes.restore(l.first, l.last, bytes)
	}
	return nil
}

// dropForeignValues deletes the values of groups that have no replica here. A crash may have interrupted their removal.
func (h *Host) dropForeignValues() (err error) {
	for g := range h.values.Bytes() {
		if _, ok := h.marks.get(GroupID(g)); !ok {
			err = errors.Join(err, h.values.Drop(g))
		}
	}
	return err
}
