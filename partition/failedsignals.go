package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Failed signals stand apart from the rows of their entity: an entity whose first signal fails has none. Each task
// hub numbers its failed signals in a log. failedsignalrows.go has the rows. For the ID of an orchestration, the same
// functions deal with its dropped events; see [eventsLog].

// When a bound is exceeded, the oldest signals go. The bounds of an entity are lower than those of the log, so that
// one entity cannot push out the signals of all others.
const (
	maxFailedOfEntity      = 100
	maxFailedBytesOfEntity = 4 << 20
	maxFailedInLog         = 1000
	maxFailedBytesInLog    = 16 << 20
	// maxKeptFailureBytes bounds the error of one signal.
	maxKeptFailureBytes = 16 << 10
	// expiredAtOnce is how many signals one call of [ExpireFailedSignals] deletes.
	expiredAtOnce = 64
)

// KeepFailedSignals counts and stores signals of an entity that have failed, oldest first.
func KeepFailedSignals(s Store, a Address, failed []history.FailedSignal) error {
	log, of, err := readFailedOf(s, a)
	if err != nil {
		return err
	}
	for _, f := range failed {
		f.Entity, f.InputBytes, f.Failure = a.ID, len(f.Input), keptFailure(f.Failure)
		f.Input = f.Input[:min(len(f.Input), history.MaxFailedInputBytes)]
		value := encodeFailedSignal(f)
		s.Set(log.signalKey(log.next), value)
		of.kept = append(of.kept, keptSignal{log.next, int64(len(value)), rows.NormalTime(f.Time)})
		of.count++
		log.next++
		log.signals++
		log.bytes += int64(len(value))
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

// DismissFailedSignals deletes the signals of an entity that failed up to a time, and counts only those that stay.
func DismissFailedSignals(s Store, a Address, until time.Time) error {
	_, err := dropFailedOf(s, a, func(k keptSignal) bool { return !k.time.After(until) })
	return err
}

// PurgeFailedSignals deletes all failed signals of an entity, and reports whether there were any.
func PurgeFailedSignals(s Store, a Address) (bool, error) {
	return dropFailedOf(s, a, func(keptSignal) bool { return true })
}

// dropFailedOf deletes the oldest signals of an entity while goes says so, and reports whether it has deleted any.
func dropFailedOf(s Store, a Address, goes func(keptSignal) bool) (bool, error) {
	log, of, err := readFailedOf(s, a)
	if err != nil || len(of.kept) == 0 || !goes(of.kept[0]) {
		return false, err
	}
	for len(of.kept) > 0 && goes(of.kept[0]) {
		log.dropOldestOf(s, of)
	}
	of.count = int64(len(of.kept))
	log.writeEntity(s, a.ID, of)
	log.write(s)
	return true, nil
}

// DeleteFailedSignals deletes the failed signals and dropped events of a task hub, and reports whether there were any.
func DeleteFailedSignals(s Store, partition uint32, hub history.TaskHub) (found bool, _ error) {
	for _, name := range []history.TaskHub{hub, hub + eventsLog} {
		log, err := readFailedLog(s, partition, name)
		if err == nil && log.signals > 0 {
			found, err = true, rows.DeleteAll(s, log.prefix, rows.PrefixEnd(log.prefix))
		}
		if err != nil {
			return found, err
		}
	}
	return found, nil
}

// ExpireFailedSignals deletes some signals of a task hub that failed up to a time. It returns when the oldest of
// those failed that stay; zero if none does.
func ExpireFailedSignals(s Store, partition uint32, hub history.TaskHub, until time.Time) (oldest time.Time, err error) {
	log, err := readFailedLog(s, partition, hub)
	if err != nil {
		return oldest, err
	}
	for dropped := 0; log.signals > 0; dropped++ {
		f, err := log.oldest(s)
		if err != nil || f.Time.After(until) || dropped == expiredAtOnce {
			return f.Time, err
		}
		if err := log.drop(s, f.Entity); err != nil {
			return oldest, err
		}
		log.write(s)
	}
	return oldest, nil
}

// NextHubWithFailedSignals returns the task hub after another one that has failed signals; "" if there is none.
// The empty name comes before all. A log of dropped events counts as a task hub here, and for [ExpireFailedSignals].
func NextHubWithFailedSignals(r Reader, partition uint32, after history.TaskHub) (history.TaskHub, error) {
	return nextHub(r, partition, TableFailedSignals, after)
}

// HasFailedSignals reports whether signals of an entity are kept.
func HasFailedSignals(r Reader, a Address) (bool, error) {
	log := &failedLog{prefix: failedPrefix(a.Partition, logOf(a))}
	of, err := log.readEntity(r, a.ID)
	return err == nil && len(of.kept) > 0, err
}

// ReadFailedSignals returns the kept signals of an entity, the newest first. count includes those that were
// deleted because of a bound. r must be a snapshot.
func ReadFailedSignals(r Reader, a Address) (kept []history.FailedSignal, count int64, err error) {
	log := &failedLog{prefix: failedPrefix(a.Partition, logOf(a))}
	of, err := log.readEntity(r, a.ID)
	if err != nil {
		return nil, 0, err
	}
	for _, k := range slices.Backward(of.kept) {
		value, err := r.Get(log.signalKey(k.number))
		if err != nil {
			return nil, 0, err
		}
		f, err := decodeFailedSignal(value)
		if err != nil {
			return nil, 0, fmt.Errorf("read failed signal %d of %s: %w", k.number, a, err)
		}
		kept = append(kept, f)
	}
	return kept, of.count, nil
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
	events := &failedLog{prefix: failedPrefix(f.Partition, f.Hub+eventsLog)}
	err := events.scanEntities(f.state, "", "", func(id history.InstanceID, of *failedEntity) (bool, error) {
		f.found.note(history.Trouble{
			Kind: history.TroubleEvent, Title: "an event has found no open run", Detail: of.last, Count: of.count, Oldest: of.kept[0].time, Example: id,
		})
		return true, nil
	})
	if err != nil {
		return err
	}
	log := &failedLog{prefix: failedPrefix(f.Partition, f.Hub)}
	return log.scanEntities(f.state, "", "", func(id history.InstanceID, of *failedEntity) (bool, error) {
		name, _ := id.Entity()
		f.found.note(history.Trouble{
			Kind: history.TroubleSignal, Title: fmt.Sprintf("a signal to entity %q has failed", name), Name: "@" + name, Detail: of.last,
			Count: of.count, Oldest: of.kept[0].time, Example: id, Entities: true, Filter: history.Filter{IDPrefix: history.EntityID(name, "")},
		})
		return true, nil
	})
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
