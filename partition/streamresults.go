package partition

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The result of an attempt names its writers in a [history.WriterNote]. They stay open until a
// turn gives that result to the code, or drops it. A rewind may give a dropped result to the code after all. Then the
// retracted items are appended again.

// ResultNote returns the [history.Event].Extra for the result of an attempt; nil if it has written nothing.
func (a *Activity) ResultNote(fence history.Fence) []byte {
	if !a.Writing.isOf(fence) || len(a.Writing.Streams) == 0 {
		return nil
	}
	return history.Note{Writer: &history.WriterNote{Task: a.Writing.Task, Streams: a.Writing.Streams}}.Extra()
}

// writingOf returns the writers that an event names, or nil.
func writingOf(e history.Event) (*Writing, error) {
	note, err := e.Note()
	if note.Writer == nil {
		return nil, err
	}
	return &Writing{Task: note.Writer.Task, Streams: note.Writer.Streams}, nil
}

// settleItems makes the items of the results final that the code gets in a turn, and retracts those of the calls that
// it cancels. If the execution ends, [retractOpen] takes the rest.
func settleItems(s Store, a Address, r *Record, t Turn) error {
	if r.Streams.LastTask == 0 || t.ByServer && t.Episode.Completion() != nil {
		return nil
	}
	var results []history.Event
	collect := func(messages []*InboxMessage) {
		for _, m := range messages {
			if m.Event.Body.Kind() == history.KindTaskCompleted && m.Event.HasNote() {
				results = append(results, m.Event)
			}
		}
	}
	collect(t.Messages)
	seen := len(results) - t.Episode.UnseenResults
	canceled := make(map[int32]bool)
	for _, e := range t.Episode.Decided {
		if b, ok := e.Body.(*history.TaskCanceled); ok {
			canceled[b.TaskID] = true
		}
	}
	if len(canceled) > 0 {
		collect(t.Waiting)
	}
	for i, e := range results {
		w, err := writingOf(e)
		switch id, _ := history.OutcomeOf(e.Body); {
		case w == nil:
		case canceled[id]:
			err = closeWriters(s, a, r, w, false)
		case i < seen:
			if err = closeWriters(s, a, r, w, true); err == nil && r.HistoryOf != "" {
				err = appendAgain(s, a, r, w)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// retractOpen closes all writers that are still open when an execution ends.
func retractOpen(s Store, a Address, r *Record) error {
	if r.Streams.Open == 0 {
		return nil
	}
	var open []Writing
	from := rows.Key(a, TableStreamWriters, 0)
	err := Scan(s, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		writer, err := decodeStreamWriter(value)
		if err != nil || !writer.Open {
			return true, err
		}
		_, stream, task, err := parseStreamKey(key)
		open = append(open, Writing{Task: task, Streams: []string{stream}})
		return int64(len(open)) < r.Streams.Open, err
	})
	for i := 0; i < len(open) && err == nil; i++ {
		err = closeWriters(s, a, r, &open[i], false)
	}
	return err
}

// retractedItems are those of a closed writer that were not appended again.
type retractedItems struct {
	history.StreamWrite
	writer  streamWriter
	scanned int // bytes of rows
}

func readRetracted(s Reader, a Address, stream string, task int64) (x retractedItems, err error) {
	x.writer, err = readStreamWriter(s, a, stream, task)
	w := x.writer
	if err != nil || w.Final == w.Stored || w.Repeated {
		return x, err
	}
	from, to := streamKey(a, TableStreamItems, stream, w.Began), rows.PrefixEnd(streamPrefix(a, TableStreamItems, stream))
	err = Scan(s, from, to, func(_, value []byte) (bool, error) {
		row, err := decodeStreamRow(value)
		x.scanned += len(value)
		for i, item := range row.Items {
			if row.Task == task && row.First+int64(i) >= w.Final {
				x.Items = append(x.Items, slices.Clone(item))
			}
		}
		return int64(len(x.Items)) < w.Stored-w.Final, err
	})
	return x, err
}

// appendAgain appends the retracted items of an attempt as the final items of a new task.
func appendAgain(s Store, a Address, r *Record, w *Writing) error {
	task := r.Streams.LastTask + 1
	for _, name := range w.Streams {
		x, err := readRetracted(s, a, name, w.Task)
		if err != nil {
			return err
		}
		n := int64(len(x.Items))
		if n == 0 {
			continue
		}
		st, err := loadStream(s, a, r, name)
		if err != nil {
			return err
		}
		again := streamWriter{Activity: x.writer.Activity, Began: st.Rows, Stored: n, Final: n}
		x.writer.Repeated, r.Streams.LastTask = true, task
		st.addItems(s, a, task, 0, x.Items)
		st.WrittenBytes += int64(x.Bytes())
		s.Set(streamKey(a, TableStreamWriters, name, w.Task), x.writer.encode())
		s.Set(streamKey(a, TableStreamWriters, name, task), again.encode())
		st.save(s, a, r)
	}
	return nil
}

// maxRepeatedItemBytes bounds the items that a rewind appends again, because one turn may get all their results.
const maxRepeatedItemBytes = 4 << 20

// errItemsOutOfReach is a refusal that no option overrules.
var errItemsOutOfReach = fmt.Errorf("%w: its retracted items lie among more than %d bytes of streams; restart it instead", history.ErrNotRewindable, maxPastBytes)

// checkItems refuses a rewind that would append too many items again. If repeats are allowed, it forgets their results
// instead, so the activities run again.
func (w *rewinding) checkItems(s Reader, allowRepeats bool) error {
	bytes, scanned := 0, 0
	for _, d := range w.Past.InDecidedOrder() {
		if d.Outcome == nil || d.Void || d.Row < w.Cut && !d.IsOpen(w.Cut) {
			continue
		}
		writing, err := writingOf(*d.Outcome)
		if err != nil {
			return err
		}
		for i := 0; writing != nil && i < len(writing.Streams); i++ {
			x, err := readRetracted(s, w.a, writing.Streams[i], writing.Task)
			bytes, scanned = bytes+x.Bytes(), scanned+x.scanned
			switch {
			case err != nil:
				return err
			case scanned > maxPastBytes:
				return errItemsOutOfReach
			case len(x.Items) == 0 || bytes <= maxRepeatedItemBytes:
			case allowRepeats:
				d.Outcome = nil
			default:
				return rewind.NotRewindable(rewind.Refuse(history.ObjectionRepeats,
					"its streams would get more than %d bytes of retracted items again; add --allow-repeats to run their activities again, such as %q", maxRepeatedItemBytes, d.Name()))
			}
		}
	}
	return nil
}
