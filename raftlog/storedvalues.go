package raftlog

import (
	"errors"
	"os"
	"slices"

	"github.com/reprise-run/reprise/internal/valuefiles"
)

// This file has what a start does about the files of values.

// eachRef calls fn with the references of the stored entries from an index on.
func (l *groupLog) eachRef(from uint64, fn func(index uint64, ref valuefiles.Ref)) error {
	for index := max(from, l.first); l.first > 0 && index <= l.last; {
		entries, err := l.store.readEntries(l.group, index, l.last)
		if err != nil {
			return err
		}
		for _, e := range entries {
			refs, err := l.refsOf(&e)
			if err != nil {
				return err
			}
			for _, ref := range refs {
				fn(e.Index, ref)
			}
		}
		index += uint64(max(len(entries), 1))
	}
	return nil
}

// missingValues returns the files that are gone: those that the state or a later entry needs, and those with only garbage.
func (h *Host) missingValues(l *groupLog, applied uint64) (lost, garbage []valuefiles.File, _ error) {
	named, err := h.values.Missing(h.state, uint32(l.group))
	if err != nil {
		return nil, nil, err
	}
	for _, id := range named {
		owners, err := valuefiles.Owners(h.state, id)
		if err != nil {
			return nil, nil, err
		}
		switch live, err := valuefiles.LiveBytes(h.state, owners); {
		case err != nil:
			return nil, nil, err
		case live > 0:
			lost = append(lost, id)
		default:
			garbage = append(garbage, id)
		}
	}
	err = l.eachRef(applied+1, func(_ uint64, ref valuefiles.Ref) {
		if id := (valuefiles.File{Group: uint32(l.group), Number: ref.Number}); !h.values.Has(id) && !slices.Contains(lost, id) {
			lost = append(lost, id)
		}
	})
	return lost, garbage, err
}

// replaceMissingValues creates empty files in the place of missing ones, for a replica that will run all the same. From then
// on, they are damaged files like any other, and a sweep deletes them when no row needs them.
func (h *Host) replaceMissingValues(l *groupLog) (err error) {
	for _, id := range slices.Concat(l.lostValues, l.lostGarbage) {
		err = errors.Join(err, h.values.Create(id))
	}
	for _, id := range l.lostValues {
		h.values.NoteDamaged(id, os.ErrNotExist)
	}
	return err
}

// claimStored makes the log of a starting replica claim its values, and counts them in its size.
func (l *groupLog) claimStored() error {
	if len(l.store.values.Of(uint32(l.group))) == 0 {
		return nil
	}
	lastIndex, bytes := make(map[uint64]uint64), l.sizes.total
	err := l.eachRef(0, func(index uint64, ref valuefiles.Ref) { lastIndex[ref.Number], bytes = index, bytes+int64(ref.Size) })
	if l.store.values.ResetClaims(uint32(l.group), lastIndex); l.first > 0 {
		l.sizes = logSizes{}
		l.sizes.restore(l.first, l.last, bytes)
	}
	return err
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
