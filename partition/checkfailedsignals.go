package partition

import (
	"encoding/binary"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// checkFailedSignals verifies the failed signals of all task hubs.
func (c *checker) checkFailedSignals(r Reader) error {
	for hub := history.TaskHub(""); ; {
		var err error
		if hub, err = NextHubWithFailedSignals(r, c.partition, hub); err != nil || hub == "" {
			return err
		}
		if err := c.checkFailedLog(r, hub); err != nil {
			return err
		}
	}
}

// checkOwnRows verifies that an entity has the rows that it lists.
func (c *checker) checkOwnRows(r Reader, log *failedLog, id history.InstanceID, of *failedEntity) error {
	var bytes int64
	for n := of.first; n < of.next; n++ {
		value, err := rows.Read(r, log.ownKey(id, n))
		if err != nil {
			return err
		}
		if f, err := decodeFailedSignal(value); err != nil || f.Entity != id || n == of.first && !f.Time.Equal(of.oldestOwn) {
			c.bad("%s does not have its failed signal %x as it lists it: %v", id, n, err)
		}
		bytes += int64(len(value))
	}
	if bytes != of.ownBytes {
		c.bad("%s has failed signals of %d bytes, and counts %d", id, bytes, of.ownBytes)
	}
	return nil
}

// checkFailedLog verifies that each signal is listed by its entity, and that the sums are right and within bounds.
func (c *checker) checkFailedLog(r Reader, hub history.TaskHub) error {
	log, err := readFailedLog(r, c.partition, hub)
	if err != nil {
		return err
	}
	type listing struct {
		entity history.InstanceID
		keptSignal
	}
	listed := make(map[uint64]listing)
	var own, ownBytes int64
	err = log.scanEntities(r, "", "", func(id history.InstanceID, of *failedEntity) (bool, error) {
		if n := len(of.kept); of.size() > of.count || n > maxFailedOfEntity || of.bytes() > maxFailedBytesOfEntity {
			c.bad("%s/%s keeps %d failed signals of %d bytes, and counts %d", hub, id, n, of.bytes(), of.count)
		}
		for _, k := range of.kept {
			listed[k.number] = listing{id, k}
		}
		own, ownBytes = own+int64(of.next-of.first), ownBytes+of.ownBytes
		return true, c.checkOwnRows(r, log, id, of)
	})
	if err == nil {
		err = rows.ScanWhole(r, log.key(failedOwnRow), rows.PrefixEnd(log.prefix), func(_, _ []byte, _ int) (bool, error) {
			own--
			return true, nil
		})
	}
	if err != nil {
		return err
	}
	if own != 0 || ownBytes != log.ownBytes {
		c.bad("the entities of task hub %s list %d more failed signals than there are, with %d bytes; the log says %d", hub, own, ownBytes, log.ownBytes)
	}
	var signals, bytes int64
	from := log.key(failedSignalRow)
	err = Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		number := binary.BigEndian.Uint64(key[len(from):])
		f, err := decodeFailedSignal(value)
		if l := listed[number]; err == nil && (l.entity != f.Entity || l.bytes != int64(len(value)) || !l.time.Equal(f.Time)) {
			c.bad("%s/%s does not list its failed signal %d as it is", hub, f.Entity, number)
		}
		if number < log.first || number >= log.next {
			c.bad("failed signal %d of task hub %s is outside of %d to %d", number, hub, log.first, log.next)
		}
		signals++
		bytes += int64(len(value))
		return true, err
	})
	if log.isEmpty() || signals != log.signals || signals != int64(len(listed)) || bytes != log.bytes || signals > maxFailedInLog || bytes > maxFailedBytesInLog {
		c.bad("task hub %s has %d failed signals of %d bytes; the log says %d of %d, and entities list %d", hub, signals, bytes, log.signals, log.bytes, len(listed))
	}
	return err
}
