//go:build long

package sim

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
)

// panicWatch reads the logs of the nodes. A leader survives its own panic and only logs it, but it is a bug
// all the same.
type panicWatch struct {
	next  slog.Handler
	first *atomic.Pointer[error]
}

func (w panicWatch) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn || w.next.Enabled(ctx, level)
}

func (w panicWatch) Handle(ctx context.Context, r slog.Record) error {
	for attr := range r.Attrs {
		if err, ok := attr.Value.Any().(error); ok && strings.Contains(err.Error(), "panic in the leader") {
			w.first.CompareAndSwap(nil, &err)
		}
	}
	if !w.next.Enabled(ctx, r.Level) {
		return nil
	}
	return w.next.Handle(ctx, r)
}

func (w panicWatch) WithAttrs(attrs []slog.Attr) slog.Handler {
	return panicWatch{w.next.WithAttrs(attrs), w.first}
}

func (w panicWatch) WithGroup(name string) slog.Handler {
	return panicWatch{w.next.WithGroup(name), w.first}
}
