package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// StreamUse is what the record of an instance says about its streams.
type StreamUse struct {
	Count int64
	// Bytes is their size. Each is rounded up to streamSizeStep, so that few writes change the record.
	Bytes int64
	// LastTask is the number of the newest attempt that has written to them.
	LastTask int64
	// Open counts the open writers of all of them.
	Open int64
}

const streamSizeStep = 1 << 10

func (u *StreamUse) fields(c *pack.Codec) {
	rows.NestedField(c, true, 4, func() {
		pack.Number(c, &u.Count)
		pack.Number(c, &u.Bytes)
		pack.Number(c, &u.LastTask)
		pack.Number(c, &u.Open)
	})
}

// Writing is what the row of a pending activity says about the newest attempt that has written to streams.
type Writing struct {
	Fence history.Fence
	// Task is the attempt's number in all streams of the instance. 0: nothing of it is stored.
	Task int64
	// Streams are those in which it is an open writer.
	Streams []string
	// Checkpoints is set if it has saved progress together with the items that stay.
	Checkpoints bool
	// Refusal says which limit it has exceeded. Then it must not succeed.
	Refusal string
	// Retracted is set if it was given up. Then it must not go on, even if a node still runs it.
	Retracted bool
}

func writingFields(c *pack.Codec, v **Writing) {
	rows.NestedField(c, *v != nil, 7, func() {
		w := rows.OrNew(v)
		rows.FenceField(c, &w.Fence)
		pack.Number(c, &w.Task)
		pack.Texts(c, &w.Streams)
		c.Bool(&w.Checkpoints)
		pack.Text(c, &w.Refusal)
		c.Bool(&w.Retracted)
	})
}

// streamHead is the row of a stream itself.
type streamHead struct {
	Rows  int64 // also the position of the next one
	Stamp int64 // of the last row
	Items int64 // that are final or open
	Open  int64 // writers
	// WrittenBytes and PublishedBytes count toward the limits of activities and of the orchestrator.
	WrittenBytes   int64
	PublishedBytes int64
	Published      int64 // items
}

func (h *streamHead) fields(c *pack.Codec) {
	for _, n := range [...]*int64{&h.Rows, &h.Stamp, &h.Items, &h.Open, &h.WrittenBytes, &h.PublishedBytes, &h.Published} {
		pack.Number(c, n)
	}
}

func (h *streamHead) encode() []byte {
	c := pack.NewRecord(40, 7)
	h.fields(c)
	return c.W.Bytes()
}

func decodeStreamHead(value []byte) (h streamHead, err error) {
	c := pack.OpenRecord(value)
	h.fields(c)
	if err := c.Close(); err != nil {
		return h, fmt.Errorf("decode a stream: %w", err)
	}
	return h, nil
}

// size returns what the stream adds to [StreamUse].Bytes.
func (h *streamHead) size() int64 {
	return (h.WrittenBytes + h.PublishedBytes + streamSizeStep - 1) / streamSizeStep * streamSizeStep
}

// streamWriter is the row of one attempt in one stream. Its items below Final are final. The others are open while
// it is, and retracted afterwards.
type streamWriter struct {
	Activity string
	Began    int64 // the position of its first row
	Stored   int64 // items
	Final    int64
	Open     bool
	Repeated bool // its retracted items were appended again
}

func (w *streamWriter) fields(c *pack.Codec) {
	pack.Text(c, &w.Activity)
	pack.Number(c, &w.Began)
	pack.Number(c, &w.Stored)
	pack.Number(c, &w.Final)
	c.Bool(&w.Open)
	c.Bool(&w.Repeated)
}

func (w *streamWriter) encode() []byte {
	c := pack.NewRecord(24+len(w.Activity), pack.Count(5, w.Repeated))
	w.fields(c)
	return c.W.Bytes()
}

func decodeStreamWriter(value []byte) (w streamWriter, err error) {
	c := pack.OpenRecord(value)
	w.fields(c)
	if err := c.Close(); err != nil {
		return w, fmt.Errorf("decode a writer of a stream: %w", err)
	}
	return w, nil
}

// readStreamWriter reads a writer that must exist.
func readStreamWriter(r Reader, a Address, stream string, task int64) (streamWriter, error) {
	value, err := r.Get(streamKey(a, TableStreamWriters, stream, task))
	if err != nil {
		return streamWriter{}, err
	}
	if value == nil {
		return streamWriter{}, fmt.Errorf("%w: stream %q of %s has no writer %d", pack.ErrMalformed, stream, a, task)
	}
	return decodeStreamWriter(value)
}

// streamRow is a row of a stream's log: items of one task, from the index First on. Without items, it retracts
// those from First on.
type streamRow struct {
	// Stamp is a hash of this row, of all rows before it, and of the execution that has begun the stream.
	Stamp int64
	Task  int64
	First int64
	Items []history.Payload
}

func (row *streamRow) fields(c *pack.Codec) {
	pack.Number(c, &row.Stamp)
	pack.Number(c, &row.Task)
	pack.Number(c, &row.First)
	switch {
	case !c.Next():
	case c.W != nil:
		c.W.Array(len(row.Items))
		for _, item := range row.Items {
			c.W.Binary(item)
		}
	default:
		for n := c.R.Array(); n > 0 && c.R.Err() == nil; n-- {
			row.Items = append(row.Items, c.R.Binary())
		}
	}
}

func (row *streamRow) encode() []byte {
	size := 32
	for _, item := range row.Items {
		size += 5 + len(item)
	}
	c := pack.NewRecord(size, 4)
	row.fields(c)
	return c.W.Bytes()
}

func decodeStreamRow(value []byte) (row streamRow, err error) {
	c := pack.OpenRecord(value)
	row.fields(c)
	if err := c.Close(); err != nil {
		return row, fmt.Errorf("decode items of a stream: %w", err)
	}
	return row, nil
}

// streamPrefix begins the keys of a stream in a table. In [TableStreams], it is the whole key.
func streamPrefix(a Address, t Table, stream string) []byte {
	return append(append(rows.Key(a, t, len(stream)+1+8), stream...), 0)
}

// streamKey is the key of a writer by its task, or of a row by its position.
func streamKey(a Address, t Table, stream string, number int64) []byte {
	return binary.BigEndian.AppendUint64(streamPrefix(a, t, stream), uint64(number))
}

// parseStreamKey reads a key of one of the three tables of streams.
func parseStreamKey(key []byte) (a Address, stream string, number int64, err error) {
	a, rest, err := ParseAddress(key)
	if err == nil {
		stream, rest, err = rows.CutText(rest)
	}
	switch {
	case err != nil || TableOf(key) == TableStreams && len(rest) == 0:
	case TableOf(key) != TableStreams && len(rest) == 8:
		number = int64(binary.BigEndian.Uint64(rest))
	default:
		err = fmt.Errorf("key has %d bytes behind the name of the stream", len(rest))
	}
	return a, stream, number, err
}

func describeStreamRow(t Table, key, value []byte) (string, error) {
	a, stream, number, err := parseStreamKey(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("%s %s %s", t, a, stream)
	if t != TableStreams {
		text += fmt.Sprintf(" #%d", number)
	}
	if value == nil {
		return text, nil
	}
	l := line{}
	switch t {
	case TableStreams:
		var h streamHead
		h, err = decodeStreamHead(value)
		l.add("rows=%d items=%d", h.Rows, h.Items)
		l.number("open", h.Open)
		l.number("written-bytes", h.WrittenBytes)
		l.number("published-bytes", h.PublishedBytes)
	case TableStreamWriters:
		var w streamWriter
		w, err = decodeStreamWriter(value)
		l.add("%s stored=%d final=%d", w.Activity, w.Stored, w.Final)
		l.flag("open", w.Open)
		l.flag("repeated", w.Repeated)
	default:
		var row streamRow
		row, err = decodeStreamRow(value)
		l.add("task=%d first=%d", row.Task, row.First)
		l.flag("retracts", len(row.Items) == 0)
		for _, item := range row.Items {
			l.add("%s", history.Shorten(string(item), 40))
		}
	}
	return text + ": " + l.String(), err
}
