package attemptmarks

import "context"

// counts says what an attempt has sent, and where it is.
type counts struct {
	of map[[16]byte]uint32
	// others counts what has found no room in of.
	others uint64
	// progress is the newest one. resumes is set once the function has asked for that of earlier attempts.
	progress []byte
	resumes  bool
}

// maxCounted bounds the memory of an attempt's counts to about 8 MiB.
const maxCounted = 200_000

// with calls fn with the counts of the attempt, if ctx has one.
func with(ctx context.Context, fn func(*counts)) {
	if m, ok := ctx.Value(marksKey{}).(*marks); ok {
		m.mu.Lock()
		defer m.mu.Unlock()
		fn(&m.counts)
	}
}

// Count returns a number that the attempt has not got for this digest before: how often it has asked for it. Beyond
// maxCounted digests, new ones share a count.
func Count(ctx context.Context, digest [16]byte) (n uint64) {
	with(ctx, func(c *counts) {
		before, known := c.of[digest]
		if !known && len(c.of) >= maxCounted {
			c.others++
			n = 1<<32 + c.others
			return
		}
		if c.of == nil {
			c.of = make(map[[16]byte]uint32)
		}
		n, c.of[digest] = uint64(before), before+1
	})
	return n
}

// NoteProgress notes the progress of a heartbeat. Nil keeps the one before.
func NoteProgress(ctx context.Context, progress []byte) {
	if progress != nil {
		with(ctx, func(c *counts) { c.progress = progress })
	}
}

// NoteResume notes that the function has read the progress of earlier attempts, and so may skip their work.
func NoteResume(ctx context.Context, saved []byte) {
	with(ctx, func(c *counts) {
		if c.resumes = true; c.progress == nil {
			c.progress = saved
		}
	})
}

// Position returns the newest progress after [NoteResume], and nil before.
func Position(ctx context.Context) (progress []byte) {
	with(ctx, func(c *counts) {
		if c.resumes {
			progress = c.progress
		}
	})
	return progress
}
