package partition

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Most turns are plain steps: they take the result of the only pending activity, and schedule the next one. The row of
// such an episode says all that has changed. So in a compact execution, it is often the only row that the turn writes:
//
//   - The stored record may be some steps behind. [ReadRecord] adds them.
//   - The row of a lone activity also stands for those that the next steps have scheduled; see lone.go.
//
// A turn leaves a row out only after it has compared it with what readers will derive. So a new field of a record or
// an activity needs no thought here: if a step changes it, the row is written.

// CompactLevel is the format level from which executions may be compact; see [Turn].Compact.
const CompactLevel = 8

// maxStepsBehind bounds the episodes that a reader must add to a row.
const maxStepsBehind = 7

// shortName returns what stands for a compact execution in the keys of its history. It only has to differ from the few
// other histories of the same instance; see [Earlier.isInTheWayOf]. It is stored, so it must never change.
func shortName(e history.ExecutionID) history.ExecutionID {
	var sum [8]byte
	var name [11]byte
	if len(e) < len(name) {
		return e
	}
	binary.BigEndian.PutUint64(sum[:], xxhash.Sum64String(string(e)))
	base64.RawURLEncoding.Encode(name[:], sum[:])
	return history.ExecutionID(name[:10])
}

// savesSteps reports whether steps of the execution may leave rows out. After a rewind they do not, because an activity
// does not say under which name its history is stored.
func savesSteps(r *Record) bool { return r.compact && r.HistoryOf == "" }

// plainStep is an episode that has the result of one activity, schedules the next one, and has no large payload.
type plainStep struct {
	began     time.Time
	completed int32 // the next ID is that of scheduled
	scheduled *history.TaskScheduled
	rowBytes  int
}

// plainStepEvents is how many events a [plainStep] has.
const plainStepEvents = 3

// asPlainStep reports whether the row of an episode, which has these events, is a plain step.
func asPlainStep(row []byte, events []history.Event) (_ plainStep, ok bool) {
	if len(events) != plainStepEvents || !mayBePlainStep(row) {
		return plainStep{}, false
	}
	result, _ := events[1].Body.(*history.TaskCompleted)
	next, _ := events[2].Body.(*history.TaskScheduled)
	if result == nil || next == nil || events[2].ID != result.TaskID+1 {
		return plainStep{}, false
	}
	return plainStep{rows.NormalTime(events[0].Time), result.TaskID, next, len(row)}, true
}

func mayBePlainStep(row []byte) bool {
	return len(row) > 0 && len(row) <= rows.MaxPackedBytes && row[0] != refsVersion
}

// readPlainStep reads an episode of a compact execution, and reports whether it is a plain step that completes an activity.
func readPlainStep(r Reader, a Address, e history.ExecutionID, episode int64, activity int32) (_ plainStep, ok bool, _ error) {
	row, err := rows.ReadUpTo(r, historyKey(a, shortName(e), episode), rows.MaxPackedBytes)
	if err != nil && !errors.Is(err, rows.ErrTooLong) {
		return plainStep{}, false, episodeError(a, episode, err)
	}
	if !mayBePlainStep(row) {
		return plainStep{}, false, nil
	}
	events, err := history.DecodeEvents(row)
	if err != nil {
		return plainStep{}, false, episodeError(a, episode, err)
	}
	step, ok := asPlainStep(row, events)
	return step, ok && step.completed == activity, nil
}

// recordProgress has the fields of a [Record] that every plain step changes.
type recordProgress struct {
	episodes, events, bytes int64
	lastID                  int32
	updated                 int64 // see [rows.Nanos]
}

func progressOf(r *Record) recordProgress {
	return recordProgress{r.Episodes, r.Events, r.Bytes, r.LastID, rows.Nanos(r.Updated)}
}

func (p recordProgress) setIn(r *Record) {
	r.Episodes, r.Events, r.Bytes, r.LastID, r.Updated = p.episodes, p.events, p.bytes, p.lastID, rows.FromNanos(p.updated)
}

func (p recordProgress) after(step plainStep) recordProgress {
	return recordProgress{p.episodes + 1, p.events + plainStepEvents, p.bytes + int64(step.rowBytes), step.completed + 1, rows.Nanos(step.began)}
}

// mayBeBehind reports whether steps may have followed a stored record. [Settle] writes it, so the record of a run that
// stands still is never behind.
func mayBeBehind(r *Record) bool { return savesSteps(r) && r.Activities == 1 && r.Listing.Moves() }

// catchUp adds the steps that have followed a stored record.
func catchUp(s Reader, a Address, r *Record) error {
	for n := 0; n < maxStepsBehind && mayBeBehind(r); n++ {
		step, ok, err := readPlainStep(s, a, r.Execution, r.Episodes, r.LastID)
		if !ok {
			return err
		}
		progressOf(r).after(step).setIn(r)
	}
	return nil
}

// writeAfterStep is [writeRecord] after a plain step. It leaves the row as it is if [catchUp] makes r of it.
func writeAfterStep(s Store, a Address, r *Record, before recordProgress, step plainStep) error {
	if err := placeInLists(s, a, r); err != nil {
		return err
	}
	key := a.RecordKey()
	if mayBeBehind(r) && step.completed == before.lastID && progressOf(r) == before.after(step) {
		value, err := s.Get(key)
		if err != nil {
			return err
		}
		var stored Record
		if value != nil && stored.decode(value) == nil && r.Episodes-stored.Episodes <= maxStepsBehind &&
			stored.counted == r.counted && differsOnlyInProgress(r, value, progressOf(&stored)) { // a restore counts sizes by stored records
			return nil
		}
	}
	s.Set(key, r.Encode())
	return nil
}

// differsOnlyInProgress reports whether the record would have this stored form at that point.
func differsOnlyInProgress(r *Record, value []byte, then recordProgress) bool {
	now, updated := progressOf(r), r.Updated
	then.setIn(r)
	same := bytes.Equal(r.Encode(), value)
	now.setIn(r)
	r.Updated = updated
	return same
}
