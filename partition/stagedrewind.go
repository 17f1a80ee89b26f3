package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The rewind of a large run is staged, so that no entry is large. [Rewind] runs on a recording.
// The copy of the history, the kept rows and the returned messages are then written ahead, and one entry commits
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

// RewindStaged has the effect and the result of [Rewind]. The entry that is open must be empty: it would come after the
// pages, and might delete their keys.
func RewindStaged(s Store, a Address, r *Record, o RewindOptions, now time.Time) (fx Effects, err error) {
	after, err := DecodeRecord(r.Encode()) // r stays as it is after a refusal
	if err != nil {
		return fx, err
	}
	recording := rows.NewRecording(s)
	var draft Store = recording
	if counted, ok := s.(Reserver); ok {
		draft = struct {
			Store
			Reserver
		}{draft, counted}
	}
	o.staged = true
	if fx, err = Rewind(draft, a, after, o, now); err != nil {
		return fx, err
	}
	staged, err := recording.Stage(a)
	if err != nil {
		return fx, err
	}
	if staged.LastBytes > maxLastBytes {
		return fx, fmt.Errorf("%w: its open work and its updates need an entry of %d bytes; at most %d are allowed; restart it instead", history.ErrNotRewindable, staged.LastBytes, maxLastBytes)
	}
	if err := copyHistoryAhead(s, a, r); err != nil {
		return fx, err
	}
	staged.Write(s)
	*r = *after
	return fx, nil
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
