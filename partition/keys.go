package partition

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"github.com/reprise-run/reprise/history"
)

// Every key begins with the partition and a table byte. Keys of an instance's rows continue with
// slot, task hub and instance ID, so that the instance is one range in each table.

// Table is the byte after the partition in every key.
type Table byte

// The tables. The numbers are stored and never reused. 0 belongs to package raftlog. 9 is
// reserved for payloads, 28–31 for indexes.
const (
	TableMeta          Table = 1
	TableInstances     Table = 2
	TableHistory       Table = 3
	TableInbox         Table = 4
	TableActivities    Table = 5
	TableTimersOf      Table = 6
	TableCustomStatus  Table = 7
	TableEntities      Table = 8
	TableChildren      Table = 10
	TableEntityStates  Table = 11
	TableCalls         Table = 12
	TableSections      Table = 13
	TableSignals       Table = 14
	TableUpdates       Table = 15
	TableReady         Table = 16
	TableTimers        Table = 17
	TableParked        Table = 18
	TableAnswers       Table = 19
	TableUnfinished    Table = 20
	TableOutbox        Table = 21
	TableLanes         Table = 22
	TableListed        Table = 23
	TableWaits         Table = 24
	TableEnded         Table = 25
	TableTallies       Table = 26
	TableIndex         Table = 27
	TableProgress      Table = 32
	TableKept          Table = 33
	TablePurged        Table = 34
	TableFailedSignals Table = 35
	TableQueues        Table = 36
	TableQueueKeys     Table = 37
	TableTickets       Table = 38
	TableQueueOrder    Table = 39
	TableQueueTurns    Table = 40
	TableLimiters      Table = 41
	TableLimiterKeys   Table = 42
	TableReceipts      Table = 43
	TableStreams       Table = 44
	TableStreamItems   Table = 45
	TableStreamWriters Table = 46
	tableDropped       Table = 47
	tableReplies       Table = 48
	tableQueueFloors   Table = 50
	tableQueueBookings Table = 52
	TableRestored      Table = 255 // the last one, so that a restore can write its row at the end
)

var tableNames = map[Table]string{
	TableMeta: "meta", TableInstances: "instances", TableHistory: "history", TableInbox: "inbox",
	TableActivities: "activities", TableTimersOf: "timers-of", TableCustomStatus: "custom",
	TableEntities: "entities", TableChildren: "children", TableEntityStates: "states", TableCalls: "calls",
	TableSections: "locks", TableSignals: "signals", TableUpdates: "updates", TableReady: "ready",
	TableTimers: "timers", TableParked: "parked", TableAnswers: "answers", TableUnfinished: "unfinished",
	TableOutbox: "outbox", TableLanes: "lanes",
	TableListed: "listed", TableWaits: "waits", TableEnded: "ended", TableTallies: "tallies", TableIndex: "index",
	TableProgress: "progress", TablePurged: "purged", TableKept: "kept", TableFailedSignals: "failed", TableRestored: "restored",
	TableQueues: "queues", TableQueueKeys: "queue-keys", TableTickets: "tickets", TableQueueOrder: "queue-order", TableQueueTurns: "queue-turns",
	TableLimiters: "limiters", TableLimiterKeys: "limiter-keys", TableReceipts: "receipts", tableReplies: "replies",
	TableStreams: "streams", TableStreamItems: "stream-items", TableStreamWriters: "stream-writers", tableDropped: "dropped",
	tableQueueFloors: "queue-floors", tableQueueBookings: "queue-bookings",
}

// String returns the table's name.
func (t Table) String() string {
	if name := tableNames[t]; name != "" {
		return name
	}
	return fmt.Sprintf("table-%d", byte(t))
}

// tableHeader is the length of partition and table in a key.
const tableHeader = 5

// Address names an instance and makes the keys of its rows.
type Address struct {
	Partition uint32
	Hub       history.TaskHub
	ID        history.InstanceID
	path      string // slot, hub, 0, ID, 0
}

// NewAddress returns the address of an instance in a partition. Hub and ID must not contain a
// zero byte.
func NewAddress(partition uint32, hub history.TaskHub, id history.InstanceID) Address {
	path := make([]byte, 0, 4+len(hub)+len(id))
	path = binary.BigEndian.AppendUint16(path, uint16(history.SlotOf(hub, id)))
	path = append(path, hub...)
	path = append(path, 0)
	path = append(path, id...)
	path = append(path, 0)
	return Address{Partition: partition, Hub: hub, ID: id, path: string(path)}
}

// String returns "hub/instance".
func (a Address) String() string { return string(a.Hub) + "/" + string(a.ID) }

// pathOf returns the bytes that name the instance in keys.
func pathOf(a Address) string { return a.path }

// tableKey begins a key of a table, with room for extra more bytes.
func tableKey(partition uint32, t Table, extra int) []byte {
	key := make([]byte, 0, tableHeader+extra)
	key = binary.BigEndian.AppendUint32(key, partition)
	return append(key, byte(t))
}

// instanceKey begins a key of the instance's rows, with room for extra more bytes.
func instanceKey(a Address, t Table, extra int) []byte {
	return append(tableKey(a.Partition, t, len(a.path)+extra), a.path...)
}

// prefixEnd returns the first key behind all keys that begin with prefix.
func prefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// TableOf returns the table of a key.
func TableOf[Key string | []byte](key Key) Table { return Table(key[tableHeader-1]) }

// TableRange returns the bounds of a table: from ≤ key < to.
func TableRange(partition uint32, t Table) (from, to []byte) {
	from = tableKey(partition, t, 0)
	return from, prefixEnd(from)
}

// normalTime returns t as it is read back after it was stored: in UTC, and within the years that
// the stored form can hold.
func normalTime(t time.Time) time.Time { return fromNanos(nanos(t)) }

// nanos returns a time in stored form: nanoseconds since 1970, or 0 for the zero time. A time
// that does not fit becomes the first or the last one that does.
func nanos(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	n := t.UnixNano()
	if !time.Unix(0, n).Equal(t) {
		if t.Unix() < 0 {
			return math.MinInt64
		}
		return math.MaxInt64
	}
	return n
}

func fromNanos(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(0, n).UTC()
}

// appendTime appends a time to a key, in a form that sorts by time.
func appendTime(key []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint64(key, uint64(nanos(t))^1<<63)
}

func timeOfKey(b []byte) time.Time {
	return fromNanos(int64(binary.BigEndian.Uint64(b) ^ 1<<63))
}

// cutText returns the text up to the next zero byte of a key, and what follows.
func cutText(b []byte) (text string, rest []byte, err error) {
	i := bytes.IndexByte(b, 0)
	if i < 0 {
		return "", nil, fmt.Errorf("key text %q has no end", b)
	}
	return string(b[:i]), b[i+1:], nil
}

// parseAddress reads slot, task hub and instance ID from the front of b.
func parseAddress(partition uint32, b []byte) (a Address, rest []byte, err error) {
	if len(b) < 2 {
		return a, nil, fmt.Errorf("key %q is too short for an instance", b)
	}
	slot := binary.BigEndian.Uint16(b)
	hub, rest, err := cutText(b[2:])
	if err != nil {
		return a, nil, err
	}
	id, rest, err := cutText(rest)
	if err != nil {
		return a, nil, err
	}
	a = NewAddress(partition, history.TaskHub(hub), history.InstanceID(id))
	if want := history.SlotOf(a.Hub, a.ID); uint16(want) != slot {
		return a, nil, fmt.Errorf("instance %s stands under slot %d, its slot is %d", a, slot, want)
	}
	return a, rest, nil
}

// ParseAddress returns the instance to which a row belongs, and the rest of the key. It works
// for tables whose keys begin with the instance.
func ParseAddress(key []byte) (Address, []byte, error) {
	if len(key) < tableHeader {
		return Address{}, nil, fmt.Errorf("key %q is too short", key)
	}
	return parseAddress(binary.BigEndian.Uint32(key), key[tableHeader:])
}

// numberedKey is the key of a row that an instance has for one of its decisions, or for
// another number.
func numberedKey(a Address, t Table, number int32) []byte {
	return binary.BigEndian.AppendUint32(instanceKey(a, t, 4), uint32(number))
}

// parseNumberedKey reads a key that numberedKey made.
func parseNumberedKey(key []byte) (Address, int32, error) {
	a, rest, err := ParseAddress(key)
	if err == nil && len(rest) != 4 {
		err = fmt.Errorf("%s key of %s has %d bytes behind the instance", Table(key[tableHeader-1]), a, len(rest))
	}
	if err != nil {
		return a, 0, err
	}
	return a, int32(binary.BigEndian.Uint32(rest)), nil
}
