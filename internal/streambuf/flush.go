package streambuf

import "context"

// Flush waits until a leader has confirmed the items that were written so far. It does not wait for those of a
// local activity, which leave with its result.
// The others leave without the usual pause.
func (b *Buffer) Flush(ctx context.Context) error {
	t := b.table
	t.mu.Lock()
	defer t.mu.Unlock()
	b.flushes++
	defer func() { b.flushes-- }()
	t.mark(b)
	written := make(map[*stream]int64, len(b.streams))
	for _, s := range b.streams {
		written[s] = s.first + int64(len(s.items))
	}
	for s, count := range written {
		for !t.holds && b.refusal == nil && s.first < count {
			if err := t.awaitRoom(ctx); err != nil { // each confirmation makes room
				return err
			}
		}
	}
	return b.refusal
}
