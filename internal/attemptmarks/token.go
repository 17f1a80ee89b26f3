package attemptmarks

import (
	"context"
	"sync/atomic"
)

// tokenKey leads to whether the token of the attempt may be out.
type tokenKey struct{}

// WithToken returns the context for an attempt whose function has not taken its token yet.
func WithToken(ctx context.Context) context.Context {
	return context.WithValue(ctx, tokenKey{}, new(atomic.Bool))
}

// NoteToken notes that the function has taken its token.
func NoteToken(ctx context.Context) {
	if out, ok := ctx.Value(tokenKey{}).(*atomic.Bool); ok {
		out.Store(true)
	}
}

// TokenIsOut reports whether [NoteToken] has noted that.
func TokenIsOut(ctx context.Context) bool {
	out, ok := ctx.Value(tokenKey{}).(*atomic.Bool)
	return ok && out.Load()
}
