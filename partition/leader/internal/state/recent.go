package state

import (
	"cmp"

	"github.com/reprise-run/reprise/partition"
)

// recentRows are applied rows that this leader has written and will soon read again. A read from the store costs
// about as much as a write. Only the leader changes its partition, so they never become stale.
type recentRows struct {
	rows  map[string][]byte
	bytes int
	limit int // then all are dropped; 0: [maxRecentBytes]
}

const (
	maxRecentRowBytes = 4 << 10
	maxRecentBytes    = 1 << 20
)

// keep takes a row that was applied, if the next turn is likely to read it. The key must not be there.
func (r *recentRows) keep(key string, value []byte) {
	if value == nil || cap(value) > maxRecentRowBytes || !readAgain[partition.TableOf(key)] {
		return
	}
	if r.rows == nil || r.bytes > cmp.Or(r.limit, maxRecentBytes) {
		r.rows, r.bytes = make(map[string][]byte), 0
	}
	r.rows[key] = value
	r.bytes += len(key) + cap(value)
}

// readAgain has the tables whose rows a leader reads soon after it has written them.
var readAgain = [256]bool{
	partition.TableActivities: true, partition.TableChildren: true, partition.TableCalls: true, partition.TableSections: true,
	partition.TableEntityStates: true, partition.TableOutbox: true, partition.TableStreams: true, partition.TableStreamWriters: true,
}

func (r *recentRows) drop(key string) {
	if value, ok := r.rows[key]; ok {
		delete(r.rows, key)
		r.bytes -= len(key) + cap(value)
	}
}

func (r *recentRows) dropRange(from, to []byte) {
	for key := range r.rows {
		if key >= string(from) && key < string(to) {
			r.drop(key)
		}
	}
}
