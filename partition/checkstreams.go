package partition

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// foundStream is what was found of one stream.
type foundStream struct {
	of      *foundRows
	name    string
	head    *streamHead
	writers map[int64]streamWriter
	// What the rows add up to:
	sum       streamHead
	stored    map[int64]int64 // items, by task
	began     map[int64]int64
	retracted map[int64]int64 // from which index on
}

// checkStreams compares the rows of all streams with their counts, the records and the pending activities.
func (c *checker) checkStreams(r Reader) error {
	found := make(map[string]*foundStream)
	for _, t := range []Table{TableStreams, TableStreamWriters, TableStreamItems} {
		from, to := TableRange(c.partition, t)
		err := Scan(r, from, to, func(key, value []byte) (bool, error) {
			a, name, number, err := parseStreamKey(key)
			if err != nil {
				return false, err
			}
			st := found[rows.Path(a)+name]
			if st == nil {
				st = &foundStream{of: c.instance(a), name: name, writers: map[int64]streamWriter{}, stored: map[int64]int64{}, began: map[int64]int64{}, retracted: map[int64]int64{}}
				found[rows.Path(a)+name] = st
			}
			return true, st.read(t, number, value)
		})
		if err != nil {
			return fmt.Errorf("check table %s: %w", t, err)
		}
	}
	uses := make(map[*foundRows]StreamUse)
	for _, key := range slices.Sorted(maps.Keys(found)) {
		st := found[key]
		inbox, err := ReadInbox(r, st.of.addr)
		if err != nil {
			return err
		}
		st.check(inbox)
		use := uses[st.of]
		use.Count, use.Bytes, use.Open = use.Count+1, use.Bytes+st.sum.size(), use.Open+st.sum.Open
		for task := range st.writers {
			use.LastTask = max(use.LastTask, task)
		}
		uses[st.of] = use
	}
	for _, in := range c.instances {
		if in.record != nil && in.record.Streams != uses[in] {
			in.bad("its streams add up to %+v, the record says %+v", uses[in], in.record.Streams)
		}
		for id, a := range in.activities {
			if a.Writing == nil {
				continue
			}
			for _, name := range a.Writing.Streams {
				if st := found[rows.Path(in.addr)+name]; st == nil || !st.writers[a.Writing.Task].Open {
					in.bad("activity %d is no open writer of stream %q", id, name)
				}
			}
			if a.HasWriter() && a.Writing.Fence == a.LastFailed {
				in.bad("an attempt of activity %d has failed, and its items are not retracted", id)
			}
		}
	}
	return nil
}

func (st *foundStream) bad(format string, args ...any) {
	st.of.bad("stream %q: %s", st.name, fmt.Sprintf(format, args...))
}

func (st *foundStream) read(t Table, number int64, value []byte) (err error) {
	switch t {
	case TableStreams:
		st.head = new(streamHead)
		*st.head, err = decodeStreamHead(value)
		return err
	case TableStreamWriters:
		st.writers[number], err = decodeStreamWriter(value)
		return err
	}
	row, err := decodeStreamRow(value)
	if err == nil {
		st.add(number, row)
	}
	return err
}

// add takes the next row of the log.
func (st *foundStream) add(position int64, row streamRow) {
	sum := &st.sum
	if position != sum.Rows {
		st.bad("row %d is missing", sum.Rows)
	} else if position > 0 && row.Stamp != row.stampAfter(sum.Stamp) {
		st.bad("row %d does not fit its stamp", position)
	}
	sum.Rows, sum.Stamp = position+1, row.Stamp
	if _, ok := st.retracted[row.Task]; ok {
		st.bad("row %d follows the retraction of task %d", position, row.Task)
	}
	if len(row.Items) == 0 {
		st.retracted[row.Task] = row.First
		sum.Items -= st.stored[row.Task] - row.First
		return
	}
	if row.First != st.stored[row.Task] {
		st.bad("row %d goes on with item %d of task %d, not %d", position, row.First, row.Task, st.stored[row.Task])
	}
	if row.First == 0 {
		st.began[row.Task] = position
	}
	items, bytes := int64(len(row.Items)), int64(history.StreamWrite{Items: row.Items}.Bytes())
	st.stored[row.Task] = row.First + items
	sum.Items += items
	if row.Task == 0 {
		sum.Published, sum.PublishedBytes = sum.Published+items, sum.PublishedBytes+bytes
	} else {
		sum.WrittenBytes += bytes
	}
}

func (st *foundStream) check(inbox []*InboxMessage) {
	for task := range st.stored {
		if _, ok := st.writers[task]; !ok && task != 0 {
			st.bad("task %d has items, and is no writer", task)
		}
	}
	pending := make(map[int64]bool)
	for _, a := range st.of.activities {
		if a.Writing != nil && slices.Contains(a.Writing.Streams, st.name) {
			pending[a.Writing.Task] = true
		}
	}
	for _, m := range inbox {
		if w, err := writingOf(m.Event); err != nil {
			st.bad("%v", err)
		} else if w != nil && slices.Contains(w.Streams, st.name) {
			pending[w.Task] = true
		}
	}
	for task, w := range st.writers {
		if w.Stored != st.stored[task] || w.Final > w.Stored || w.Began != st.began[task] {
			st.bad("task %d has %d items from row %d on, its writer says %+v", task, st.stored[task], st.began[task], w)
		}
		from, retracted := st.retracted[task]
		if retracted != (!w.Open && w.Final < w.Stored) || retracted && from != w.Final {
			st.bad("task %d has a retraction: %t, its writer says %+v", task, retracted, w)
		}
		if w.Open {
			st.sum.Open++
			if !pending[task] {
				st.bad("task %d is open, and belongs to no pending activity or waiting result", task)
			}
		}
	}
	if st.head == nil || *st.head != st.sum {
		st.bad("its rows add up to %+v, its own row says %+v", st.sum, st.head)
	}
}
