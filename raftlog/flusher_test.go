package raftlog

import (
	"slices"
	"testing"
)

// TestSnapshotsBoundWhatAStartReads: however many groups share the load, the log after their snapshots stays small.
func TestSnapshotsBoundWhatAStartReads(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		limit         int64
		before, after []int64 // MiB since the snapshot of each group
	}{
		"no groups":        {64, nil, nil},
		"little log":       {64, []int64{63, 40, 24}, []int64{63, 40, 24}},
		"one long log":     {64, []int64{64, 32, 31}, []int64{0, 0, 31}},
		"many short logs":  {64, slices.Repeat([]int64{2}, 64), make([]int64, 64)},
		"idle groups wait": {64, []int64{50, 50, 27, 1, 0}, []int64{0, 0, 0, 1, 0}},
		"a large limit":    {1024, []int64{900, 900}, []int64{900, 900}},
		"twice the limit":  {1024, []int64{900, 900, 248}, []int64{0, 0, 248}},
	} {
		var sizes []int64
		for _, size := range c.before {
			sizes = append(sizes, size*mib)
		}
		from, due := snapshotsFrom(sizes, c.limit*mib)
		after := slices.Clone(c.before)
		for i := range sizes {
			if due && sizes[i] >= from {
				after[i] = 0
			}
		}
		if !slices.Equal(after, c.after) {
			t.Errorf("%s: %v MiB are left, want %v", name, after, c.after)
		}
	}
}
