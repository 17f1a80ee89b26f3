package goworker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/guard"
	"github.com/reprise-run/reprise/internal/workerconn"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// spanTaker passes spans to the user's function, one at a time.
type spanTaker struct {
	tell func(history.Span)
	log  *slog.Logger
	// turn has an item during a call, and guards warned. Unlike a mutex, it lets the calls go that nodes have given up.
	turn   chan struct{}
	warned bool // a panic was logged
}

func newSpanTaker(cfg Config) *spanTaker {
	return &spanTaker{tell: cfg.Spans, log: cfg.Log, turn: make(chan struct{}, 1)}
}

// add adds the call for spans to others.
func (t *spanTaker) add(calls map[workerconn.Method]func(context.Context, []byte) ([]byte, error)) map[workerconn.Method]func(context.Context, []byte) ([]byte, error) {
	calls[workerwire.CallSpans] = t.take
	return calls
}

// take passes on the spans of a node. After an error, that node counts them as dropped.
func (t *spanTaker) take(ctx context.Context, body []byte) ([]byte, error) {
	var spans []history.Span
	if err := msgpack.Unmarshal(body, &spans); err != nil {
		return nil, fmt.Errorf("decode spans: %w", err)
	}
	if t.tell == nil {
		return nil, errors.New("the worker wants no spans")
	}
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for _, span := range spans {
		problem := "it called runtime.Goexit"
		if !guard.Run(func() { t.tell(span) }, func(v any) { problem = guard.Text(v) }) && !t.warned {
			t.warned = true
			t.log.Error("dropped a span, because the function of WithSpans panicked", "instance", string(span.Instance), "panic", problem)
		}
	}
	return nil, nil
}
