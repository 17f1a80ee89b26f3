package attemptmarks

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/internal/goroutine"
)

type marks struct {
	context.Context
	first  *marks       // of the attempt, whose function may be called again with new marks
	keyUse atomic.Int32 // only in first
	mu     sync.Mutex   // guards the fields below
	set    map[any]bool
	order  []placed
	counts counts
}

type placed struct {
	mark any
	by   goroutine.ID
}

type marksKey struct{}

// With returns the context for a new attempt.
func With(ctx context.Context) context.Context {
	m := &marks{Context: ctx}
	m.first = m
	return m
}

// Again returns the context for a further call of the function within the attempt of ctx.
func Again(ctx context.Context) context.Context {
	if m, ok := ctx.Value(marksKey{}).(*marks); ok {
		return &marks{Context: ctx, first: m.first}
	}
	return With(ctx)
}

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
	if before, m.set[mark] = m.set[mark], true; !before {
		m.order = append(m.order, placed{mark, goroutine.Current()})
	}
	return before
}

// Savepoint returns a function that removes the marks which this goroutine sets from now on.
func Savepoint(ctx context.Context) (rollback func()) {
	m, ok := ctx.Value(marksKey{}).(*marks)
	if !ok {
		return func() {}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	saved := len(m.order)
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, p := range m.order[saved:] {
			if p.by == goroutine.Current() {
				delete(m.set, p.mark)
			}
		}
	}
}
