package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A stream is a log of rows that is only appended to. streamwriters.go has what attempts write, streamreads.go
// the reading, and streamrows.go the stored forms.

// A row takes no more items when it has so many bytes, as [history.StreamWrite.Bytes] counts them.
const streamRowBytes = 32 << 10

// openStream is a stream that is being changed.
type openStream struct {
	streamHead
	name    string
	exists  bool
	counted int64 // its part of [StreamUse].Bytes
}

// loadStream reads a stream. One that nothing has written to is empty.
func loadStream(s Reader, a Address, r *Record, name string) (st openStream, err error) {
	st.name = name
	var value []byte
	if r.Streams.Count > 0 { // otherwise, the rows may be those of the instance that this one replaces
		if value, err = s.Get(streamPrefix(a, TableStreams, name)); err != nil {
			return st, err
		}
	}
	if value == nil {
		st.Stamp = int64(xxhash.Sum64String(rows.Path(a)+string(r.Execution)+"\x00"+name) >> 1)
		return st, nil
	}
	st.streamHead, err = decodeStreamHead(value)
	st.exists, st.counted = true, st.size()
	return st, err
}

// save writes the row of the stream, and changes the record without writing it.
func (st *openStream) save(s Store, a Address, r *Record) {
	if !st.exists {
		r.Streams.Count++
	}
	r.Streams.Bytes += st.size() - st.counted
	st.exists, st.counted = true, st.size()
	s.Set(streamPrefix(a, TableStreams, st.name), st.encode())
}

// addItems appends items of a task, and returns their rows. first is the index of the first one.
func (st *openStream) addItems(s Store, a Address, task, first int64, items []history.Payload) (spans []history.ItemSpan) {
	st.Items += int64(len(items))
	for len(items) > 0 {
		n := 0
		for size := 0; n < len(items) && size < streamRowBytes; n++ {
			size += len(items[n]) + history.StreamItemOverhead
		}
		spans = append(spans, history.ItemSpan{Stream: st.name, Row: st.Rows, Count: int64(n)})
		st.addRow(s, a, streamRow{Task: task, First: first, Items: items[:n]})
		first, items = first+int64(n), items[n:]
	}
	return spans
}

func (st *openStream) addRow(s Store, a Address, row streamRow) {
	row.Stamp = row.stampAfter(st.Stamp)
	s.Set(streamKey(a, TableStreamItems, st.name, st.Rows), row.encode())
	st.Rows, st.Stamp = st.Rows+1, row.Stamp
}

// stampAfter returns the stamp of a row that follows one with the given stamp.
func (row *streamRow) stampAfter(before int64) int64 {
	var d xxhash.Digest
	d.Reset()
	var buffer [8]byte
	number := func(n int64) { _, _ = d.Write(binary.BigEndian.AppendUint64(buffer[:0], uint64(n))) } // cannot fail
	number(before)
	number(row.Task)
	number(row.First)
	for _, item := range row.Items {
		number(int64(len(item)))
		_, _ = d.Write(item)
	}
	return int64(d.Sum64() >> 1)
}

// byStream groups published items by their stream, in the order of each stream's first item.
func byStream(published []history.Published) (groups []history.StreamWrite) {
	index := make(map[string]int)
	for _, p := range published {
		i, ok := index[p.Stream]
		if !ok {
			i, index[p.Stream] = len(groups), len(groups)
			groups = append(groups, history.StreamWrite{Stream: p.Stream})
		}
		groups[i].Items = append(groups[i].Items, p.Value)
	}
	return groups
}

// publish adds what an orchestrator has published, and returns where it is. The caller writes the record.
func publish(s Store, a Address, r *Record, published []history.Published) (spans []history.ItemSpan, err error) {
	if len(published) == 0 {
		return nil, nil
	}
	for _, group := range byStream(published) {
		st, err := loadStream(s, a, r, group.Stream)
		if err != nil {
			return nil, err
		}
		spans = append(spans, st.addItems(s, a, 0, st.Published, group.Items)...)
		st.Published += int64(len(group.Items))
		st.PublishedBytes += int64(group.Bytes())
		st.save(s, a, r)
	}
	return spans, nil
}

// ValidatePublished reports why no stream can take one of the items.
func ValidatePublished(published []history.Published) error {
	for _, p := range published {
		if err := validateItems(p.Stream, p.Value); err != nil {
			return err
		}
	}
	return nil
}

func validateItems(stream string, items ...history.Payload) error {
	if err := history.ValidateStreamName(stream); err != nil {
		return err
	}
	for _, item := range items {
		if len(item) > history.MaxStreamItemBytes {
			return fmt.Errorf("an item of stream %q has %d bytes; at most %d are allowed", stream, len(item), history.MaxStreamItemBytes)
		}
	}
	return nil
}

// WhyNotPublished says which limit the items of an episode would exceed, or returns "". limit is
// [history.MaxStreamBytes], or less in tests.
func WhyNotPublished(s Reader, a Address, r *Record, published []history.Published, limit int64) (string, error) {
	count := r.Streams.Count
	for _, group := range byStream(published) {
		st, err := loadStream(s, a, r, group.Stream)
		if err != nil {
			return "", err
		}
		if !st.exists {
			if count++; count > history.MaxStreams {
				return tooManyStreams(group.Stream), nil
			}
		}
		if st.PublishedBytes+int64(group.Bytes()) > limit {
			return fmt.Sprintf("stream %q is full: an orchestrator may publish %d bytes to it"+staysFull, group.Stream, limit), nil
		}
	}
	return "", nil
}

// staysFull ends the message for a full stream, because a rewind is the usual remedy for a failure.
const staysFull = "; a rewind makes no room; a restart or a fork does, but runs steps again under new keys"

func tooManyStreams(name string) string {
	return fmt.Sprintf("stream %q is one too many: an instance may have %d", name, history.MaxStreams)
}

// PublishedBytes returns at most how many bytes of an entry the published items take.
func PublishedBytes(a Address, published []history.Published) int {
	if len(published) == 0 {
		return 0
	}
	size := 0
	for _, p := range published {
		size += len(p.Value) + history.StreamItemOverhead
	}
	count := size/streamRowBytes + 2*min(len(published), history.MaxStreams)
	return size + count*(len(rows.Path(a))+history.MaxQueueNameBytes+96)
}

// deleteStreams deletes all streams of an instance.
func deleteStreams(s Store, a Address, r *Record) error {
	if r.Streams.Count == 0 {
		return nil
	}
	for _, t := range [...]Table{TableStreams, TableStreamItems, TableStreamWriters} {
		from := rows.Key(a, t, 0)
		if t == TableStreamItems && r.Streams.Bytes > rows.RangeBytes {
			s.DeleteRange(from, rows.PrefixEnd(from))
		} else if err := rows.DeleteAll(s, from, rows.PrefixEnd(from)); err != nil {
			return err
		}
	}
	return nil
}
