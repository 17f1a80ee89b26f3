package partition

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// historyKey is the key of a row of history, without the number of its piece.
func historyKey(a Address, e history.ExecutionID, episode int64) []byte {
	return binary.BigEndian.AppendUint64(historyPrefix(a, e), uint64(episode))
}

// historyPrefix is the beginning of the keys of an execution's history. It has room for the rest.
func historyPrefix(a Address, e history.ExecutionID) []byte {
	return append(append(rows.Key(a, TableHistory, len(e)+1+8+2), e...), 0)
}

// ReadHistory calls fn with the recorded episodes from ≤ episode < to of an execution, until fn
// returns false. data is for [history.DecodeEvents], and has whole payloads. A [HistoryReader] is cheaper.
func ReadHistory(r Reader, a Address, e history.ExecutionID, from, to int64, fn func(episode int64, data []byte) (bool, error)) error {
	h := HistoryReader{Address: a, Execution: e}
	return scanEpisodes(r, a, e, from, to, func(episode int64, data []byte) (bool, error) {
		if len(data) > 0 && data[0] == refsVersion {
			events, _, err := h.Decode(r, episode, data)
			if err != nil {
				return false, err
			}
			data = history.EncodeEvents(events)
		}
		return fn(episode, data)
	})
}

// scanEpisodes calls fn with the rows of the episodes from ≤ episode < to, until it returns false.
func scanEpisodes(r Reader, a Address, e history.ExecutionID, from, to int64, fn func(episode int64, row []byte) (bool, error)) error {
	return rows.ScanWhole(r, historyKey(a, e, from), historyKey(a, e, to), func(row, data []byte, _ int) (bool, error) {
		return fn(int64(binary.BigEndian.Uint64(row[len(row)-8:])), data)
	})
}

// ReadEpisode returns the events of one recorded episode, or nil if there is no such row.
func ReadEpisode(r Reader, a Address, e history.ExecutionID, episode int64) ([]history.Event, error) {
	return (&HistoryReader{Address: a, Execution: e}).Episode(r, episode)
}

// Episode returns the events of one recorded episode, or nil if there is no such row.
func (h *HistoryReader) Episode(r Reader, episode int64) ([]history.Event, error) {
	data, err := rows.Read(r, historyKey(h.Address, h.Execution, episode))
	if err != nil || data == nil {
		return nil, err
	}
	events, _, err := h.Decode(r, episode, data)
	return events, err
}

// TaskIndex says where the TaskScheduled events of one recorded episode are, so that one of them can
// be read without the others.
type TaskIndex struct {
	address   Address
	execution history.ExecutionID
	episode   int64
	length    int // of the row
	tasks     []taskSpan
	inputs    []payloadRef // the large ones, with the ID of their event in the place of its index
}

// taskSpan is where an event is in the row of its episode.
type taskSpan struct {
	id       int32
	from, to int32
}

// ReadTasks returns the TaskScheduled events of one recorded episode by ID, and their index.
func ReadTasks(r Reader, a Address, e history.ExecutionID, episode int64) (map[int32]*history.TaskScheduled, *TaskIndex, error) {
	x := &TaskIndex{address: a, execution: e, episode: episode}
	data, err := rows.Read(r, historyKey(a, e, episode))
	if err != nil || data == nil {
		return nil, x, err
	}
	h := HistoryReader{Address: a, Execution: e, Omit: func(e history.Event) bool { return e.Body.Kind() != history.KindTaskScheduled }}
	events, _, err := h.Decode(r, episode, data)
	if err != nil {
		return nil, nil, err
	}
	refs, encoded, err := cutRefs(data)
	if err != nil {
		return nil, nil, episodeError(a, episode, err)
	}
	offsets, err := history.EventOffsets(encoded)
	if err != nil {
		return nil, nil, episodeError(a, episode, err)
	}
	x.length = len(data)
	tasks, head := make(map[int32]*history.TaskScheduled), len(data)-len(encoded)
	for i, e := range events {
		if scheduled, ok := e.Body.(*history.TaskScheduled); ok {
			tasks[e.ID] = scheduled
			x.tasks = append(x.tasks, taskSpan{e.ID, int32(head + offsets[i]), int32(head + offsets[i+1])})
		}
	}
	for _, ref := range refs {
		if e := events[ref.event]; tasks[e.ID] != nil {
			ref.event = int(e.ID)
			x.inputs = append(x.inputs, ref)
		}
	}
	return tasks, x, nil
}

// Tasks returns how many events the index has.
func (x *TaskIndex) Tasks() int { return len(x.tasks) }

// Read returns one event, or nil if the episode did not schedule it.
func (x *TaskIndex) Read(r Reader, taskID int32) (*history.TaskScheduled, error) {
	i, found := slices.BinarySearchFunc(x.tasks, taskID, func(t taskSpan, id int32) int { return cmp.Compare(t.id, id) })
	if !found {
		return nil, nil
	}
	data, err := rows.ReadPart(r, historyKey(x.address, x.execution, x.episode), x.length, int(x.tasks[i].from), int(x.tasks[i].to))
	if err != nil {
		return nil, err
	}
	e, err := history.DecodeEvent(data)
	if err != nil {
		return nil, err
	}
	scheduled, _ := e.Body.(*history.TaskScheduled)
	if scheduled == nil || e.ID != taskID {
		return nil, fmt.Errorf("read activity %d: event %d is there", taskID, e.ID)
	}
	i, found = slices.BinarySearchFunc(x.inputs, int(taskID), func(ref payloadRef, id int) int { return cmp.Compare(ref.event, id) })
	if !found {
		return scheduled, nil
	}
	row := episodeRow{events: []history.Event{e}, refs: []payloadRef{x.inputs[i]}}
	row.refs[0].event = 0
	if _, err := (&HistoryReader{Address: x.address, Execution: x.execution}).fill(r, row); err != nil {
		return nil, episodeError(x.address, x.episode, err)
	}
	return row.events[0].Body.(*history.TaskScheduled), nil
}

// cutHistory deletes the episodes of a history from one on, with their payloads.
func cutHistory(s Store, a Address, r *Record, from int64) error {
	e := r.StoredAs()
	if err := rows.DeleteAll(s, historyKey(a, e, from), historyKey(a, e, r.Episodes)); err != nil {
		return err
	}
	return rows.DeleteAll(s, payloadKey(a, e, firstPayload(from)), payloadKey(a, e, firstPayload(r.Episodes)))
}

// deleteHistory deletes the history of an instance. It reads no large payloads: their episodes name their keys.
func deleteHistory(s Store, a Address, r *Record) error {
	e := r.StoredAs()
	from := historyPrefix(a, e)
	most := rows.SingleDeletes(s, from)
	type row struct {
		key    []byte
		length int
	}
	var episodes, payloads []row
	var read, stored int
	for episode := range r.Episodes {
		key := historyKey(a, e, episode)
		data, err := rows.ReadUpTo(s, key, rows.RangeBytes) // older releases kept all payloads in it
		if errors.Is(err, rows.ErrTooLong) {
			s.DeleteRange(from, rows.PrefixEnd(from))
			return nil
		}
		if err != nil {
			return err
		}
		refs, _, err := cutRefs(data)
		if err != nil { // a damaged history can be purged, too
			return rows.DeleteAll(s, from, rows.PrefixEnd(from))
		}
		episodes, read = append(episodes, row{key, len(data)}), read+len(data)
		for _, ref := range refs {
			if ref.stored > 0 {
				payloads, stored = append(payloads, row{payloadKey(a, e, ref.id), ref.stored}), stored+ref.stored
			}
		}
		if int(r.Episodes)+len(payloads)+stored/rows.PieceBytes > most || read > rows.RangeBytes {
			s.DeleteRange(from, rows.PrefixEnd(from))
			return nil
		}
	}
	if int64(read+stored) != r.Bytes { // older releases did not count, so nothing proves that these are all rows
		return rows.DeleteAll(s, from, rows.PrefixEnd(from))
	}
	for _, row := range append(episodes, payloads...) {
		rows.Delete(s, row.key, rows.PiecesOf(row.length))
	}
	return nil
}
