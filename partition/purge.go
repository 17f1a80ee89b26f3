package partition

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A purge deletes an instance with the answers to its requests. So nothing remembers that a request was
// executed, and a copy of it may still be on its way: a start, for example, that would start the instance
// again. A row says up to when such requests were first sent, and requests that are as old are refused. It has a
// hash of the instance (package purged), or it holds for the whole slot ([ReadPurged]). So no ID is left.

// Purge deletes an ended orchestration, and what is remembered of requests to it that were first sent since
// a time. It returns when the newest of these requests was first sent; zero: there were none.
func Purge(s Store, a Address, r *Record, since time.Time) (newest time.Time, err error) {
	if err := DeleteInstance(s, a, r); err != nil {
		return time.Time{}, fmt.Errorf("purge %s: %w", a, err)
	}
	if err := PurgeReplies(s, a); err != nil {
		return time.Time{}, fmt.Errorf("purge the replies of %s: %w", a, err)
	}
	return forgetRequests(s, a, since)
}

// PurgeEntity is like [Purge] for an entity. The entity must not be locked, and nothing may wait for it.
func PurgeEntity(s Store, a Address, r *Record, since time.Time) (newest time.Time, err error) {
	if r.InUse() {
		return time.Time{}, fmt.Errorf("purge %s: it is still in use", a)
	}
	setState(s, a, r.Entity, nil)
	resizeState(s, a, r, 0)
	writeEntity(s, a, r)
	if _, err := PurgeFailedSignals(s, a); err != nil {
		return time.Time{}, err
	}
	if err := PurgeReplies(s, a); err != nil {
		return time.Time{}, fmt.Errorf("purge the replies of %s: %w", a, err)
	}
	return forgetRequests(s, a, since)
}

// EmptyEntity deletes everything that an entity still has to do, and releases its lock. Nobody hears of it.
func EmptyEntity(s Store, a Address, r *Record) error {
	if err := clearInbox(s, a, r); err != nil {
		return fmt.Errorf("empty %s: %w", a, err)
	}
	var timers [][]byte
	from := rows.Key(a, TableSignals, 0)
	err := rows.ScanWhole(s, from, rows.PrefixEnd(from), func(row, data []byte, _ int) (bool, error) {
		_, id, err := rows.ParseNumberedKey(row)
		if err != nil {
			return false, err
		}
		event, err := rows.DecodeEvent(data)
		if err != nil {
			return false, err
		}
		due := rows.NormalTime(event.Body.(*history.EntityOperationSignaled).ScheduledTime)
		timers = append(timers, Timer{Due: due, Address: a, Kind: SignalTimer, ID: id}.Key())
		return true, nil
	})
	for _, timer := range timers {
		s.Delete(timer)
	}
	if err == nil {
		err = rows.DeleteAll(s, from, rows.PrefixEnd(from))
	}
	if err != nil {
		return fmt.Errorf("delete the scheduled operations of %s: %w", a, err)
	}
	r.StoredBytes, r.ScheduledBytes, r.Entity.Scheduled, r.Entity.LockedBy = 0, 0, 0, nil
	return nil
}

// forgetRequests deletes what is remembered of requests to an instance that were first sent since a time.
func forgetRequests(s Store, a Address, since time.Time) (newest time.Time, err error) {
	for _, table := range []Table{TableAnswers, TableUpdates} {
		sent, err := forgetRequestsTo(s, a, table, since)
		if err != nil {
			return newest, fmt.Errorf("purge what is remembered of %s: %w", a, err)
		}
		if sent.After(newest) {
			newest = sent
		}
	}
	return newest, nil
}

func purgedKey(partition uint32, slot history.Slot) []byte {
	return binary.BigEndian.AppendUint16(rows.TableKey(partition, TablePurged, 2), uint16(slot))
}

// SetPurged writes until when the requests were first sent whose answers were purged in a slot. The zero
// time deletes the row.
func SetPurged(s Store, partition uint32, slot history.Slot, sent time.Time) {
	if sent.IsZero() {
		s.Delete(purgedKey(partition, slot))
		return
	}
	s.Set(purgedKey(partition, slot), encodeDue(sent))
}

// ReadPurged returns for each slot until when the requests were first sent whose answers were purged.
func ReadPurged(r Reader, partition uint32) (map[history.Slot]time.Time, error) {
	purged := make(map[history.Slot]time.Time)
	from, to := TableRange(partition, TablePurged)
	err := Scan(r, from, to, func(key, value []byte) (bool, error) {
		slot, sent, err := parsePurged(key, value)
		purged[slot] = sent
		return true, err
	})
	return purged, err
}

func parsePurged(key, value []byte) (slot history.Slot, sent time.Time, err error) {
	if len(key) != rows.TableHeader+2 {
		return 0, sent, rows.ErrShortKey
	}
	sent, err = decodeDue(value)
	return history.Slot(binary.BigEndian.Uint16(key[rows.TableHeader:])), sent, err
}

func describePurged(key, value []byte) (string, error) {
	if len(key) != rows.TableHeader+2 {
		return "", rows.ErrShortKey
	}
	text := fmt.Sprintf("purged slot %d", binary.BigEndian.Uint16(key[rows.TableHeader:]))
	if value == nil {
		return text, nil
	}
	_, sent, err := parsePurged(key, value)
	return text + ": " + rows.ClockText(sent), err
}
