package partition

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A rewound activity that has kept items at heartbeats goes on from its progress, because they are final. So the row
// with the progress stays when the activity ends, and one kept row says that there are such rows. A rewind gives other
// IDs to decisions. So it moves the progress to kept rows, where the idempotency key finds it.

// maxMovedProgressBytes bounds what one rewind moves.
const maxMovedProgressBytes = 4 << 20

// keptProgressKey is the key of the row whose Outcome is the progress for an [Activity].TaskKey. The row for "" stands
// for all progress that was not moved yet.
func keptProgressKey(a Address, taskKey string) []byte {
	return keptKey(binary.BigEndian.AppendUint64(rows.KeptPrefix(a, progressGroup), rows.Hash(history.KindTaskScheduled, taskKey)), 0)
}

// leaveProgress deletes the progress of an activity that ends, unless a rewind may need it. The code may never get a
// success, and then the items that were kept at heartbeats must not be written again.
func leaveProgress(s Store, a Address, r *Record, taskID int32, x *Activity) error {
	if !x.Resumes || r.Status == history.Completed {
		s.Delete(progressKey(a, taskID))
		return nil
	}
	return keep(s, r, keptProgressKey(a, ""), kept{}, rows.UnsplitBytes)
}

// leftProgress is the progress that the activities of an ended instance have left.
type leftProgress struct {
	rows  []int32
	byKey map[string]history.Payload // of the last try of each activity that may run again
}

// findProgress reads the progress. What is too much to move is dropped, if repeats are allowed.
func (w *rewinding) findProgress(s Reader, allowRepeats bool) error {
	p, bytes, dropped := &w.progress, 0, false
	p.byKey = make(map[string]history.Payload)
	err := rows.ReadNumbered(s, w.a, TableProgress, decodeProgress, func(id int32, progress history.Payload) bool {
		p.rows = append(p.rows, id)
		if d := w.Past.Decisions[id]; d != nil && d.Tries != nil && d.Tries.Result == nil && !d.Void {
			if sum := bytes + len(progress) - len(p.byKey[d.Tries.Key]); sum <= maxMovedProgressBytes {
				bytes, p.byKey[d.Tries.Key] = sum, slices.Clone(progress)
			} else {
				dropped = true
			}
		}
		return true
	})
	if err == nil && dropped && !allowRepeats {
		err = rewind.NotRewindable(rewind.Refuse(history.ObjectionRepeats,
			"its activities have saved more than %d bytes of progress; add --allow-repeats to let some begin anew, and write their items again", maxMovedProgressBytes))
	}
	return err
}

// moveProgress writes what findProgress has found.
func (w *rewinding) moveProgress() error {
	if len(w.progress.rows) == 0 {
		return nil
	}
	for _, id := range w.progress.rows {
		w.Delete(progressKey(w.a, id))
	}
	for _, key := range slices.Sorted(maps.Keys(w.progress.byKey)) {
		if err := keep(w, w.r, keptProgressKey(w.a, key), kept{TaskKey: key, Outcome: w.progress.byKey[key]}, rows.UnsplitBytes); err != nil {
			return err
		}
	}
	return deleteKept(w, w.r, keptProgressKey(w.a, ""))
}

// resumeProgress gives an activity the progress that a rewind has moved. The caller writes its row.
func resumeProgress(s Store, a Address, r *Record, taskID int32, x *Activity) error {
	if r.Kept == 0 || x.TaskKey == "" {
		return nil
	}
	key := keptProgressKey(a, x.TaskKey)
	k, err := readKept(s, key)
	if err != nil || k == nil || k.TaskKey != x.TaskKey {
		return err
	}
	x.Progress, x.Resumes = true, true
	s.Set(progressKey(a, taskID), encodeProgress(k.Outcome))
	return deleteKept(s, r, key)
}
