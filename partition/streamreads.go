package partition

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

const (
	// streamPageBytes bounds a page, unless it has only one item. An item counts pageItemBytes more than it has.
	streamPageBytes = 48 << 10
	pageItemBytes   = 64
	// maxScannedBytes bounds the rows that are read for one page, because all of them may be retracted.
	maxScannedBytes = 1 << 20
)

// streamPlace is what a cursor means: so many items of the row at a position are read. A retraction counts as one.
type streamPlace struct{ position, read, stamp int64 }

// finalMark ends the cursors of a reader that has only final items. Any other reader may still need a retraction.
const finalMark = "_f"

func isFinal(cursor history.StreamCursor) bool { return strings.HasSuffix(string(cursor), finalMark) }

func (p streamPlace) cursor(final bool) history.StreamCursor {
	var buffer [48]byte
	b := append(strconv.AppendInt(buffer[:0], p.position, 36), '-')
	b = append(strconv.AppendInt(b, p.read, 36), '-')
	if b = strconv.AppendInt(b, p.stamp, 36); final {
		b = append(b, finalMark...)
	}
	return history.StreamCursor(b)
}

// parseCursor returns the zero place for the empty cursor.
func parseCursor(cursor history.StreamCursor) (p streamPlace, err error) {
	if cursor == "" {
		return p, nil
	}
	rest := strings.TrimSuffix(string(cursor), finalMark)
	for _, n := range [...]*int64{&p.position, &p.read, &p.stamp} {
		var digits string
		digits, rest, _ = strings.Cut(rest, "-")
		if *n, err = strconv.ParseInt(digits, 36, 64); err != nil {
			break
		}
	}
	if err != nil || p.read == 0 || p.cursor(isFinal(cursor)) != cursor {
		return p, fmt.Errorf("%w: %.64q is malformed", history.ErrCursor, cursor)
	}
	return p, nil
}

var errLostPlace = fmt.Errorf("%w: it is from another stream or an earlier run, or a restore has gone back behind it; read from the beginning", history.ErrCursor)

var errNotFinal = fmt.Errorf("%w of final items: its reader may have items that are retracted later; go on with all items, or read from the beginning", history.ErrCursor)

// StreamPage is a part of a stream.
type StreamPage struct {
	Items []history.StreamItem
	Next  history.StreamCursor // also past the items that were skipped
	More  bool                 // the page is full
}

// ReadStream returns what follows a cursor, without the items that are retracted. With finalOnly, it leaves out
// retractions, and stops before the first open item. The state must not change meanwhile.
func ReadStream(r Reader, a Address, stream string, after history.StreamCursor, finalOnly bool) (StreamPage, error) {
	start, err := parseCursor(after)
	if err != nil {
		return StreamPage{}, err
	}
	if finalOnly && after != "" && !isFinal(after) {
		return StreamPage{}, errNotFinal
	}
	p := pageReader{writer: writerReader(r, a, stream), finalOnly: finalOnly, start: start, at: start, found: after == ""}
	from, to := streamKey(a, TableStreamItems, stream, start.position), rows.PrefixEnd(streamPrefix(a, TableStreamItems, stream))
	err = Scan(r, from, to, func(key, value []byte) (bool, error) {
		return p.take(int64(binary.BigEndian.Uint64(key[len(key)-8:])), value)
	})
	if err == nil && !p.found {
		err = errLostPlace
	}
	if err != nil {
		return StreamPage{}, err
	}
	return p.page(after), nil
}

// writerReader returns a function that reads each writer of a stream only once.
func writerReader(r Reader, a Address, stream string) func(task int64) (streamWriter, error) {
	known := make(map[int64]streamWriter)
	return func(task int64) (w streamWriter, err error) {
		w, ok := known[task]
		if !ok {
			w, err = readStreamWriter(r, a, stream, task)
			known[task] = w
		}
		return w, err
	}
}

// pageReader collects a page from the rows of a stream.
type pageReader struct {
	StreamPage
	writer    func(task int64) (streamWriter, error)
	finalOnly bool
	start, at streamPlace
	found     bool // the row of the cursor
	bytes     int  // of the items
	scanned   int
}

func (p *pageReader) take(position int64, value []byte) (more bool, err error) {
	if p.More = p.scanned >= maxScannedBytes; p.More {
		return false, nil
	}
	row, err := decodeStreamRow(value)
	if err != nil {
		return false, err
	}
	at, length := streamPlace{position: position, stamp: row.Stamp}, max(int64(len(row.Items)), 1)
	if !p.found {
		if at.read = p.start.read; at != p.start || at.read > length {
			return false, nil
		}
		if p.found = true; at.read == length {
			return true, nil
		}
	}
	p.scanned += len(value) + pageItemBytes
	w := streamWriter{Final: row.First + length}
	if row.Task != 0 {
		if w, err = p.writer(row.Task); err != nil {
			return false, err
		}
	}
	for at.read < length {
		item := history.StreamItem{Task: row.Task, Index: row.First + at.read, Activity: w.Activity, Retract: len(row.Items) == 0}
		shown := item.Index < w.Final
		switch {
		case item.Retract: // a reader whose cursor is before the writer's first row has got none of the retracted items
			shown = !p.finalOnly && p.start.read > 0 && w.Began <= p.start.position
		case !shown && w.Open && p.finalOnly:
			return false, nil
		default:
			shown, item.Value = shown || w.Open, row.Items[at.read]
		}
		if shown {
			p.bytes += len(item.Value) + len(item.Activity) + pageItemBytes
			if p.More = p.bytes > streamPageBytes && len(p.Items) > 0; p.More {
				return false, nil
			}
		}
		at.read++
		if p.at = at; shown {
			item.Cursor = at.cursor(p.finalOnly)
			p.Items = append(p.Items, item)
		}
	}
	return true, nil
}

// page returns what was collected behind a cursor.
func (p *pageReader) page(after history.StreamCursor) StreamPage {
	if p.Next = after; p.at != p.start {
		p.Next = p.at.cursor(p.finalOnly)
	}
	return p.StreamPage
}

// ReadStreams describes the streams of an instance, by name.
func ReadStreams(r Reader, a Address) (all []history.StreamInfo, err error) {
	from := rows.Key(a, TableStreams, 0)
	err = Scan(r, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		h, err := decodeStreamHead(value)
		name := string(key[len(from) : len(key)-1])
		all = append(all, history.StreamInfo{Name: name, Items: h.Items, Bytes: h.WrittenBytes + h.PublishedBytes, OpenWriters: h.Open})
		return true, err
	})
	return all, err
}
