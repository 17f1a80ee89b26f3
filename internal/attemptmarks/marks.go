package attemptmarks

import (
	"context"
	"sync"
)

type marks struct {
	context.Context
	mu  sync.Mutex // guards set
	set map[any]bool
}

type marksKey struct{}

// With returns the context for a new attempt.
func With(ctx context.Context) context.Context { return &marks{Context: ctx} }

func (m *marks) Value(key any) any {
	if key == (marksKey{}) {
		return m
	}
	return m.Context.Value(key)
}

// Set sets a mark, which must be comparable, and reports whether the attempt had it already. It is safe for
// concurrent use.
func Set(ctx context.Context, mark any) (before bool) {
	m, ok := ctx.Value(marksKey{}).(*marks)
	if !ok {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.set == nil {
		m.set = make(map[any]bool)
	}
	before, m.set[mark] = m.set[mark], true
	return before
}
