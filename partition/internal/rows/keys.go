package rows

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
)

// Table is the byte after the partition in every key.
type Table byte

// The tables. The numbers are stored and never reused. 0 belongs to package raftlog. 9 is
// reserved for payloads, 28–31 for indexes.
const (
	TableMeta           Table = 1
	TableInstances      Table = 2
	TableHistory        Table = 3
	TableInbox          Table = 4
	TableActivities     Table = 5
	TableTimersOf       Table = 6
	TableCustomStatus   Table = 7
	TableEntities       Table = 8
	TableChildren       Table = 10
	TableEntityStates   Table = 11
	TableCalls          Table = 12
	TableSections       Table = 13
	TableSignals        Table = 14
	TableUpdates        Table = 15
	TableReady          Table = 16
	TableTimers         Table = 17
	TableParked         Table = 18
	TableAnswers        Table = 19
	TableUnfinished     Table = 20
	TableOutbox         Table = 21
	TableLanes          Table = 22
	TableListed         Table = 23
	TableWaits          Table = 24
	TableEnded          Table = 25
	TableTallies        Table = 26
	TableIndex          Table = 27
	TableProgress       Table = 32
	TableKept           Table = 33
	TablePurged         Table = 34
	TableFailedSignals  Table = 35
	TableQueues         Table = 36
	TableQueueKeys      Table = 37
	TableTickets        Table = 38
	TableQueueOrder     Table = 39
	TableQueueTurns     Table = 40
	TableLimiters       Table = 41
	TableLimiterKeys    Table = 42
	TableReceipts       Table = 43
	TableStreams        Table = 44
	TableStreamItems    Table = 45
	TableStreamWriters  Table = 46
	TableDropped        Table = 47
	TableReplies        Table = 48
	TableQueueFloors    Table = 50
	TableQueueBookings  Table = 52
	TableFormer         Table = 55
	TablePurgedHashes   Table = 56
	TableGenerations    Table = 60
	TableBlobs          Table = 61
	TableBlobPieces     Table = 62
	TableQueueArrivals  Table = 63
	TableDeclaredQueues Table = 64
	TableBlobMarks      Table = 65
	TableRestored       Table = 255 // the last one, so that a restore can write its row at the end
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
	TableLimiters: "limiters", TableLimiterKeys: "limiter-keys", TableReceipts: "receipts", TableReplies: "replies",
	TableStreams: "streams", TableStreamItems: "stream-items", TableStreamWriters: "stream-writers", TableDropped: "dropped",
	TableQueueFloors: "queue-floors", TableQueueBookings: "queue-bookings", TableFormer: "former", TablePurgedHashes: "purged-hashes",
	TableGenerations: "generations", TableBlobs: "blobs", TableBlobPieces: "blob-pieces",
	TableQueueArrivals: "queue-arrivals", TableDeclaredQueues: "declared-queues", TableBlobMarks: "blob-marks",
}

// String returns the table's name.
func (t Table) String() string {
	if name := tableNames[t]; name != "" {
		return name
	}
	return fmt.Sprintf("table-%d", byte(t))
}

// TableHeader is the length of partition and table in a key.
const TableHeader = 5

// TableKey begins a key of a table, with room for extra more bytes.
func TableKey(partition uint32, t Table, extra int) []byte {
	key := make([]byte, 0, TableHeader+extra)
	key = binary.BigEndian.AppendUint32(key, partition)
	return append(key, byte(t))
}

// PrefixEnd returns the first key behind all keys that begin with prefix.
func PrefixEnd(prefix []byte) []byte {
	end := bytes.Clone(prefix)
	for i := len(end) - 1; i >= 0; i-- {
		if end[i]++; end[i] != 0 {
			return end[:i+1]
		}
	}
	return nil
}

// TableOf returns the table of a key.
func TableOf[Key string | []byte](key Key) Table { return Table(key[TableHeader-1]) }

// TableRange returns the bounds of a table: from ≤ key < to.
func TableRange(partition uint32, t Table) (from, to []byte) {
	from = TableKey(partition, t, 0)
	return from, PrefixEnd(from)
}

// NormalTime returns t as it is read back after it was stored: in UTC, and within the years that
// the stored form can hold.
func NormalTime(t time.Time) time.Time { return FromNanos(Nanos(t)) }

// Nanos returns a time in stored form: nanoseconds since 1970, or 0 for the zero time. A time
// that does not fit becomes the first or the last one that does.
func Nanos(t time.Time) int64 {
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

// FromNanos reads what [Nanos] returned.
func FromNanos(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(0, n).UTC()
}

// AppendTime appends a time to a key, in a form that sorts by time.
func AppendTime(key []byte, t time.Time) []byte {
	return binary.BigEndian.AppendUint64(key, uint64(Nanos(t))^1<<63)
}

// TimeOfKey reads what [AppendTime] appended.
func TimeOfKey(b []byte) time.Time {
	return FromNanos(int64(binary.BigEndian.Uint64(b) ^ 1<<63))
}

// CutText returns the text up to the next zero byte of a key, and what follows.
func CutText(b []byte) (text string, rest []byte, err error) {
	i := bytes.IndexByte(b, 0)
	if i < 0 {
		return "", nil, fmt.Errorf("key text %q has no end", b)
	}
	return string(b[:i]), b[i+1:], nil
}

// ErrShortKey says that a key lacks a part that its table has.
var ErrShortKey = errors.New("key is too short")

// Hash is stored in keys, so it must never change.
func Hash(kind history.Kind, parts ...string) uint64 {
	d := xxhash.New() // its writes never fail
	_, _ = d.Write([]byte{byte(kind)})
	for _, p := range parts {
		_, _ = d.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
		_, _ = d.WriteString(p)
	}
	return d.Sum64()
}

// ClockText returns the time of day, for descriptions of rows.
func ClockText(t time.Time) string { return t.UTC().Format("15:04:05.000") }
