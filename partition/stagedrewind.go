package partition

import (
	"cmp"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The rewind of a large run is staged, so that no entry is large and the partition does not wait for it. [Rewind] runs on a
// recording. The copy of the history, the kept rows and the returned messages are then written ahead, and one entry commits
// the rest. After a crash before that, [DeleteOrphans] leaves the run as it was.

// A run is large beyond one of these sizes. Below them, all that a rewind writes fits into one entry and its pieces.
const (
	largeEvents      = 10_000
	largeBytes       = 8 << 20
	largeStreamBytes = 64 << 10
	// maxLastBytes bounds the entry that commits a staged rewind.
	maxLastBytes = 40 << 20
)

// IsLarge reports whether the rewind of a run should be staged. That needs [history.RerunLevel].
func IsLarge(r *Record) bool {
	return max(r.Events, r.Kept, r.Stored) > largeEvents || r.WholeBytes()+r.StoredBytes > largeBytes || r.Streams.Bytes > largeStreamBytes
}

// StagedRewind has the writes of a rewind. It holds only while the record of the instance does not change.
type StagedRewind struct {
	a             Address
	before, after Record
	fx            Effects
	rows          *rows.Staged
	copyFrom      []byte // see [copyHistory]
}

// StageRewind notes what [Rewind] would write, or returns its error. It changes r. A run that has not ended would
// read the pages, so nothing may happen until its commit.
func StageRewind(from Reader, a Address, r *Record, o RewindOptions, now time.Time) (_ *StagedRewind, err error) {
	x, recording := &StagedRewind{a: a, before: *r, copyFrom: []byte{}}, rows.NewRecording(from)
	var s Store = recording
	if counted, ok := from.(Reserver); ok {
		s = struct {
			Store
			Reserver
		}{s, counted}
	}
	o.staged = true
	if x.fx, err = Rewind(s, a, r, o, now); err != nil {
		return nil, err
	}
	if x.rows, err = recording.Stage(a); err == nil && x.rows.LastBytes > maxLastBytes {
		err = fmt.Errorf("%w: its open work and its updates need an entry of %d bytes; at most %d are allowed; restart it instead", history.ErrNotRewindable, x.rows.LastBytes, maxLastBytes)
	}
	x.after = *r
	return x, err
}

// WritePage writes the next rows ahead. It returns false if none are left.
func (x *StagedRewind) WritePage(s Store) (wrote bool, err error) {
	if x.copyFrom == nil {
		return x.rows.WritePage(s), nil
	}
	if len(x.copyFrom) == 0 {
		s.WriteAhead(copyMarker(x.a, &x.before), rows.EmptyValue)
	}
	x.copyFrom, err = copyHistory(allAhead{s}, x.a, &x.before, x.copyFrom)
	return true, err
}

// Commit has the effect and the result of [Rewind], after the last page.
func (x *StagedRewind) Commit(s Store, r *Record) Effects {
	s.Delete(copyMarker(x.a, &x.before))
	x.rows.Finish(s)
	*r = x.after
	return x.fx
}

// Abandon deletes the pages that are written.
func (x *StagedRewind) Abandon(s Store) error {
	return cmp.Or(rows.DeleteUnfinished(s, copyMarker(x.a, &x.before)), rows.DeleteUnfinished(s, rows.StagedPrefix(x.a)))
}

// withoutStaged hides the pages of a rewind that a new leader is still deleting.
func withoutStaged(s Reader, a Address) (Reader, error) {
	hiding, err := rows.WithoutStaged(s, rows.StagedPrefix(a))
	if counted, ok := s.(Reserver); ok {
		return struct {
			Reader
			Reserver
		}{hiding, counted}, err
	}
	return hiding, err
}
