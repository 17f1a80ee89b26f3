package reprise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/attemptmarks"
	"github.com/reprise-run/reprise/internal/codecs"
	"github.com/reprise-run/reprise/internal/envelope"
	"github.com/reprise-run/reprise/internal/internalapi"
	"github.com/reprise-run/reprise/internal/private"
)

// ErrTransient is in each error that [Transient] has marked.
var ErrTransient = NewError(codecs.TransientCode, "transient error")

// Transient marks an error of a [Codec] that says nothing about the value, such as a timeout of its key service.
// Orchestrations, activities and entities then wait, and continue when the codec works again. It returns nil for nil.
//
//	key, err := c.keys.Get(id)
//	if err != nil {
//		return reprise.Transient(err)
//	}
//
// Do not mark an error that bad data cause: that work would wait for ever.
//
// A call of the codec is made up to three times. If it still fails:
//
//   - An orchestration waits after a transient error, and after any error for its input, its output or a result. After
//     another error, it skips a message, and gets a *[PayloadError] for a value that it sends. On replay, it waits after
//     any error that the first run did not have. A turn that waits records nothing, so its local activities run again,
//     except those that use their key or are steps of a saga.
//   - An activity whose input has a transient error waits, and goes to a random node or Go worker each time. That uses
//     up no attempt, even with [AtMostOnce]. After another error, the retry policy applies, for at most five attempts.
//   - An attempt whose output has a transient error keeps the output and its slot, and sends heartbeats. Its timeouts
//     still apply, and it is lost if its process ends. After another error, it waits 750 ms, and then the output is
//     lost. While a local activity waits with its output, "reprise why" shows a busy orchestrator, and the log says
//     that it waits.
//   - Heartbeat, Progress, Stream.Write, outbox.Once and a client that gets a result wait after a transient error, until
//     their context ends. After another error, they fail.
//   - An entity waits after a transient error, without a time limit.
//   - A query fails after any error, and so does a client that sends a value.
//   - After a transient error, preflight has not finished, and nodes and Go workers repeat it. After another error, the
//     program does not pass.
//
// With the default codec, a method such as UnmarshalJSON may return a transient error, too.
func Transient(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrTransient, err)
}

// isCustom reports whether the user has written the codec, or the one that it encrypts.
func isCustom(c Codec) bool {
	_, plain := envelope.Split(c)
	return plain != JSON
}

// markingOutages returns a codec that marks the network errors of a custom one with [Transient].
func markingOutages(c Codec) Codec {
	if !isCustom(c) {
		return c
	}
	if encrypting, ok := c.(*envelope.Codec); ok {
		marked := *encrypting
		marked.Plain = outageMarker{encrypting.Plain}
		return &marked
	}
	return outageMarker{c}
}

type outageMarker struct{ own Codec }

func (m outageMarker) Encode(v any) ([]byte, error) {
	data, err := m.own.Encode(v)
	return data, markOutage(err)
}

func (m outageMarker) Decode(data []byte, v any) error { return markOutage(m.own.Decode(data, v)) }

func markOutage(err error) error {
	if err != nil && codecs.IsOfNetwork(err) && !codecs.IsTransient(err) {
		return Transient(err)
	}
	return err
}

// An activity gives unmarked errors of a custom codec more time. Both limits let bad data fail soon.
const (
	inputAttempts = 5 // as far as its retry policy allows
	outputPauses  = 4 // 750 ms in all
)

// unreadInput is the error of an attempt whose function was not called, because the codec is not available, or the
// function would not get all of the input.
type unreadInput struct{ error }

func (e unreadInput) Unwrap() error { return e.error }

// activityOverPayloads is [overPayloads] for an activity. Once the function has acted, the attempt keeps its output
// until the codec takes it.
func activityOverPayloads(r *Registry, what string, fn function[context.Context]) func(context.Context, history.Payload) (history.Payload, error) {
	inputName, outputName, custom := "input of "+what, "output of "+what, isCustom(r.codec)
	patient := codecs.Scope{Codec: r.codec, OnPause: func(ctx context.Context, earlier int, err error) {
		if reportPause(ctx, earlier, err); earlier == outputPauses {
			a := AttemptWithoutKey(ctx)
			cmp.Or(r.logger, slog.Default()).Warn("an activity has returned, and waits for the codec", "taskhub", string(a.TaskHub),
				"instance", string(a.Instance), "task", a.TaskID, private.Text("error", codecs.NewError(r.codec, "encode the "+outputName, err).Reason))
		}
	}}
	if custom {
		patient.Unmarked = outputPauses
	}
	check := newFieldCheck(r, fn.in, inputName)
	return func(ctx context.Context, input history.Payload) (history.Payload, error) {
		in := fn.newInput()
		switch err := decodeWhole(r.codec, inputName, input, in, check); {
		case err == nil:
		case codecs.IsTransient(err), dropsField(err), (!custom || input == nil) && !belongsToReprise(inputName):
			return nil, unreadInput{err}
		case custom && AttemptWithoutKey(ctx).Number < inputAttempts:
			return nil, err
		default:
			return nil, NonRetryable(err)
		}
		attemptmarks.EnterFunction(ctx)
		out, err := fn.call(ctx, in)
		attemptmarks.LeaveFunction(ctx)
		if unfit, ok := err.(*internalapi.Unfit); ok {
			return nil, unreadInput{&PayloadError{inputName, unfit.Err}}
		}
		if err != nil {
			return nil, err
		}
		s := patient
		s.Context = ctx
		var output history.Payload
		if p := recovered(func() error { output, err = encodePayload(s, outputName, out); return nil }); p != nil {
			err = &PayloadError{outputName, fmt.Errorf("encode %T: %w", out, p)} // a panic would repeat the function
		}
		return output, NonRetryable(err)
	}
}

// failureOfAttempt is [FailureOf] for the error of an activity.
func failureOfAttempt(ctx context.Context, c Codec, err error) *history.Failure {
	if unread, ok := errors.AsType[unreadInput](err); ok {
		reason := codecs.NewError(c, "read the input", blameType(c, errors.Unwrap(unread.error))).Reason
		return &history.Failure{Type: history.FailureNoKey, Code: codecs.TransientCode, Message: reason}
	}
	return FailureOf(inAttempt(ctx, c), err)
}

// inAttempt returns a codec that waits for c until the attempt ends.
func inAttempt(ctx context.Context, c Codec) Codec {
	return &codecs.Scope{Codec: c, Context: ctx, OnPause: reportPause}
}

// reportPause sends a heartbeat for a function that cannot, because it waits for the codec, and tells why.
func reportPause(ctx context.Context, _ int, err error) {
	p, _ := ctx.Value(pulseKey{}).(Pulse)
	if p.Beat != nil {
		p.Beat(nil)
	}
	switch {
	case p.Waits == nil:
	case err == nil:
		p.Waits.WaitsForCodec("")
	default:
		p.Waits.WaitsForCodec(codecs.NewError(p.Codec, "handle its output or another of its values", err).Reason)
	}
}

// noteOutage notes if an operation has failed because the codec is not available for the state.
func (r *EntityRun) noteOutage(failed error) {
	if e, ok := errors.AsType[*PayloadError](searchable(failed)); ok && r.outage == nil && codecs.IsTransient(e) {
		r.outage = codecs.NewError(r.code.codec, "handle the "+e.What, e.Err)
	}
}

// waitsForCodec ends the run before an operation that has met a transient error, whatever it has made of that.
func (r *EntityRun) waitsForCodec() bool {
	if r.outage != nil {
		r.value, r.unfit = nil, &history.UnfitError{Kind: history.UnfitCodec, Why: r.outage.Why, Failure: &history.Failure{Code: codecs.TransientCode, Message: r.outage.Reason}}
	}
	return r.outage != nil
}
