package attemptmarks

import (
	"context"
	"sync/atomic"
)

// strictKey leads to whether the token of the attempt may be out.
type strictKey struct{}

// WithStrict returns the context for an attempt with the recommended behaviours. In it, a library must take a repeated
// mark for an error.
func WithStrict(ctx context.Context) context.Context {
	return context.WithValue(ctx, strictKey{}, new(atomic.Bool))
}

// IsStrict reports whether the context comes from [WithStrict].
func IsStrict(ctx context.Context) bool { return ctx.Value(strictKey{}) != nil }

// NoteToken notes that the function has taken its token, if the attempt is strict.
func NoteToken(ctx context.Context) {
	if out, ok := ctx.Value(strictKey{}).(*atomic.Bool); ok {
		out.Store(true)
	}
}

// TokenIsOut reports whether [NoteToken] has noted that.
func TokenIsOut(ctx context.Context) bool {
	out, ok := ctx.Value(strictKey{}).(*atomic.Bool)
	return ok && out.Load()
}
