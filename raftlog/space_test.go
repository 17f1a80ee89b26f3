package raftlog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Half of the rows are deleted, and nothing else is written. Their space comes back when the host is asked for it, and a
// compaction that finds no room does not end the host.
func TestFreeSpaceAfterDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows, rowBytes, diskBytes = 64, 64 << 10, 2 << 30
		disk := vfs.NewMem()
		h, _ := openLogs(t, Config{Dir: "data", FS: disk}, 1) // it fails the test if the host ends
		value, random := make([]byte, rowBytes), rand.NewChaCha8([32]byte{})
		var err error
		for i := range rows {
			_, _ = random.Read(value) // never fails
			err = errors.Join(err, h.state.Set(testKey(1, fmt.Sprint(i)), value, pebble.NoSync))
		}
		err = errors.Join(err, h.state.Flush())
		for i := 0; i < rows; i += 2 {
			err = errors.Join(err, h.state.Delete(testKey(1, fmt.Sprint(i)), pebble.NoSync))
		}
		if need := h.SpaceNeeded(); err != nil || need < rows*rowBytes {
			t.Fatalf("the next compaction needs %d bytes: %v", need, err)
		}
		for _, step := range []struct {
			free       uint64
			asks       bool
			rowsOnDisk int64
		}{{1 << 30, false, rows}, {1 << 20, true, rows}, {1 << 30, true, rows / 2}} {
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: step.free, TotalBytes: diskBytes})
			if step.asks {
				h.FreeSpace()
			}
			time.Sleep(2 * freeingPause) // a pass ends, and the next one may begin
			synctest.Wait()              // a compaction that is tried again in this instant has written a part of its table
			if _, used, err := h.DiskUse(); err != nil || used/rowBytes != step.rowsOnDisk {
				t.Errorf("%+v: the state takes the space of %d rows: %v", step, used/rowBytes, err)
			}
		}
	})
}

// Otherwise each pass that frees space ends "nearly full" for a moment, and lets new starts in.
func TestCompactionOnItsWayDownLowersNoEstimate(t *testing.T) {
	var m pebble.Metrics
	m.Levels[6].TablesSize = 100 << 20
	for _, passing := range []int64{0, 1000} {
		m.Levels[5].TablesSize = passing
		if got := nextCompactionBytes(&m, 64<<20); got != 64<<20 {
			t.Errorf("with %d bytes in level 5, the estimate is %d", passing, got)
		}
	}
}
