package partition

import (
	"encoding/binary"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A tail has at most so many rows and bytes. That is enough for a reader that keeps up.
const (
	tailRows  = 8
	tailBytes = 16 << 10
)

// StreamTail holds the newest rows of a stream, none of which is retracted. It serves the readers that keep up without
// a read of the store. A tail never changes, so goroutines may share it. The zero value is empty.
type StreamTail struct {
	rows  []tailRow
	bytes int
}

type tailRow struct {
	position int64
	value    []byte
	activity string
}

// Bytes returns about how much memory the tail holds.
func (t StreamTail) Bytes() int { return t.bytes }

func (row *tailRow) bytes() int { return cap(row.value) + len(row.activity) + 64 }

// StreamOfItems returns the stream to which a row of [TableStreamItems] belongs.
func StreamOfItems(key string) (owner Owner, stream string) {
	owner, _ = ownerOf(key)
	return owner, key[rows.TableHeader+len(owner) : len(key)-9]
}

// With returns the tail after the next row of [TableStreamItems], and how many items that has. r reads its writer.
// It is called at most once for each tail, because the two share memory.
func (t StreamTail) With(r Reader, key string, value []byte) (_ StreamTail, items int, err error) {
	row, err := decodeStreamRow(value)
	if err != nil || len(row.Items) == 0 {
		return StreamTail{}, 0, err
	}
	writerKey := []byte(key)
	number := writerKey[len(key)-8:]
	next := tailRow{position: int64(binary.BigEndian.Uint64(number)), value: value}
	if row.Task != 0 {
		writerKey[rows.TableHeader-1] = byte(TableStreamWriters)
		binary.BigEndian.PutUint64(number, uint64(row.Task))
		value, err := r.Get(writerKey)
		if err != nil {
			return StreamTail{}, 0, err
		}
		w, err := decodeStreamWriter(value)
		if err != nil {
			return StreamTail{}, 0, err
		}
		next.activity = w.Activity
	}
	if n := len(t.rows); n > 0 && t.rows[n-1].position+1 != next.position {
		t = StreamTail{}
	}
	t.rows, t.bytes = append(t.rows, next), t.bytes+next.bytes()
	for len(t.rows) > tailRows || t.bytes > tailBytes {
		t.rows, t.bytes = t.rows[1:], t.bytes-t.rows[0].bytes()
	}
	if len(t.rows) == 0 {
		t = StreamTail{}
	}
	return t, len(row.Items), nil
}

// Read is like [ReadStream] for a reader that takes open items, too. It returns false if the cursor is not in the tail.
func (t StreamTail) Read(after history.StreamCursor) (StreamPage, bool) {
	start, err := parseCursor(after)
	if err != nil || after == "" || len(t.rows) == 0 || start.position < t.rows[0].position {
		return StreamPage{}, false
	}
	var activity string
	p := pageReader{start: start, at: start, writer: func(int64) (streamWriter, error) { return streamWriter{Activity: activity, Open: true}, nil }}
	for _, row := range t.rows[min(start.position-t.rows[0].position, int64(len(t.rows))):] {
		activity = row.activity
		if more, err := p.take(row.position, row.value); err != nil {
			return StreamPage{}, false // the store reports it
		} else if !more {
			break
		}
	}
	return p.page(after), p.found
}
