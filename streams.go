package reprise

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
)

// Stream declares output that callers read while it is made, such as the tokens of a model's answer. Each
// instance has its own stream of that name. Activities add items with [Stream.Write], and the orchestrator
// with [Stream.Publish].
//
// Items are not a part of the history, so code may add or remove a write without a patch.
//
// Items pass through the codec. If their type changes, use a new name: a typed reader ends at the first item that
// it cannot decode. Entities, query handlers and update checks cannot add items.
type Stream[T any] struct {
	name  string
	what  string // names an item in errors
	keeps bool
}

// ErrStreamFull says that a stream has reached [history.MaxStreamBytes], or that an instance would have more than
// [history.MaxStreams]. The activity or orchestration that exceeds the limit fails, and is not retried.
var ErrStreamFull = NewError("reprise.stream_full", "the stream is full")

// NewStream declares a stream whose items have type T.
func NewStream[T any](name string) Stream[T] {
	return Stream[T]{name: name, what: fmt.Sprintf("item of stream %q", name)}
}

// Name returns the durable name.
func (s Stream[T]) Name() string { return s.name }

// KeepAtHeartbeats returns the same stream for an activity that resumes from its [Progress]. Each [Heartbeat]
// with progress keeps what the attempt has written so far, even if the attempt fails later. The progress and the
// items are saved together, so the next attempt continues exactly behind the items that stayed.
//
// Call Heartbeat after the writes that its progress stands for.
func (s Stream[T]) KeepAtHeartbeats() Stream[T] {
	s.keeps = true
	return s
}

// Write adds an item from an activity. Readers get it while the attempt runs. It becomes final when the attempt's
// success is recorded; otherwise it is retracted. The items of a [Local] activity appear when it has succeeded.
//
// Write does not wait until the item is stored, unless too many items are on their way, or the attempt has
// called [AttemptInfo.Token]. It is safe for concurrent use. If it returns an error,
// the item may be missing, and the function should return that error: the attempt is not needed any more, ctx is not
// the context of an activity, the stream is full ([ErrStreamFull]), or the item is invalid (*[PayloadError]).
func (s Stream[T]) Write(ctx context.Context, item T) error {
	p, _ := ctx.Value(pulseKey{}).(Pulse)
	if p.Write == nil {
		return fmt.Errorf("write to stream %q: the context is not that of an activity", s.name)
	}
	if ctx.Err() != nil {
		return fmt.Errorf("write to stream %q: %w", s.name, context.Cause(ctx))
	}
	payload, err := s.encode(inAttempt(ctx, p.Codec), item)
	if err != nil {
		return NonRetryable(err)
	}
	if err := p.Write(ctx, s.name, payload, s.keeps); err != nil {
		return fmt.Errorf("write to stream %q: %w", s.name, finalIfFull(err))
	}
	if attemptmarks.TokenIsOut(ctx) { // a completion by it would drop what is on its way
		return FlushStreams(ctx)
	}
	return nil
}

// FlushStreams waits until the items that the attempt has written so far are stored. They stay open. [AttemptInfo.Token]
// does the same. The errors are those of [Stream.Write].
func FlushStreams(ctx context.Context) error {
	p, ok := ctx.Value(pulseKey{}).(Pulse)
	if !ok {
		return errors.New("flush streams: the context is not that of an activity")
	}
	if p.Flush == nil {
		return nil
	}
	if err := p.Flush(ctx); err != nil {
		return fmt.Errorf("flush streams: %w", finalIfFull(err))
	}
	return nil
}

// finalIfFull keeps an activity from being retried whose stream is full.
func finalIfFull(err error) error {
	if errors.Is(err, ErrStreamFull) {
		return NonRetryable(err)
	}
	return err
}

// Publish adds an item from an orchestrator, exactly once. Readers get it as soon as the orchestrator waits, and it
// is final. The error says that the stream's name or the item is invalid (*[PayloadError]); then nothing is added.
//
// After a rewind, code gets old results and messages again. It does not add again what it has published
// for them. What it publishes after a new result or message is always added.
func (s Stream[T]) Publish(o *Orchestration, item T) error {
	payload, err := s.encode(o.codec, item)
	if err != nil {
		return err
	}
	p := history.Published{Stream: s.name, Value: payload}
	if !o.h.KeptSteps().MayRepeat() || !o.h.RepeatsItem(p, comparerOf(o, reflect.TypeFor[T]())) {
		o.h.Publish(p)
	}
	o.countEffect()
	return nil
}

func (s Stream[T]) encode(c Codec, item T) (history.Payload, error) {
	if err := history.ValidateStreamName(s.name); err != nil {
		return nil, err
	}
	payload, err := EncodePayload(c, s.what, item)
	if err == nil && len(payload) > history.MaxStreamItemBytes {
		return nil, &PayloadError{s.what, fmt.Errorf("%w: %d bytes; at most %d are allowed: write it in parts", ErrTooLarge, len(payload), history.MaxStreamItemBytes)}
	}
	return payload, err
}
