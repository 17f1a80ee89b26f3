package partition

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The keys of [TableFailedSignals] continue with the task hub and one of these bytes.
const (
	failedLogRow    = 0 // a [failedLog]
	failedEntityRow = 1 // then the ID: a [failedEntity]
	failedSignalRow = 2 // then the number: a [history.FailedSignal] from below [history.UnhandledLevel]
	failedOwnRow    = 3 // then the ID and a number: a [history.FailedSignal], in pieces
)

// failedLog sums up the failed signals of a task hub in a partition. It has a row while there are any.
type failedLog struct {
	prefix []byte // of all keys; not stored
	// first is at most the lowest number of a signal. Reading on from there avoids the traces of deleted rows.
	first, next    uint64
	signals, bytes int64 // of the rows that the log numbers
	ownBytes       int64 // of the rows under the IDs
}

// failedEntity lists the failed signals of an entity. It has a row while there are any.
type failedEntity struct {
	count int64        // includes those that were deleted because of a bound
	last  string       // the operation and the error of the newest one, for people
	kept  []keptSignal // those that the log numbers, oldest first
	// Its own rows are newer than these. They have the numbers first ≤ n < next.
	first, next uint64
	ownBytes    int64
	oldestOwn   time.Time
}

// size returns how many signals are kept.
func (of *failedEntity) size() int64 { return int64(len(of.kept)) + int64(of.next-of.first) }

func (of *failedEntity) oldest() time.Time {
	if len(of.kept) > 0 {
		return of.kept[0].time
	}
	return of.oldestOwn
}

type keptSignal struct {
	number uint64
	bytes  int64 // of its row
	time   time.Time
}

func failedPrefix(partition uint32, hub history.TaskHub) []byte {
	return append(append(rows.TableKey(partition, TableFailedSignals, len(hub)+1), hub...), 0)
}

// Dropped events are kept like failed signals, but in a log of their own, so that they push no signal out. Its name is that
// of the task hub with this ending, which no task hub has.
const eventsLog = "/events"

// logOf returns the name of the log for an entity or an orchestration.
func logOf(a Address) history.TaskHub {
	if a.ID.IsEntity() {
		return a.Hub
	}
	return a.Hub + eventsLog
}

// slotInLog returns the slot of an ID that a log lists.
func slotInLog(log history.TaskHub, id history.InstanceID) history.Slot {
	return history.SlotOf(history.TaskHub(strings.TrimSuffix(string(log), eventsLog)), id)
}

func (l *failedLog) key(row byte) []byte { return append(slices.Clip(l.prefix), row) }

func (l *failedLog) entityKey(id history.InstanceID) []byte {
	return append(append(l.key(failedEntityRow), id...), 0)
}

func (l *failedLog) signalKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64(l.key(failedSignalRow), number)
}

func (l *failedLog) ownPrefix(id history.InstanceID) []byte {
	return append(append(l.key(failedOwnRow), id...), 0)
}

func (l *failedLog) ownKey(id history.InstanceID, number uint64) []byte {
	return binary.BigEndian.AppendUint64(l.ownPrefix(id), number)
}

func (l *failedLog) isEmpty() bool { return l.signals == 0 && l.ownBytes == 0 }

// readFailedOf reads the rows that change when an entity gets or loses a failed signal.
func readFailedOf(r Reader, a Address) (*failedLog, *failedEntity, error) {
	log, err := readFailedLog(r, a.Partition, logOf(a))
	if err != nil {
		return nil, nil, err
	}
	of, err := log.readEntity(r, a.ID)
	return log, of, err
}

// readFailedLog returns an empty log if there is no row.
func readFailedLog(r Reader, partition uint32, hub history.TaskHub) (*failedLog, error) {
	l := &failedLog{prefix: failedPrefix(partition, hub)}
	value, err := r.Get(l.key(failedLogRow))
	if err == nil && value != nil {
		err = l.decode(value)
	}
	if err != nil {
		return nil, fmt.Errorf("read the failed signals of task hub %q: %w", hub, err)
	}
	return l, nil
}

func (l *failedLog) write(s Store) {
	if l.isEmpty() {
		s.Delete(l.key(failedLogRow))
		return
	}
	s.Set(l.key(failedLogRow), l.encode())
}

func (l *failedLog) encode() []byte {
	c := pack.NewRecord(32, pack.Count(4, l.ownBytes > 0))
	l.fields(c)
	return c.W.Bytes()
}

func (l *failedLog) decode(value []byte) error {
	c := pack.OpenRecord(value)
	l.fields(c)
	return c.Close()
}

func (l *failedLog) fields(c *pack.Codec) {
	pack.Number(c, &l.first)
	pack.Number(c, &l.next)
	pack.Number(c, &l.signals)
	pack.Number(c, &l.bytes)
	pack.Number(c, &l.ownBytes)
}

// readEntity returns an empty list if there is no row.
func (l *failedLog) readEntity(r Reader, id history.InstanceID) (*failedEntity, error) {
	of := &failedEntity{}
	value, err := r.Get(l.entityKey(id))
	if err == nil && value != nil {
		of, err = decodeFailedEntity(value)
	}
	if err != nil {
		return nil, fmt.Errorf("read the failed signals of %s: %w", id, err)
	}
	return of, nil
}

// scanEntities calls fn until it returns false. The IDs begin with prefix and come after behind.
func (l *failedLog) scanEntities(r Reader, prefix, behind history.InstanceID, fn func(history.InstanceID, *failedEntity) (bool, error)) error {
	from := append(l.key(failedEntityRow), prefix...)
	to := rows.PrefixEnd(from)
	if behind >= prefix && behind != "" {
		from = rows.PrefixEnd(l.entityKey(behind))
	}
	if string(from) >= string(to) {
		return nil
	}
	return Scan(r, from, to, func(key, value []byte) (bool, error) {
		id := history.InstanceID(key[len(l.prefix)+1 : len(key)-1])
		of, err := decodeFailedEntity(value)
		if err != nil {
			return false, fmt.Errorf("read the failed signals of %s: %w", id, err)
		}
		return fn(id, of)
	})
}

func (l *failedLog) writeEntity(s Store, id history.InstanceID, of *failedEntity) {
	if of.size() == 0 {
		s.Delete(l.entityKey(id))
		return
	}
	s.Set(l.entityKey(id), of.encode())
}

func (of *failedEntity) encode() []byte {
	own := of.next > of.first
	c := pack.NewRecord(64+len(of.last)+24*len(of.kept), pack.Count(3, own, own, own, own))
	of.fields(c)
	return c.W.Bytes()
}

func decodeFailedEntity(value []byte) (*failedEntity, error) {
	of := &failedEntity{}
	c := pack.OpenRecord(value)
	of.fields(c)
	if of.size() <= 0 {
		c.R.Fail("an entity with failed signals lists none")
	}
	return of, c.Close()
}

func (of *failedEntity) fields(c *pack.Codec) {
	pack.Number(c, &of.count)
	pack.Text(c, &of.last)
	if !c.Next() {
		return
	}
	left := c.Left
	if c.W != nil {
		c.Left = 3 * len(of.kept)
		c.W.Array(c.Left)
	} else {
		c.Left = c.R.Array()
	}
	for i := 0; c.Left > 0 && (c.W != nil || c.R.Err() == nil); i++ {
		if c.W == nil {
			of.kept = append(of.kept, keptSignal{})
		}
		pack.Number(c, &of.kept[i].number)
		pack.Number(c, &of.kept[i].bytes)
		c.Time(&of.kept[i].time)
	}
	c.Left = left
	pack.Number(c, &of.first)
	pack.Number(c, &of.next)
	pack.Number(c, &of.ownBytes)
	c.Time(&of.oldestOwn)
}

func (of *failedEntity) bytes() (sum int64) {
	for _, k := range of.kept {
		sum += k.bytes
	}
	return sum
}

func encodeFailedSignal(f history.FailedSignal) []byte {
	c := pack.NewRecord(64+len(f.Entity)+len(f.Operation)+len(f.Input)+f.Failure.Bytes(), 6)
	failedSignalFields(c, &f)
	return c.W.Bytes()
}

func decodeFailedSignal(value []byte) (f history.FailedSignal, err error) {
	c := pack.OpenRecord(value)
	failedSignalFields(c, &f)
	f.Input = slices.Clone(f.Input) // the caller may not own value
	return f, c.Close()
}

func failedSignalFields(c *pack.Codec, f *history.FailedSignal) {
	pack.Text(c, &f.Entity)
	pack.Text(c, &f.Operation)
	c.Time(&f.Time)
	pack.Binary(c, &f.Input)
	pack.Number(c, &f.InputBytes)
	rows.ValueField(c, &f.Failure)
}

func describeFailed(key, value []byte) (string, error) {
	hub, rest, err := rows.CutText(key[rows.TableHeader:])
	if err != nil {
		return "", err
	}
	text := "failed " + hub
	switch {
	case len(rest) == 1 && rest[0] == failedLogRow:
		if value == nil {
			return text, nil
		}
		var l failedLog
		err := l.decode(value)
		if l.signals == 0 {
			return fmt.Sprintf("%s: bytes=%d", text, l.ownBytes), err
		}
		return fmt.Sprintf("%s: first=%d next=%d signals=%d bytes=%d", text, l.first, l.next, l.signals, l.bytes+l.ownBytes), err
	case len(rest) > 2 && rest[0] == failedEntityRow:
		if text += "/" + string(rest[1:len(rest)-1]); value == nil {
			return text, nil
		}
		of, err := decodeFailedEntity(value)
		return fmt.Sprintf("%s: count=%d kept=%d", text, of.count, of.size()), err
	case len(rest) == 9 && rest[0] == failedSignalRow, len(rest) > 12 && rest[0] == failedOwnRow:
		if rest[0] == failedSignalRow {
			text += fmt.Sprintf(" #%d", binary.BigEndian.Uint64(rest[1:]))
		} else if text += fmt.Sprintf("/%s #%x", rest[1:len(rest)-11], binary.BigEndian.Uint64(rest[len(rest)-10:])); len(value) >= rows.PieceHeader {
			if pieces := binary.BigEndian.Uint16(value[2:]); pieces > 1 {
				return fmt.Sprintf("%s: one of %d pieces", text, pieces), nil
			}
			value = value[rows.PieceHeader:]
		}
		if value == nil {
			return text, nil
		}
		f, err := decodeFailedSignal(value)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("%s: %s %s %q input-bytes=%d %s", text, rows.ClockText(f.Time), f.Entity, f.Operation, f.InputBytes, FailureText(f.Failure)), nil
	}
	return "", fmt.Errorf("key ends with %q", rest)
}
