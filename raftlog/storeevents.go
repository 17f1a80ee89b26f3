package raftlog

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/raftlog/internal/flow"
)

// damagedRetryPause is how long Pebble's background work waits after it has failed on a damaged file again.
const damagedRetryPause = 10 * time.Second

// storeEvents handles the failures of one store. Pebble repeats three kinds of failed work at once and for ever:
// flushes, compactions of level 0, and loading the statistics of tables. It is safe for concurrent use.
type storeEvents struct {
	host        *Host
	compactions *flow.Compactions
	// handled has the *pebble.DataCorruptionInfo of each failed flush and compaction, until Pebble reports it again
	// as a background error. It holds the store's lock then, so that call must not wait.
	handled sync.Map
}

func newStoreEvents(h *Host, compactions *flow.Compactions) pebble.EventListener {
	e := &storeEvents{host: h, compactions: compactions}
	return pebble.EventListener{
		DataCorruption:  func(info pebble.DataCorruptionInfo) { h.files.note(info.Path, info.Details) },
		FlushEnd:        e.flushEnd,
		CompactionEnd:   e.compactionEnd,
		BackgroundError: e.backgroundError,
	}
}

func (e *storeEvents) flushEnd(info pebble.FlushInfo) {
	if pebble.IsCorruptionError(info.Err) { // the flush of an excise reads tables, and nothing can delay it
		e.handled.Store(pebble.ExtractDataCorruptionInfo(info.Err), true)
		e.host.end(info.Err)
	}
}

func (e *storeEvents) compactionEnd(info pebble.CompactionInfo) {
	if errors.Is(info.Err, errCompactionRoom) {
		e.host.noRoom.Store(true)
		e.compactions.BackOff(noRoomPause)
	}
	if pebble.IsCorruptionError(info.Err) {
		e.handled.Store(pebble.ExtractDataCorruptionInfo(info.Err), true)
		if e.host.files.failures.Add(1) > 1 {
			e.compactions.BackOff(damagedRetryPause)
		}
	}
}

func (e *storeEvents) backgroundError(err error) {
	noted := pebble.ExtractDataCorruptionInfo(err)
	_, handled := e.handled.LoadAndDelete(noted)
	switch err := fmt.Errorf("background work of a store: %w", err); {
	case errors.Is(err, pebble.ErrCancelledCompaction): // by an ingest or an excise; Pebble repeats it
	case errors.Is(err, errCompactionRoom): // the store is intact, and Pebble repeats it
	case !pebble.IsCorruptionError(err):
		e.host.end(err)
	case noted == nil:
		e.host.fatal(err)
	case !handled: // statistics
		chans.Sleep(e.host.open, damagedRetryPause)
	}
}
