package gateway

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/workerwire"
)

const (
	// maxSpans and maxSpanBytes bound the spans that wait, of all task hubs together.
	maxSpans, maxSpanBytes = 4096, 8 << 20
	// spanPause is how long spans gather before they are sent.
	spanPause = 20 * time.Millisecond
	// spanTimeout is how long a worker may take for them.
	spanTimeout = 2 * time.Second
)

// Spans sends the spans of this node's leaders to Go workers that want them. Each span is sent at most once, and only
// within its task hub. It is safe for concurrent use.
type Spans struct {
	gateway *Gateway
	workers func(history.TaskHub) []history.Worker
	wake    chan struct{} // capacity 1: a span waits
	dropped atomic.Uint64

	mu      sync.Mutex // guards the fields below
	waiting []history.Span
	bytes   int
	sending map[history.TaskHub]int // bytes of the calls under way
}

// NewSpans returns a sender. workers returns the workers of a task hub on all nodes.
func NewSpans(g *Gateway, workers func(history.TaskHub) []history.Worker) *Spans {
	return &Spans{gateway: g, workers: workers, wake: make(chan struct{}, 1), sending: make(map[history.TaskHub]int)}
}

// Take takes a span from a leader. It does not block.
func (s *Spans) Take(span history.Span) {
	size := 0 // of what has no small bound
	if f := span.Failure; f != nil {
		size = len(f.Type) + len(f.Code) + len(f.Message)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.waiting) >= maxSpans || s.bytes+size > maxSpanBytes {
		s.dropped.Add(1)
		return
	}
	s.waiting, s.bytes = append(s.waiting, span), s.bytes+size
	chans.Signal(s.wake)
}

// Dropped returns how many spans did not fit, or may not have reached the worker that wanted them.
func (s *Spans) Dropped() uint64 { return s.dropped.Load() }

// Run sends spans until ctx is done.
func (s *Spans) Run(ctx context.Context) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		time.Sleep(spanPause) // so that they share a call
		for hub, spans := range s.byHub() {
			to := slices.DeleteFunc(s.workers(hub), func(w history.Worker) bool { return w.Go == nil || !w.Go.Spans })
			if len(to) == 0 {
				continue
			}
			calls.Go(func() {
				if !s.send(ctx, chooseForSpans(to), spans) {
					s.dropped.Add(uint64(len(spans)))
				}
			})
		}
	}
}

// byHub takes the waiting spans.
func (s *Spans) byHub() map[history.TaskHub][]history.Span {
	s.mu.Lock()
	waiting := s.waiting
	s.waiting, s.bytes = nil, 0
	s.mu.Unlock()
	all := make(map[history.TaskHub][]history.Span)
	for _, span := range waiting {
		all[span.Hub] = append(all[span.Hub], span)
	}
	return all
}

// chooseForSpans returns any of the workers, if possible one that stays.
func chooseForSpans(all []history.Worker) *history.Worker {
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return &all[max(slices.IndexFunc(all, func(w history.Worker) bool { return !w.Go.Stopping }), 0)]
}

// send reports whether the worker has taken the spans. Slow workers cost only their own task hub its spans.
func (s *Spans) send(ctx context.Context, to *history.Worker, spans []history.Span) bool {
	body, err := msgpack.Marshal(spans)
	if err != nil {
		s.gateway.cfg.Log.Error("could not encode spans for a worker", "error", err)
		return false
	}
	defer s.count(to.Hub, -len(body))
	if before := s.count(to.Hub, len(body)); before > maxSpanBytes {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, spanTimeout)
	defer cancel()
	_, err = s.gateway.Call(ctx, to, workerwire.CallSpans, body)
	return err == nil // the metric shows the others
}

// count adds to the bytes that are under way for a task hub, and returns those before.
func (s *Spans) count(hub history.TaskHub, bytes int) (before int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before = s.sending[hub]
	if s.sending[hub] += bytes; s.sending[hub] == 0 {
		delete(s.sending, hub)
	}
	return before
}
