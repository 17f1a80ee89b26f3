package raftlog

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// After many writes, the memtables have their full size. What is read twice must still come from memory the
// second time.
func TestBlocksStayCachedBesideFullMemtables(t *testing.T) {
	synctest.Test(t, testBlocksStayCached)
}

func testBlocksStayCached(t *testing.T) {
	c := newTestCluster(t, nil, "n1")
	h := c.nodes["n1"].host
	value := make([]byte, 4096)
	for _, db := range []*pebble.DB{h.log.db, h.state} {
		for i := range 8 * h.cfg.MemTableBytes / int64(len(value)) {
			if err := db.Set(fmt.Appendf(nil, "key-%06d", i), value, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := h.state.Flush(); err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // until the flushed memtables are released
	misses := func() int64 {
		before := h.state.Metrics().BlockCache.Misses
		for i := range 20 {
			_, closer, err := h.state.Get(fmt.Appendf(nil, "key-%06d", i))
			if err != nil {
				t.Fatal(err)
			}
			closer.Close()
		}
		return h.state.Metrics().BlockCache.Misses - before
	}
	if n := misses(); n == 0 {
		t.Fatal("the first reads were in the cache, so this test shows nothing")
	}
	if n := misses(); n > 0 {
		t.Errorf("%d blocks were read from the disk again", n)
	}
}

// The first table that a payload reaches is compressed, and a few flushes cause no compaction.
func TestStateIsWrittenSparingly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const flushes, payload = 5, 64 << 10
		h, _ := openLogs(t, Config{Dir: "data", FS: vfs.NewMem(), CompactAtOnce: true}, 0)
		for range flushes {
			if err := errors.Join(h.state.Set(testKey(1, "key"), make([]byte, payload), pebble.NoSync), h.state.Flush()); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		m := h.state.Metrics()
		if flushed := m.Levels[0].TableBytesFlushed; flushed > flushes*payload/4 || m.Compact.Count > 0 {
			t.Errorf("%d bytes became %d, with %d compactions", flushes*payload, flushed, m.Compact.Count)
		}
	})
}
