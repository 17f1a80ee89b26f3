package attemptmarks

import (
	"context"
	"slices"
)

// counts says what an attempt has sent, and where it is.
type counts struct {
	of map[[16]byte]uint32
	// unused has the numbers that were given back.
	unused map[[16]byte][]uint64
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

// Count returns the lowest number that the attempt does not have for this digest. Beyond maxCounted digests, new ones
// share a count.
func Count(ctx context.Context, digest [16]byte) (n uint64) {
	with(ctx, func(c *counts) {
		if unused := c.unused[digest]; len(unused) > 0 {
			if n, c.unused[digest] = unused[0], unused[1:]; len(unused) == 1 {
				delete(c.unused, digest)
			}
			return
		}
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

// Uncount gives back a number of [Count].
func Uncount(ctx context.Context, digest [16]byte, n uint64) {
	with(ctx, func(c *counts) {
		at, found := slices.BinarySearch(c.unused[digest], n)
		if _, known := c.of[digest]; !known || found {
			return
		}
		if c.unused == nil {
			c.unused = make(map[[16]byte][]uint64)
		}
		c.unused[digest] = slices.Insert(c.unused[digest], at, n)
	})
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
