package leader

import (
	"sync"

	"github.com/reprise-run/reprise/partition"
)

// maxTailsBytes bounds the tails of a leader. Then all are dropped.
const maxTailsBytes = 1 << 20

// streamTails has the newest committed rows of the streams that grow. Only the loop changes it. It may be a moment
// behind the applied state, but the loop wakes the readers after each change.
type streamTails struct {
	mu    sync.Mutex // protects the fields below
	by    map[partition.Owner]map[string]partition.StreamTail
	bytes int
}

func (ts *streamTails) get(owner partition.Owner, stream string) partition.StreamTail {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.by[owner][stream]
}

// applied takes the rows of an entry, and counts them. The view must still have them.
func (ts *streamTails) applied(v *view, e *entry, stats *Stats, meter HubMeter) error {
	for _, key := range e.Keys {
		if partition.TableOf(key) != partition.TableStreamItems {
			continue
		}
		owner, stream := partition.StreamOfItems(key)
		value := v.WrittenBy(&e.Writes, key)
		if value == nil { // the instance is being deleted
			ts.drop(owner)
			continue
		}
		tail, items, err := ts.get(owner, stream).With(v, key, value)
		if err != nil {
			return err
		}
		ts.set(owner, stream, tail)
		if stats.StreamItems += uint64(items); items == 0 {
			stats.StreamRetractions++
		}
		if meter != nil {
			meter.Streamed(owner.Hub(), stream, int(items))
		}
	}
	return nil
}

func (ts *streamTails) set(owner partition.Owner, stream string, tail partition.StreamTail) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.by == nil || ts.bytes > maxTailsBytes {
		ts.by, ts.bytes = make(map[partition.Owner]map[string]partition.StreamTail), 0
	}
	streams := ts.by[owner]
	if streams == nil {
		streams = make(map[string]partition.StreamTail)
		ts.by[owner] = streams
	}
	if old, ok := streams[stream]; ok {
		ts.bytes -= tailBytes(owner, stream, old)
	}
	streams[stream] = tail
	ts.bytes += tailBytes(owner, stream, tail)
}

// drop forgets the tails of an instance.
func (ts *streamTails) drop(owner partition.Owner) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	for stream, tail := range ts.by[owner] {
		ts.bytes -= tailBytes(owner, stream, tail)
	}
	delete(ts.by, owner)
}

func (ts *streamTails) empty() bool {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return len(ts.by) == 0
}

func tailBytes(owner partition.Owner, stream string, tail partition.StreamTail) int {
	const mapBytes = 512
	return mapBytes + len(owner) + len(stream) + tail.Bytes()
}
