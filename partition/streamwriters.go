package partition

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// An attempt that writes to a stream is an open writer there. The row of its activity lists these streams, so
// whatever deletes that row also closes the writers. The success of this very attempt takes them over instead; see
// streamresults.go.

// MaxOpenWriters bounds the open writers of an instance, because one entry may have to close all of them.
const MaxOpenWriters = 2000

// StreamWrites is what one attempt of a pending activity has written.
type StreamWrites struct {
	TaskID   int32
	Activity *Activity
	Fence    history.Fence
	Written  history.Written
	// Limit is [history.MaxStreamBytes], or less in tests.
	Limit int64
	// Closing is set if the caller has the outcome. Then twice [MaxOpenWriters] may be open: the next turn closes the
	// additional ones, so no attempt waits for one that runs.
	Closing bool
}

// WriteOutcome is what [WriteStreams] has done.
type WriteOutcome uint8

// The outcomes of [WriteStreams]. Either all items are stored, or none.
const (
	// AllStored: the items are stored now, or were before.
	AllStored WriteOutcome = iota
	// TooManyWriters: the writes must wait until the instance has fewer open writers.
	TooManyWriters
	// Gap: the stream lacks items that were confirmed to the attempt, which has outlived a restore or a recovery.
	// It cannot send them again.
	Gap
	// Refused: the attempt has exceeded a limit. [Activity.StreamRefusal] says which.
	Refused
)

// pendingWrite is the part of [StreamWrites] for one stream, with the rows that it changes.
type pendingWrite struct {
	history.StreamWrite // without the items that are stored already
	stream              openStream
	writer              streamWriter
}

// WriteStreams stores the items of the attempt that runs, and its checkpoint. It writes the record if that changes.
func WriteStreams(s Store, a Address, r *Record, w StreamWrites) (WriteOutcome, error) {
	row := w.Activity
	if !row.Writing.isOf(w.Fence) {
		if err := RetractWrites(s, a, r, w.TaskID, row); err != nil {
			return 0, err
		}
		row.Writing = &Writing{Fence: w.Fence}
	}
	if row.Writing.Refusal != "" {
		return Refused, nil
	}
	writes, outcome, refusal, err := planWrites(s, a, r, &w)
	switch {
	case err != nil:
		return 0, err
	case outcome == Refused:
		row.update(s, a, w.TaskID, func() { row.Writing.Refusal = refusal })
		return Refused, nil
	case outcome != AllStored:
		return outcome, nil
	}
	checkpoint, err := isNewCheckpoint(s, a, &w, writes)
	if err != nil {
		return 0, err
	}
	use, streams := r.Streams, len(row.Writing.Streams)
	for i := range writes {
		writes[i].store(s, a, r, row, checkpoint)
	}
	if len(row.Writing.Streams) > streams || checkpoint && !row.Writing.Checkpoints {
		row.update(s, a, w.TaskID, func() { row.Writing.Checkpoints = row.Writing.Checkpoints || checkpoint })
	}
	if checkpoint {
		saveProgress(s, a, w.TaskID, row, w.Written.Progress)
	}
	if r.Streams != use {
		writeStreamUse(s, a, r)
	}
	return AllStored, nil
}

// planWrites reads what the writes would change, and finds out what becomes of them. refusal goes with [Refused].
func planWrites(s Reader, a Address, r *Record, w *StreamWrites) (writes []pendingWrite, outcome WriteOutcome, refusal string, err error) {
	if err := ValidateWritten(w.Written); err != nil {
		return nil, Refused, history.Shorten(err.Error(), 300), nil
	}
	writing, use := w.Activity.Writing, r.Streams
	writes = make([]pendingWrite, len(w.Written.Streams))
	for i, sw := range w.Written.Streams {
		p := &writes[i]
		if p.stream, err = loadStream(s, a, r, sw.Stream); err != nil {
			return nil, 0, "", err
		}
		if slices.Contains(writing.Streams, sw.Stream) {
			if p.writer, err = readStreamWriter(s, a, sw.Stream, writing.Task); err != nil {
				return nil, 0, "", err
			}
		}
		if sw.First > p.writer.Stored {
			return nil, Gap, "", nil
		}
		sw.Items = sw.Items[min(p.writer.Stored-sw.First, int64(len(sw.Items))):]
		if p.StreamWrite = sw; len(sw.Items) == 0 {
			continue
		}
		if !p.stream.exists {
			if use.Count++; use.Count > history.MaxStreams {
				return nil, Refused, tooManyStreams(sw.Stream), nil
			}
		}
		if p.stream.WrittenBytes+int64(sw.Bytes()) > w.Limit {
			return nil, Refused, fmt.Sprintf("stream %q is full: activities may write %d bytes to it, retracted items included"+staysFull, sw.Stream, w.Limit), nil
		}
		if !p.writer.Open {
			if use.Open++; use.Open > MaxOpenWriters && !w.Closing || use.Open > 2*MaxOpenWriters {
				outcome = TooManyWriters
			}
		}
	}
	return writes, outcome, "", nil
}

// ValidateWritten says what is wrong with writes, whatever the streams hold. Workers send them, so anything may be.
func ValidateWritten(w history.Written) error {
	switch {
	case len(w.Streams) > history.MaxStreams:
		return fmt.Errorf("the attempt writes to %d streams; an instance may have %d", len(w.Streams), history.MaxStreams)
	case len(w.Progress) > history.MaxProgressBytes:
		return fmt.Errorf("the progress has %d bytes; at most %d are allowed", len(w.Progress), history.MaxProgressBytes)
	}
	bytes := 0
	for i, sw := range w.Streams {
		if err := validateItems(sw.Stream, sw.Items...); err != nil {
			return err
		}
		if slices.ContainsFunc(w.Streams[:i], func(other history.StreamWrite) bool { return other.Stream == sw.Stream }) {
			return fmt.Errorf("the attempt sends stream %q twice at once", sw.Stream)
		}
		if sw.First < 0 || sw.Keep < 0 || sw.Keep-sw.First > int64(len(sw.Items)) {
			return fmt.Errorf("the attempt sends %d items of stream %q from index %d on, and keeps %d", len(sw.Items), sw.Stream, sw.First, sw.Keep)
		}
		bytes += sw.Bytes()
	}
	if bytes > history.MaxWrittenBytes {
		return fmt.Errorf("the attempt sends %d bytes of items at once; at most %d are allowed", bytes, history.MaxWrittenBytes)
	}
	return nil
}

// isNewCheckpoint reports whether the writes have progress that no stored checkpoint has overtaken. An older one
// keeps fewer items than are final in some stream.
func isNewCheckpoint(s Reader, a Address, w *StreamWrites, writes []pendingWrite) (bool, error) {
	if w.Written.Progress == nil {
		return false, nil
	}
	writing := w.Activity.Writing
	for _, name := range writing.Streams {
		if i := slices.IndexFunc(writes, func(p pendingWrite) bool { return p.Stream == name }); i >= 0 {
			if writes[i].Keep < writes[i].writer.Final {
				return false, nil
			}
		} else if writer, err := readStreamWriter(s, a, name, writing.Task); err != nil || writer.Final > 0 {
			return false, err
		}
	}
	return true, nil
}

// store writes the rows of one stream. It changes the record and the activity without writing them.
func (p *pendingWrite) store(s Store, a Address, r *Record, row *Activity, checkpoint bool) {
	keeps := checkpoint && p.Keep > p.writer.Final
	if len(p.Items) == 0 && !keeps {
		return
	}
	writing := row.Writing
	if writing.Task == 0 {
		r.Streams.LastTask++
		writing.Task = r.Streams.LastTask
	}
	if !p.writer.Open {
		p.writer = streamWriter{Activity: row.Name, Began: p.stream.Rows, Open: true}
		writing.Streams = append(writing.Streams, p.Stream)
		p.stream.Open++
		r.Streams.Open++
	}
	p.stream.addItems(s, a, writing.Task, p.writer.Stored, p.Items)
	p.stream.WrittenBytes += int64(p.Bytes())
	p.writer.Stored += int64(len(p.Items))
	if keeps {
		p.writer.Final = p.Keep
	}
	s.Set(streamKey(a, TableStreamWriters, p.Stream, writing.Task), p.writer.encode())
	p.stream.save(s, a, r)
}

// saveProgress writes the progress of an attempt that runs on a node.
func saveProgress(s Store, a Address, taskID int32, row *Activity, progress history.Payload) {
	if !row.Progress {
		row.update(s, a, taskID, func() { row.Progress = true })
	}
	s.Set(progressKey(a, taskID), encodeProgress(progress))
}

// writeStreamUse writes a record of which only Streams has changed. So the instance stays in its list.
func writeStreamUse(s Store, a Address, r *Record) {
	if r.Listing != NotListed {
		countSize(s, a, r)
	}
	s.Set(a.RecordKey(), r.Encode())
}

// RetractWrites gives up the attempt that has written last, while its activity stays pending. It retracts what is not
// final, and writes the row and the record.
func RetractWrites(s Store, a Address, r *Record, taskID int32, row *Activity) error {
	w := row.Writing
	if w == nil || w.Retracted {
		return nil
	}
	if err := closeWriters(s, a, r, w, false); err != nil {
		return err
	}
	row.update(s, a, taskID, func() { row.Writing = &Writing{Fence: w.Fence, Retracted: true} })
	writeStreamUse(s, a, r)
	return nil
}

// closeWriters keeps or retracts the open items of an attempt. w may be nil. The caller writes the record.
func closeWriters(s Store, a Address, r *Record, w *Writing, keep bool) error {
	if w == nil {
		return nil
	}
	for _, name := range w.Streams {
		st, err := loadStream(s, a, r, name)
		if err != nil {
			return err
		}
		writer, err := readStreamWriter(s, a, name, w.Task)
		if err != nil {
			return err
		}
		if !writer.Open {
			continue
		}
		if keep {
			writer.Final = writer.Stored
		}
		if writer.Final < writer.Stored {
			st.addRow(s, a, streamRow{Task: w.Task, First: writer.Final})
			st.Items -= writer.Stored - writer.Final
		}
		writer.Open = false
		st.Open--
		r.Streams.Open--
		s.Set(streamKey(a, TableStreamWriters, name, w.Task), writer.encode())
		st.save(s, a, r)
	}
	return nil
}

// isOf reports whether the attempt with a fence has written, and was not given up. w may be nil.
func (w *Writing) isOf(fence history.Fence) bool { return w != nil && w.Fence == fence && !w.Retracted }

// HasWriter reports whether an attempt has written that was not given up yet.
func (a *Activity) HasWriter() bool { return a.Writing != nil && !a.Writing.Retracted }

// Outdates reports whether an attempt must not go on, because its items may have been retracted.
func (a *Activity) Outdates(fence history.Fence) bool {
	w := a.Writing
	return w != nil && (fence.Compare(w.Fence) < 0 || fence == w.Fence && w.Retracted)
}

// Checkpoints reports whether the progress of an attempt counts only if it comes with its items.
func (a *Activity) Checkpoints(fence history.Fence) bool {
	return a.Writing.isOf(fence) && a.Writing.Checkpoints
}

// StreamRefusal returns the failure of an attempt that has exceeded a limit of streams, or nil.
func (a *Activity) StreamRefusal(fence history.Fence) *history.Failure {
	if !a.Writing.isOf(fence) || a.Writing.Refusal == "" {
		return nil
	}
	return &history.Failure{Type: history.FailureStreamFull, NonRetriable: true, MayHaveActed: true, Message: a.Writing.Refusal}
}
