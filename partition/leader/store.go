package leader

import (
	"time"

	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// rowsPerPage is how many rows of a table the loop reads at a time.
const rowsPerPage = state.RowsPerPage

// view is the loop's partition.Store. It reads through a [state.View], and writes to the open entry.
type view struct {
	state.View
	open  *entry // collects writes
	ahead *entry // goes to the log before open; nil: there is none
	// aheadFull is called when ahead has grown to maxAhead bytes.
	aheadFull func()
	maxAhead  int
	// activityDeleted is called with the key of each pending activity that is deleted. It may be nil.
	activityDeleted func(key []byte)
	unbound         unboundCounts
	indexing        bool // see [partition.Meta]
	// untouched has the record keys of the [purger]'s batch. A write of the record or a request takes one out.
	untouched map[string]bool
}

var _ partition.Store = (*view)(nil)

// Set implements partition.Store.
func (v *view) Set(key, value []byte) {
	if v.drops(key) {
		return
	}
	v.touch(key)
	v.unbound.wrote(key, 1)
	v.SetIn(&v.open.Writes, key, value)
}

// SetParts is like Set for a value in two parts; see [state.View.SetPartsIn].
func (v *view) SetParts(key, head, rest []byte) {
	if v.drops(key) {
		return
	}
	v.touch(key)
	v.unbound.wrote(key, 1)
	v.SetPartsIn(&v.open.Writes, key, head, rest)
}

// Delete implements partition.Store.
func (v *view) Delete(key []byte) {
	if v.drops(key) {
		return
	}
	v.touch(key)
	v.unbound.wrote(key, -1)
	v.DeleteIn(&v.open.Writes, key)
	if partition.TableOf(key) == partition.TableActivities {
		v.ActivityEnded(key)
	}
}

// ActivityEnded implements partition.ActivityWatcher.
func (v *view) ActivityEnded(key []byte) {
	if v.activityDeleted != nil {
		v.activityDeleted(key)
	}
}

// drops reports whether a key is of the index, while that must stay empty.
func (v *view) drops(key []byte) bool {
	return !v.indexing && partition.TableOf(key) == partition.TableIndex
}

func (v *view) touch(key []byte) {
	if partition.TableOf(key) == partition.TableInstances && v.untouched[string(key)] {
		delete(v.untouched, string(key))
	}
}

// DeleteRange implements partition.Store.
func (v *view) DeleteRange(from, to []byte) { v.DeleteRangeIn(&v.open.Writes, from, to) }

// WriteAhead implements partition.Store.
func (v *view) WriteAhead(key, value []byte) {
	if v.ahead == nil {
		v.ahead = &entry{}
	}
	v.SetUncounted(&v.ahead.Writes, key, value)
	if v.ahead.size() >= v.maxAhead {
		v.aheadFull()
	}
}

// DeleteAhead is like WriteAhead for the deletion of a row that changes no count. The log takes only so many entries in
// a row, so these are larger.
func (v *view) DeleteAhead(key []byte) {
	if v.ahead == nil {
		v.ahead = &entry{}
	}
	v.DeleteIn(&v.ahead.Writes, key)
	if v.ahead.size() >= largeAhead {
		v.aheadFull()
	}
}

// largeAhead is the size of entries of which there may be very many in a row.
const largeAhead = 16 << 20

// countsDue: counting goes on until nothing is left.
func (v *view) countsDue() time.Duration { return dueIf(len(v.Counts.Left) > 0) }
