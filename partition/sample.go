package partition

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The bounds of a [Sample].
const (
	// keysPerRecord is how many keys of an index it reads for each record that it may read. Keys are cheap.
	keysPerRecord = 8
	// maxSampledLists bounds the lists of orchestrations.
	maxSampledLists = 10_000
	// maxSampledTargets bounds the targets of each kind of wait, and the names of each cause of parking.
	maxSampledTargets = 256
)

// Sample looks at a task hub in a time that does not depend on the number of instances. It reads counts,
// and a bounded part of the indexes. Its results say what it has left out.
type Sample struct {
	Partition uint32
	Hub       history.TaskHub
	// Records is about how many records it reads of each index.
	Records int
}

// countedList is a list with its length.
type countedList struct {
	List
	rows int64
}

func (l countedList) size() int64 { return l.rows }

// lists returns the lists of the task hub, and whether these are all.
func (s Sample) lists(r Reader) (lists []countedList, all bool, err error) {
	all = true
	err = ReadTallies(r, s.Partition, s.Hub, func(l List, t Tally) (bool, error) {
		if all = len(lists) < maxSampledLists; all && t.Rows > 0 {
			lists = append(lists, countedList{l, t.Rows})
		}
		return all, nil
	})
	return lists, all, err
}

// share calls fn with each group, and with how many of its records may be read: at least one. Small groups
// come first and leave the rest to the large ones. So a large group never hides a small one.
func share[G any](records int, groups []G, size func(G) int64, fn func(g G, most int) error) error {
	slices.SortStableFunc(groups, func(a, b G) int { return cmp.Compare(size(a), size(b)) })
	for i, g := range groups {
		most := int(min(size(g), int64(max(records/(len(groups)-i), 1))))
		records -= most
		if err := fn(g, most); err != nil {
			return err
		}
	}
	return nil
}

// pick returns up to limit instances of a list, or of those that wait for the same. The first is the
// newest. The others are the oldest within reach, because instances in trouble stay longest.
func pick(r Reader, prefix []byte, count int64, limit int) (ids []history.InstanceID, err error) {
	left := min(count, int64(limit*keysPerRecord)) // the end of the range is slow to find; see [source]
	err = Scan(r, prefix, rows.PrefixEnd(prefix), func(key, _ []byte) (bool, error) {
		if left--; len(ids) > 0 && left >= int64(limit-1) {
			return true, nil
		}
		p, err := parseNewest(key[len(prefix):])
		ids = append(ids, p.ID)
		return len(ids) < limit, err
	})
	return ids, err
}

// read calls fn with the records of instances that an index has named.
func (s Sample) read(r Reader, ids []history.InstanceID, fn func(Address, *Record) error) error {
	for _, id := range ids {
		a := NewAddress(s.Partition, s.Hub, id)
		rec, err := ReadRecord(r, a)
		if err != nil {
			return err
		}
		if rec == nil {
			return fmt.Errorf("%s is in an index and has no record", a)
		}
		if err := fn(a, rec); err != nil {
			return err
		}
	}
	return nil
}

// readPicked calls fn with the records of the instances that [pick] returns.
func (s Sample) readPicked(r Reader, prefix []byte, rows int64, most int, fn func(Address, *Record) error) error {
	ids, err := pick(r, prefix, rows, most)
	if err != nil {
		return err
	}
	return s.read(r, ids, fn)
}

// parkedGroup has instances of the task hub that are parked for the same cause, name and version. They are all
// entities, or none is.
type parkedGroup struct {
	Parked
	ids  []history.InstanceID
	more bool // there may be others
}

func (g parkedGroup) size() int64 { return int64(len(g.ids)) }

// parked returns the groups of parked instances, and whether these are all. All task hubs share the index, so
// many instances of another one can hide a group.
func (s Sample) parked(r Reader) (groups []parkedGroup, all bool, err error) {
	all = true
	keys := s.Records * keysPerRecord
	for cause := Unbound; cause <= lastCause; cause++ {
		from, to := ParkedRange(s.Partition, cause)
		for names := 0; ; names++ {
			g, read, err := s.firstParked(r, from, to, max(keys/2, keysPerRecord))
			if err != nil {
				return nil, false, err
			}
			if read == 0 || names == maxSampledTargets {
				all = all && read == 0
				break
			}
			keys -= read
			all = all && (len(g.ids) > 0 || !g.more)
			groups = append(groups, g.split()...)
			_, from = ParkedNameRange(s.Partition, g.Parked)
		}
	}
	return groups, all, nil
}

// firstParked reads up to most keys of the first group in a range.
func (s Sample) firstParked(r Reader, from, to []byte, most int) (g parkedGroup, read int, err error) {
	err = Scan(r, from, to, func(key, _ []byte) (bool, error) {
		a, p, err := ParseParkedKey(key)
		if err != nil || read > 0 && p != g.Parked {
			return false, err
		}
		if g.Parked, g.more = p, read == most; g.more {
			return false, nil
		}
		if read++; a.Hub == s.Hub {
			g.ids = append(g.ids, a.ID)
		}
		return true, nil
	})
	return g, read, err
}

// split separates entities from orchestrations: both can wait for the same room. It returns no empty group.
func (g parkedGroup) split() (groups []parkedGroup) {
	for _, entities := range []bool{false, true} {
		ids := slices.DeleteFunc(slices.Clone(g.ids), func(id history.InstanceID) bool { return id.IsEntity() != entities })
		if len(ids) > 0 {
			groups = append(groups, parkedGroup{g.Parked, ids, g.more})
		}
	}
	return groups
}
