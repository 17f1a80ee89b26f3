package meters

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
)

// Spans passes spans from the leaders on this node to the user's function. Leaders must not wait,
// so a span that does not fit into the queue is dropped and counted.
type Spans struct {
	tell    func(history.Span)
	queue   chan history.Span
	dropped atomic.Uint64
	warned  bool // a panic of tell was logged; only Run uses it
}

// spanQueue is how many spans may wait.
const spanQueue = 4096

// NewSpans returns nil if tell is nil.
func NewSpans(tell func(history.Span)) *Spans {
	if tell == nil {
		return nil
	}
	return &Spans{tell: tell, queue: make(chan history.Span, spanQueue)}
}

// Take takes a span from a leader. It does not block.
func (s *Spans) Take(span history.Span) {
	select {
	case s.queue <- span:
	default:
		s.dropped.Add(1)
	}
}

// Lost returns how many spans were dropped.
func (s *Spans) Lost() uint64 {
	if s == nil {
		return 0
	}
	return s.dropped.Load()
}

// Run passes spans on until ctx is done, and then the waiting ones.
func (s *Spans) Run(ctx context.Context, log *slog.Logger) {
	for {
		select {
		case span := <-s.queue:
			s.pass(span, log)
		case <-ctx.Done():
			for {
				select {
				case span := <-s.queue:
					s.pass(span, log)
				default:
					return
				}
			}
		}
	}
}

// pass passes a span on. If the user's function panics, the span counts as dropped.
func (s *Spans) pass(span history.Span, log *slog.Logger) {
	problem := "it called runtime.Goexit"
	if guard.Run(func() { s.tell(span) }, func(v any) { problem = guard.Text(v) }) {
		return
	}
	s.dropped.Add(1)
	if !s.warned {
		s.warned = true
		log.Error("dropped a span, because Config.Spans panicked", "instance", string(span.Instance), "panic", problem)
	}
}
