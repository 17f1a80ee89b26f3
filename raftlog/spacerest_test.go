//go:build long

package raftlog

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Keys begin with a hash, so a few new rows overlap all tables. A disk may stay low for days.
func TestLowDiskIsNotCompactedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows, rowBytes, passes = 1024, 64 << 10, 6
		h, _ := openLogs(t, Config{Dir: "data", FS: vfs.NewMem(), MemTableBytes: 128 << 20}, 1)
		must := func(err error) {
			if t.Helper(); err != nil {
				t.Fatal(err)
			}
		}
		key := func(i int) []byte { return testKey(1, fmt.Sprintf("%04d", i)) }
		pass := func() {
			h.FreeSpace()
			time.Sleep(freeingPause + 2*time.Second) // the pass ends, and the next one may begin
		}
		value, random := make([]byte, rowBytes), rand.NewChaCha8([32]byte{})
		for i := range rows {
			_, _ = random.Read(value) // never fails
			must(h.state.Set(key(i), value, pebble.NoSync))
		}
		pass()
		compactions := 0
		for range passes {
			before := h.state.Metrics().Compact.Count
			for i := range rows {
				must(h.state.Set(append(key(i), 'x'), nil, pebble.NoSync))
			}
			if pass(); h.state.Metrics().Compact.Count > before {
				compactions++
			}
		}
		if compactions > passes/3 {
			t.Errorf("%d of %d passes have compacted, although nothing was deleted", compactions, passes)
		}
		for i := 0; i < rows; i += 2 {
			must(h.state.Delete(key(i), pebble.NoSync))
		}
		pass()
		if _, used, err := h.DiskUse(); err != nil || used/rowBytes > rows*6/10 {
			t.Errorf("after a purge of half of the rows, the state takes the space of %d: %v", used/rowBytes, err)
		}
	})
}
