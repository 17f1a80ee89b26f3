package reprise

import (
	"context"
	"fmt"
	"maps"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/internalapi"
)

// AttemptInfo describes the attempt that an activity function runs in.
type AttemptInfo struct {
	// Key is the idempotency key: all attempts of one activity have the same, and no other
	// activity has it. Pass it to the services that the activity calls. It stays the same after a
	// rewind, but not when an undone step is redone, or the orchestration is started again. A step that
	// runs again after the restore of a backup has its old key if it has its old input. Times,
	// and IDs that [Orchestration.NewID] has made for the step, may differ.
	Key string
	// StepKey is set in an activity that undoes another one for a [Saga]. It is the Key of that step, so a refund can name
	// a charge whose answer was lost.
	StepKey string
	// Fence increases with each attempt. A service that remembers the highest fence for
	// each key can refuse calls of an outdated attempt.
	Fence Fence
	// Number is 1 for the first attempt.
	Number int
	// Name is the name of the activity.
	Name string
	// Node is the name of the node or Go worker that runs the attempt.
	Node string
	// Trace is the trace of the activity; zero if it is not traced.
	Trace history.Trace
	// Tags are those of [InheritTags], and those that interceptors of the orchestrator set for an
	// activity that is not local. Do not change them.
	Tags map[string]string
	// TaskHub, Instance and Execution identify the orchestration that scheduled the
	// activity.
	TaskHub   history.TaskHub
	Instance  history.InstanceID
	Execution history.ExecutionID
	// TaskID is the ID of the decision that scheduled it.
	TaskID int32

	flush func() // nil outside of a running attempt
}

// Token returns the text with which an outside program completes the attempt or sends its
// heartbeats. It has letters, digits, - and _, and at most [history.MaxTokenBytes]. It is
// not a secret: the status shows it to callers with the role read. Using it needs the role work, which every
// admitted caller has if the cluster has no access file.
//
// After a result or a retry, the token is stale. After a cancellation, heartbeats with it fail, but an outcome is
// still accepted during the grace period. If the node dies before it has recorded [ErrPending], the function runs
// again with a new token.
//
// If the attempt has written to a [Stream], Token waits until those items are stored, so that no completion
// overtakes them. Each later write waits for its own item.
func (a AttemptInfo) Token() string {
	if a.flush != nil {
		a.flush()
	}
	return history.AttemptToken{
		Hub: a.TaskHub, Instance: a.Instance, Execution: a.Execution, TaskID: a.TaskID, Fence: a.Fence,
	}.String()
}

// Fence orders the attempts of one activity. Compare two of them with [history.Fence.Compare].
type Fence = history.Fence

type attemptKey struct{}

// Attempt returns the attempt that a context belongs to, or the zero value if ctx is not
// the context of an activity.
//
// A rewind takes a function that calls Attempt for one that gives its service the Key, and redoes it after an undo
// without a decision of its own. If you do not pass the Key on, call [AttemptWithoutKey].
//
// A [Local] activity that calls Attempt costs a commit, which makes its key safe. The first calls in a process wait
// for that here. If their turn is lost meanwhile, Attempt ends the goroutine with [runtime.Goexit], and the activity
// runs again. So call it first, or release locks with defer.
func Attempt(ctx context.Context) AttemptInfo {
	internalapi.AwaitKey(ctx)
	attemptmarks.NoteKey(ctx)
	return attemptOf(ctx)
}

func attemptOf(ctx context.Context) AttemptInfo {
	a, _ := ctx.Value(attemptKey{}).(AttemptInfo)
	if key, undoes := a.Tags[history.UndoneKeyTag]; undoes {
		a.StepKey, a.Tags = key, maps.Clone(a.Tags)
		delete(a.Tags, history.UndoneKeyTag)
	}
	if p, _ := ctx.Value(pulseKey{}).(Pulse); p.Flush != nil {
		a.flush = func() {
			attemptmarks.NoteToken(ctx)
			_ = FlushStreams(ctx) // the context or the attempt's outcome reports the same error
		}
	}
	return a
}

// AttemptWithoutKey is [Attempt] with an empty Key. It never waits or costs a commit, so use it for logs and metrics.
func AttemptWithoutKey(ctx context.Context) AttemptInfo {
	a := attemptOf(ctx)
	a.Key = ""
	return a
}

// ContextWithAttempt returns a context from which [Attempt] returns a. Use it to test an
// activity function without a node.
func ContextWithAttempt(ctx context.Context, a AttemptInfo) context.Context {
	return context.WithValue(attemptmarks.With(ctx), attemptKey{}, a)
}

// Heartbeat reports that the attempt is still running, and saves its progress. The next
// attempt gets the progress from [Progress], on whatever node it runs. If progress is nil
// or [None], the saved progress stays.
//
//	done, _ := reprise.Progress[int](ctx) // rows that earlier attempts finished
//	for ; done < len(rows); done++ {
//		if err := reprise.Heartbeat(ctx, done); err != nil {
//			return err
//		}
//		…
//	}
//
// Heartbeat returns immediately, so call it as often as you like. The newest progress is
// saved about once a second, and when the attempt fails. It only waits while the codec has a [Transient] error.
//
// If Heartbeat returns an error, the function should return. The attempt is not needed any
// more (its context is done), ctx is not the context of an activity, or progress is
// invalid: it cannot be encoded, or exceeds [history.MaxProgressBytes].
func Heartbeat(ctx context.Context, progress any) error {
	p, ok := ctx.Value(pulseKey{}).(Pulse)
	if !ok {
		return fmt.Errorf("heartbeat: the context is not that of an activity")
	}
	if ctx.Err() != nil {
		return fmt.Errorf("heartbeat: %w", context.Cause(ctx))
	}
	var payload history.Payload
	if progress != nil {
		var err error
		if payload, err = EncodePayload(inAttempt(ctx, p.Codec), "progress of the activity", progress); err != nil {
			return err
		}
	}
	if len(payload) > history.MaxProgressBytes {
		return &PayloadError{"progress of the activity", fmt.Errorf("%w: %d bytes; at most %d are allowed", ErrTooLarge, len(payload), history.MaxProgressBytes)}
	}
	attemptmarks.NoteProgress(ctx, payload)
	if p.Beat != nil {
		p.Beat(payload)
	}
	return nil
}

// Progress returns what earlier attempts of this activity saved with [Heartbeat], or the
// zero value if they saved nothing. The error is a *[PayloadError].
func Progress[T any](ctx context.Context) (T, error) {
	p, ok := ctx.Value(pulseKey{}).(Pulse)
	if !ok {
		return *new(T), nil
	}
	attemptmarks.NoteResume(ctx, p.Saved)
	return DecodePayload[T](inAttempt(ctx, p.Codec), "progress of the activity", p.Saved)
}

// Pulse connects the heartbeats and the writes of an attempt to the node that runs it.
type Pulse struct {
	// Codec encodes progress and items; nil means [JSON].
	Codec Codec
	// Saved is the progress of earlier attempts; nil if there is none.
	Saved history.Payload
	// Beat receives each heartbeat; nil means that it has no progress. It may be nil, and must be
	// safe for concurrent use.
	Beat func(progress history.Payload)
	// Spent receives the units of each call of [Spent]. It may be nil, and must be safe for concurrent use.
	Spent func(units int64)
	// Write receives each item of [Stream.Write]. keeps is true after [Stream.KeepAtHeartbeats]. It must be safe for
	// concurrent use. If it is nil, writes fail.
	Write func(ctx context.Context, stream string, item history.Payload, keeps bool) error
	// Flush is called by [FlushStreams]. If it is nil, there is nothing to wait for.
	Flush func(ctx context.Context) error
	// Waits hears why the attempt waits for its codec, and "" when that is over. It may be nil.
	Waits interface{ WaitsForCodec(reason string) }
}

type pulseKey struct{}

// ContextWithPulse returns a context that [Heartbeat], [Progress] and [Stream.Write] use. Use it to test
// an activity function without a node.
//
// This context collects the items that the function writes to a stream:
//
//	ctx := reprise.ContextWithPulse(t.Context(), reprise.Pulse{
//		Write: func(_ context.Context, stream string, item history.Payload, _ bool) error {
//			got = append(got, string(item)) // JSON
//			return nil
//		},
//	})
func ContextWithPulse(ctx context.Context, p Pulse) context.Context {
	if p.Codec == nil {
		p.Codec = JSON
	}
	return context.WithValue(ctx, pulseKey{}, p)
}
