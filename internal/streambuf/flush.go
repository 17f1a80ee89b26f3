package streambuf

import "context"

// Flush waits until a leader has confirmed the items that were written so far. It does not wait for those of a
// local activity, which leave with its result.
//
// From now on, the attempt's token may be out, and a completion by it would drop what is on its way. So each later
// write waits, too, and its item leaves at once.
func (b *Buffer) Flush(ctx context.Context) error {
	b.table.mu.Lock()
	defer b.table.mu.Unlock()
	b.flushed = !b.table.holds
	b.table.mark(b)
	return b.awaitStored(ctx)
}

// awaitStored is the wait of Flush. Call with mu held.
func (b *Buffer) awaitStored(ctx context.Context) error {
	t := b.table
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
