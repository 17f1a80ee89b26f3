package partition

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The record of an orchestration has the size of its histories, its streams and the payloads in its inbox, that of an
// entity the size of its state. Each list counts the size of its orchestrations, and a row of its own that
// of all entities of a task hub. So the size of a task hub costs no scan, and what is deleted need not be
// read for it.
//
// Releases before 0.2 did not count sizes. Their histories are measured when the instance is listed, and their
// states count when they change.

// sizeStep is by how much an orchestration must grow while it moves to count again. The counts change anyway
// when it begins, comes to a stand or ends, so running work writes no row for its size.
const sizeStep = 64 << 10

// countedSize returns what an orchestration counts in its list.
func (r *Record) countedSize() int64 {
	size := r.Bytes + r.StoredBytes + r.Streams.Bytes + earlierBytes(r.Earlier)
	if r.keepsUnread && r.Kept > 0 {
		size += min(r.BufferedBytes, maxCopiedBytes+maxUntakenBytes)
	}
	if r.Listing.Moves() {
		size -= size % sizeStep
	}
	return size
}

// statesKey is the key of the size of all states of entities in a task hub.
func statesKey(partition uint32, hub history.TaskHub) []byte {
	return tallyPrefix(partition, TableEntityStates, hub)
}

// resizeState notes the new size of an entity's state.
func resizeState(s Store, a Address, r *Record, size int64) {
	if size != r.Bytes {
		s.AddSize(statesKey(a.Partition, a.Hub), size-r.Bytes)
		r.Bytes = size
	}
}

// addStored notes how many bytes of payload the inbox gained or lost.
func addStored(r *Record, n int64) {
	if r.Entity != nil || r.Listing != NotListed {
		r.StoredBytes = max(r.StoredBytes+n, 0) // records of older versions do not count all
	}
}

// appendHistory writes the next row of an instance's history.
func appendHistory(s Store, a Address, r *Record, row []byte) {
	if key := historyKey(a, r.StoredAs(), r.Episodes); r.compact {
		rows.SetPacked(s, key, row)
	} else {
		rows.Set(s, key, row)
	}
	if r.Listing != NotListed {
		r.Bytes += int64(len(row))
	}
}

func (r *Record) historySize() historySize { return historySize{r.Bytes, r.Saved, r.SavedSent} }

func (r *Record) setHistorySize(size historySize) {
	r.Saved, r.SavedSent = size.saved, size.savedSent
	if r.Listing != NotListed {
		r.Bytes = size.bytes
	}
}

// measureHistory reads the history of an instance to learn its size.
func measureHistory(s Reader, a Address, r *Record) error {
	size := int64(0)
	err := Scan(s, historyKey(a, r.StoredAs(), 0), payloadKey(a, r.StoredAs(), firstPayload(r.Episodes)), func(_, value []byte) (bool, error) {
		value, err := rows.Unpack(value)
		size += int64(len(value) - rows.PieceHeader)
		return true, err
	})
	if err != nil {
		return fmt.Errorf("measure the history of %s: %w", a, err)
	}
	r.Bytes = size
	return nil
}

// ReadOtherSizes calls fn with what a task hub stores besides its orchestrations: once for the states of its entities, once
// for the marks of its used IDs, and once for its blobs. The empty hub stands for all.
func ReadOtherSizes(r Reader, partition uint32, hub history.TaskHub, fn func(history.TaskHub, int64)) error {
	for _, of := range []Table{TableEntityStates, rows.TableGenerations, rows.TableBlobs} {
		if err := readSizes(r, partition, of, hub, fn); err != nil {
			return err
		}
	}
	return nil
}

func readSizes(r Reader, partition uint32, of Table, hub history.TaskHub, fn func(history.TaskHub, int64)) error {
	from := tallyPrefix(partition, of, hub)
	return Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		name, _, err := rows.CutText(key[rows.TableHeader+1:])
		if err != nil {
			return false, err
		}
		t, err := DecodeTally(value)
		if err != nil {
			return false, fmt.Errorf("read a size of task hub %q: %w", name, err)
		}
		fn(history.TaskHub(name), t.Bytes)
		return true, nil
	})
}
