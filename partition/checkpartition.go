package partition

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/partition/internal/rows"
)

// checkLanes looks for gaps in the lanes to other partitions. The partition's lane to itself may
// have gaps, because its messages are deleted one by one.
func (c *checker) checkLanes(r Reader) error {
	lanes, err := ReadOutLanes(r, c.partition)
	if err != nil {
		return err
	}
	for _, to := range slices.Sorted(maps.Keys(lanes)) {
		next, last := lanes[to].Next, uint64(0)
		var failed error
		err := ReadOutbox(r, c.partition, to, 0, func(sequence uint64, data []byte, _ int) bool {
			if to != c.partition && last != 0 && sequence != last+1 {
				c.bad("lane to %d: message %d comes after %d", to, sequence, last)
			}
			last = sequence
			_, failed = DecodeOutboxMessage(data)
			return failed == nil
		})
		if err == nil {
			err = failed
		}
		if err != nil {
			return err
		}
		if to != c.partition && last != 0 && last+1 != next || last >= next {
			c.bad("lane to %d: the last message is %d, the next number is %d", to, last, next)
		}
	}
	return nil
}

// checkCounts compares the counts of the partition's record with the rows.
func (c *checker) checkCounts(r Reader) error {
	meta, err := readMeta(r, c.partition)
	if err != nil || meta.Counts == nil {
		return err
	}
	var found Counts
	for _, bounds := range CountedRanges(c.partition) {
		err := r.Scan(bounds[0], bounds[1], func(key, _ []byte) bool {
			found.Add(key, 1)
			return true
		})
		if err != nil {
			return err
		}
	}
	if found != *meta.Counts {
		c.bad("there are %+v, the record says %+v", found, *meta.Counts)
	}
	return nil
}

// readUnfinished reads the markers of rows that are being written.
func (c *checker) readUnfinished(r Reader) error {
	c.unfinished = make(map[string]bool)
	from, to := TableRange(c.partition, TableUnfinished)
	return r.Scan(from, to, func(key, _ []byte) bool {
		c.unfinished[string(key[rows.TableHeader:])] = true
		return true
	})
}

// checkPieces looks for pieces without the first piece of their row. There may only be some while
// the unfinished table has a marker for the row.
func (c *checker) checkPieces(r Reader) (err error) {
	for _, table := range []Table{TableHistory, TableInbox, TableOutbox, TableEntityStates, TableSignals, TableUpdates, TableKept} {
		if err == nil {
			err = c.checkPiecesOf(r, table)
		}
	}
	return err
}

func (c *checker) checkPiecesOf(r Reader, table Table) error {
	var row []byte // whose first piece came last
	var pieces int
	from, to := TableRange(c.partition, table)
	return r.Scan(from, to, func(key, value []byte) bool {
		if table == TableUpdates && !isReply(key) {
			return true
		}
		of, n := key[:len(key)-2], int(binary.BigEndian.Uint16(key[len(key)-2:]))
		if n == 0 {
			row, pieces = bytes.Clone(of), int(binary.BigEndian.Uint16(value[2:]))
		} else if (!bytes.Equal(of, row) || n >= pieces) && !c.unfinished[string(of[rows.TableHeader-1:])] {
			c.bad("a piece without its row: %s", Describe(key, nil))
		}
		return true
	})
}

// isReply reports whether a row of the table of updates is a piece of a reply.
func isReply(key []byte) bool {
	_, _, _, reply, err := parseUpdateKey(key)
	return err == nil && len(reply) > 0
}
