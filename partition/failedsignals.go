package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Failed signals stand apart from the rows of their entity: an entity whose first signal fails has none. For the ID of an
// orchestration, the same functions deal with its dropped events; see [eventsLog]. failedsignalrows.go has the rows.
//
// Each signal has a row under its ID, and only a person deletes it. Below [history.UnhandledLevel], a log of the task hub
// numbers the signals instead, and the oldest ones go when one of these bounds is exceeded. Such rows stay as they are.
const (
	maxFailedOfEntity      = 100
	maxFailedBytesOfEntity = 4 << 20
	maxFailedInLog         = 1000
	maxFailedBytesInLog    = 16 << 20
	// maxKeptFailureBytes bounds the error of one signal.
	maxKeptFailureBytes = 16 << 10
	// These bound what one call of [DismissFailedSignals] deletes, besides the signals that the log numbers.
	dismissedAtOnce      = 4096
	dismissedBytesAtOnce = 16 << 20
)

// KeepFailedSignals counts and stores signals of an entity that have failed, oldest first. If it has none yet, they get
// the numbers from first on. No row that the open entry deletes may have had these, because long rows are written ahead.
// With the number 0, they get the form of the levels below [history.UnhandledLevel].
func KeepFailedSignals(s Store, a Address, failed []history.FailedSignal, first uint64) error {
	log, of, err := readFailedOf(s, a)
	if err != nil {
		return err
	}
	if first > 0 && of.first == of.next {
		of.first, of.next, of.oldestOwn = first, first, failed[0].Time
	}
	inline := min(max(littleCarried/len(failed), 1), rows.UnsplitBytes) // so that all fit into one entry
	for _, f := range failed {
		f.Entity, f.InputBytes, f.Failure = a.ID, max(f.InputBytes, len(f.Input)), keptFailure(f.Failure)
		if of.count++; of.next == 0 {
			log.add(s, of, f)
			continue
		}
		value := encodeFailedSignal(f)
		rows.SetWithin(s, log.ownKey(a.ID, of.next), value, inline)
		of.next++
		log.resize(of, int64(len(value)))
	}
	last := failed[len(failed)-1]
	what := "operation"
	if !a.ID.IsEntity() {
		what = "event"
	}
	of.last = detail(fmt.Sprintf("%s %q: %s", what, last.Operation, last.Failure.Text()))
	for len(of.kept) > maxFailedOfEntity || of.bytes() > maxFailedBytesOfEntity {
		log.dropOldestOf(s, of)
	}
	log.writeEntity(s, a.ID, of)
	for log.signals > maxFailedInLog || log.bytes > maxFailedBytesInLog {
		oldest, err := log.oldest(s)
		if err == nil {
			err = log.drop(s, oldest.Entity)
		}
		if err != nil {
			return err
		}
	}
	log.write(s)
	return nil
}

// add stores a signal under the next number of the log.
func (l *failedLog) add(s Store, of *failedEntity, f history.FailedSignal) {
	f.Input = f.Input[:min(len(f.Input), history.MaxFailedInputBytes)]
	value := encodeFailedSignal(f)
	s.Set(l.signalKey(l.next), value)
	of.kept = append(of.kept, keptSignal{l.next, int64(len(value)), rows.NormalTime(f.Time)})
	l.next++
	l.signals++
	l.bytes += int64(len(value))
}

// resize notes how many bytes the own rows of an entity have gained or lost.
func (l *failedLog) resize(of *failedEntity, bytes int64) {
	of.ownBytes += bytes
	l.ownBytes += bytes
}

// keptFailure returns as much of a failure as is kept.
func keptFailure(f *history.Failure) *history.Failure {
	if f.Bytes() <= maxKeptFailureBytes {
		return f
	}
	const part = maxKeptFailureBytes / 4
	kept := &history.Failure{
		Type: history.Shorten(f.Type, part), Message: history.Shorten(f.Message, part), Stack: history.Shorten(f.Stack, part), NonRetriable: f.NonRetriable,
	}
	if len(f.Code) <= part { // a shortened code would be a different code
		kept.Code = f.Code
	}
	return kept
}

// DismissFailedSignals deletes the oldest signals of an entity that failed up to a time, and counts only those that stay.
// It reports whether there may be more.
func DismissFailedSignals(s Store, a Address, until time.Time) (more bool, _ error) {
	log, of, err := readFailedOf(s, a)
	if err != nil || of.size() == 0 || of.oldest().After(until) {
		return false, err
	}
	for len(of.kept) > 0 && !of.kept[0].time.After(until) {
		log.dropOldestOf(s, of)
	}
	var pieces []int
	var bytes int64
	err = rows.ScanWhole(s, log.ownKey(a.ID, of.first), log.ownKey(a.ID, of.next), func(_, value []byte, n int) (bool, error) {
		f, err := decodeFailedSignal(value)
		if of.oldestOwn = f.Time; err != nil || f.Time.After(until) {
			return false, err
		}
		if more = len(pieces) == dismissedAtOnce || bytes >= dismissedBytesAtOnce; !more {
			pieces, bytes = append(pieces, n), bytes+int64(len(value))
		}
		return !more, nil
	})
	if err != nil {
		return false, fmt.Errorf("read the failed signals of %s: %w", a, err)
	}
	for _, n := range pieces {
		rows.Delete(s, log.ownKey(a.ID, of.first), n)
		of.first++
	}
	log.resize(of, -bytes)
	of.count = of.size()
	log.writeEntity(s, a.ID, of)
	log.write(s)
	return more, nil
}

// PurgeFailedSignals deletes all failed signals of an entity, and reports whether there were any.
func PurgeFailedSignals(s Store, a Address) (bool, error) {
	log, of, err := readFailedOf(s, a)
	if err != nil || of.size() == 0 {
		return false, err
	}
	for len(of.kept) > 0 {
		log.dropOldestOf(s, of)
	}
	log.resize(of, -of.ownBytes)
	s.Delete(log.entityKey(a.ID))
	log.write(s)
	return true, rows.DeleteAll(s, log.ownKey(a.ID, of.first), rows.PrefixEnd(log.ownPrefix(a.ID)))
}

// DeleteFailedSignals deletes the failed signals and dropped events of a task hub, and reports whether there were any.
func DeleteFailedSignals(s Store, partition uint32, hub history.TaskHub) (found bool, _ error) {
	for _, name := range []history.TaskHub{hub, hub + eventsLog} {
		log, err := readFailedLog(s, partition, name)
		if err == nil && !log.isEmpty() {
			found, err = true, rows.DeleteAll(s, log.prefix, rows.PrefixEnd(log.prefix))
		}
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

// ReadFailedSizes calls fn with the size of the failed signals of a task hub, and with that of its dropped events. The
// empty hub stands for all.
func ReadFailedSizes(r Reader, partition uint32, hub history.TaskHub, fn func(history.TaskHub, int64)) error {
	for name := history.TaskHub(""); ; {
		var err error
		if name, err = NextHubWithFailedSignals(r, partition, name); err != nil || name == "" {
			return err
		}
		if of := history.TaskHub(strings.TrimSuffix(string(name), eventsLog)); hub == "" || hub == of {
			log, err := readFailedLog(r, partition, name)
			if err != nil {
				return err
			}
			fn(of, log.bytes+log.ownBytes)
		}
	}
}

// NextHubWithFailedSignals returns the task hub after another one that has failed signals; "" if there is none.
// The empty name comes before all. A log of dropped events counts as a task hub here.
func NextHubWithFailedSignals(r Reader, partition uint32, after history.TaskHub) (history.TaskHub, error) {
	return nextHub(r, partition, TableFailedSignals, after)
}

// HasFailedSignals reports whether signals of an entity are kept.
func HasFailedSignals(r Reader, a Address) (bool, error) {
	log := &failedLog{prefix: failedPrefix(a.Partition, logOf(a))}
	of, err := log.readEntity(r, a.ID)
	return err == nil && of.size() > 0, err
}

// ScanFailedSignals calls fn with the signals of an entity, the newest first, until it returns false. It leaves out those
// whose number is above newest. The signals that the log numbers come last, with the number 0. The count includes those
// that a bound has deleted. r must be a snapshot.
func ScanFailedSignals(r Reader, a Address, newest uint64, fn func(number uint64, f history.FailedSignal) bool) (count int64, _ error) {
	log := &failedLog{prefix: failedPrefix(a.Partition, logOf(a))}
	of, err := log.readEntity(r, a.ID)
	more := true
	yield := func(number uint64, value []byte, readErr error) {
		var f history.FailedSignal
		if err = readErr; err == nil {
			f, err = decodeFailedSignal(value)
		}
		more = err == nil && fn(number, f)
	}
	if err != nil {
		return 0, err
	}
	for n := min(of.next-1, newest); more && of.first <= n && n < of.next; n-- {
		value, err := rows.Read(r, log.ownKey(a.ID, n))
		yield(n, value, err)
	}
	for i := len(of.kept) - 1; more && i >= 0; i-- {
		value, err := r.Get(log.signalKey(of.kept[i].number))
		yield(0, value, err)
	}
	if err != nil {
		return 0, fmt.Errorf("read the failed signals of %s: %w", a, err)
	}
	return of.count, nil
}

// ReadFailedSignals returns the newest signals of an entity, with the beginnings of their inputs, and the count of all.
func ReadFailedSignals(r Reader, a Address) (newest []history.FailedSignal, count int64, err error) {
	bytes := 0
	count, err = ScanFailedSignals(r, a, math.MaxUint64, func(_ uint64, f history.FailedSignal) bool {
		bytes += len(f.Input) + f.Failure.Bytes()
		f.Input = f.Input[:min(len(f.Input), history.MaxFailedInputBytes)]
		newest = append(newest, f)
		return len(newest) < maxFailedOfEntity && bytes < maxFailedBytesOfEntity
	})
	return newest, count, err
}

// ListFailedEntities is like [ListEntities] for the entities that have failed signals.
func ListFailedEntities(r Reader, partition uint32, hub history.TaskHub, prefix, behind history.InstanceID, fn func(Address) (bool, error)) error {
	log := &failedLog{prefix: failedPrefix(partition, hub)}
	return log.scanEntities(r, prefix, behind, func(id history.InstanceID, _ *failedEntity) (bool, error) {
		return fn(NewAddress(partition, hub, id))
	})
}

// ListDroppedEvents is [ListFailedEntities] for the IDs that have dropped events.
func ListDroppedEvents(r Reader, partition uint32, hub history.TaskHub, prefix, behind history.InstanceID, fn func(Address) (bool, error)) error {
	return ListFailedEntities(r, partition, hub+eventsLog, prefix, behind, func(a Address) (bool, error) {
		return fn(NewAddress(partition, hub, a.ID))
	})
}

// findFailedSignals notes the failed signals, in one group for each name of an entity, and the dropped events in another.
func (f *finder) findFailedSignals() error {
	for _, name := range []history.TaskHub{f.Hub + eventsLog, f.Hub} {
		log, left := &failedLog{prefix: failedPrefix(f.Partition, name)}, max(f.Records*keysPerRecord, maxFailedInLog)
		err := log.scanEntities(f.state, "", "", func(id history.InstanceID, of *failedEntity) (bool, error) {
			left--
			t := history.Trouble{
				Kind: history.TroubleEvent, Title: "an event was dropped", Detail: of.last, Count: of.count, AtLeast: left < 0, Oldest: of.oldest(), Example: id,
			}
			if entity, _ := id.Entity(); id.IsEntity() {
				t.Kind, t.Title, t.Name = history.TroubleSignal, fmt.Sprintf("a signal to entity %q has failed", entity), "@"+entity
				t.Entities, t.Filter = true, history.Filter{IDPrefix: history.EntityID(entity, "")}
			}
			f.found.note(t)
			f.found.Partial = f.found.Partial || t.AtLeast
			return !t.AtLeast, nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// oldest reads the oldest signal. The log must not be empty.
func (l *failedLog) oldest(r Reader) (f history.FailedSignal, err error) {
	value, err := r.Get(l.signalKey(l.first))
	if err == nil && value == nil { // it went before older ones of other entities
		err = r.Scan(l.signalKey(l.first), l.signalKey(l.next), func(key, v []byte) bool {
			l.first, value = binary.BigEndian.Uint64(key[len(key)-8:]), bytes.Clone(v)
			return false
		})
	}
	if err == nil {
		f, err = decodeFailedSignal(value)
	}
	if err != nil {
		return f, fmt.Errorf("read the oldest failed signal: %w", err)
	}
	return f, nil
}

// drop deletes the oldest signal of an entity. The caller writes the log.
func (l *failedLog) drop(s Store, id history.InstanceID) error {
	of, err := l.readEntity(s, id)
	if err != nil {
		return err
	}
	if len(of.kept) == 0 {
		return fmt.Errorf("delete a failed signal of %s: the entity does not list it", id)
	}
	l.dropOldestOf(s, of)
	l.writeEntity(s, id, of)
	return nil
}

// dropOldestOf is like drop, but the caller also writes the row of the entity.
func (l *failedLog) dropOldestOf(s Store, of *failedEntity) {
	k := of.kept[0]
	of.kept = of.kept[1:]
	s.Delete(l.signalKey(k.number))
	l.signals--
	l.bytes -= k.bytes
	if k.number == l.first {
		l.first++
	}
}
