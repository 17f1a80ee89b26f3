package client

import (
	"context"
	"fmt"
	"iter"
	"slices"

	reprise "github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/codecs"
)

// Run starts an orchestration and returns when the start is committed. See [Client.Start]
// for the errors. If an instance has the ID, the error is [ErrExists], and [Attach] returns a
// handle for that instance.
func Run[In, Out any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, opts ...StartOption) (Handle[Out], error) {
	ctx = noteRaw[In](ctx)
	payload, opts, err := prepare(c, d, input, opts)
	if err != nil {
		return Handle[Out]{}, err
	}
	id, run, err := c.start(ctx, d.Name(), payload, opts)
	if err != nil {
		return Handle[Out]{}, err
	}
	return Handle[Out]{c.only(run), id}, nil
}

// Execute starts an orchestration, waits for its end, and returns its output. See
// [Client.Execute] for the errors of the start, and [Handle.Result] for those of an
// orchestration that did not complete. If ctx is done, only the wait ends; the
// orchestration continues.
func Execute[In, Out any](ctx context.Context, c *Client, d reprise.Orchestrator[In, Out], input In, opts ...StartOption) (Out, error) {
	var none Out
	ctx = noteRaw[In](ctx)
	payload, opts, err := prepare(c, d, input, opts)
	if err != nil {
		return none, err
	}
	in, err := c.Execute(ctx, d.Name(), payload, opts...)
	if err != nil {
		return none, err
	}
	return awaitOutput[Out](ctx, c, in)
}

// prepare encodes the input of an orchestration and adds the options of its descriptor.
func prepare[In, Out any](c *Client, d reprise.Orchestrator[In, Out], input In, opts []StartOption) (history.Payload, []StartOption, error) {
	payload, err := c.encode(input, "input of orchestration %q", d.Name())
	if err != nil {
		return nil, nil, err
	}
	typed := func(s *start) { s.version, s.value = d.VersionName(), input }
	return payload, slices.Concat([]StartOption{typed}, opts, []StartOption{asDeclared(d, input)}), nil
}

// awaitOutput is like [output], but waits for a codec with a transient error.
func awaitOutput[Out any](ctx context.Context, c *Client, in Instance) (out Out, err error) {
	err = codecs.Wait(ctx, func() (err error) {
		out, err = output[Out](c, in)
		return err
	})
	return out, err
}

// output decodes the output of an instance that has ended.
func output[Out any](c *Client, in Instance) (Out, error) {
	if err := c.Outcome(in); err != nil {
		var none Out
		return none, err
	}
	out, err := reprise.DecodePayload[Out](c.config.codec, "", in.Output)
	if err != nil {
		return out, withPayloadName(err, "output of %q", in.ID)
	}
	return out, nil
}

// Attach returns a handle for the instance that has the ID at the time of each call. It does
// not call the cluster.
func Attach[In, Out any](c *Client, _ reprise.Orchestrator[In, Out], id history.InstanceID) Handle[Out] {
	return Handle[Out]{c, id}
}

// Handle is a reference to an instance whose output has type Out.
//
// A handle from [Run] refers to the instance that was started, also after that has continued
// as new. If a later start replaces the instance, all methods return [ErrReplaced], and never
// what belongs to the new one.
type Handle[Out any] struct {
	client *Client
	id     history.InstanceID
}

// ID returns the instance's ID.
func (h Handle[Out]) ID() history.InstanceID { return h.id }

// Client returns a client for functions that take a client and an ID. Its calls are only for
// the instance of the handle, like the handle's methods:
//
//	err := client.Raise(ctx, h.Client(), h.ID(), Approved, true)
func (h Handle[Out]) Client() *Client { return h.client }

// Result waits for the end of the instance and returns its output. If the instance did not
// complete, the error is an *[EndedError]. It wraps the error that the orchestrator
// returned, so errors.Is and errors.As find it.
func (h Handle[Out]) Result(ctx context.Context) (Out, error) {
	in, err := h.client.Wait(ctx, h.id)
	if err != nil {
		var none Out
		return none, err
	}
	return awaitOutput[Out](ctx, h.client, in)
}

// Status reads the instance; see [Client.Status].
func (h Handle[Out]) Status(ctx context.Context) (Instance, error) {
	return h.client.Status(ctx, h.id)
}

// Watch yields the instance now and after each change; see [Client.Watch].
func (h Handle[Out]) Watch(ctx context.Context) iter.Seq2[Instance, error] {
	return h.client.Watch(ctx, h.id)
}

// History yields the events of the current execution; see [Client.History].
func (h Handle[Out]) History(ctx context.Context) iter.Seq2[history.Event, error] {
	return h.client.History(ctx, h.id, "")
}

// Terminate ends the instance and its sub-orchestrations without running their code; see [Client.Terminate].
func (h Handle[Out]) Terminate(ctx context.Context, reason string, opts ...FamilyOption) error {
	payload, err := h.client.encode(reason, "reason to terminate %q", h.id)
	if err != nil {
		return err
	}
	return h.client.Terminate(ctx, h.id, payload, opts...)
}

// Outcome returns nil if the instance completed, and otherwise an *[EndedError].
func (c *Client) Outcome(in Instance) error {
	if in.Status == history.Completed {
		return nil
	}
	return &EndedError{Instance: in, err: reprise.ErrorOf(c.config.codec, in.Failure)}
}

// EndedError means that an instance ended without completing: it failed, or was canceled
// or terminated. It wraps the error that the orchestrator returned, if there is one.
type EndedError struct {
	Instance Instance
	err      error
}

// Error implements error.
func (e *EndedError) Error() string {
	text := fmt.Sprintf("orchestration %q is %v", e.Instance.ID, e.Instance.Status)
	switch {
	case e.err != nil:
		return text + ": " + e.err.Error()
	case e.Instance.Output != nil:
		return text + ": " + string(e.Instance.Output)
	}
	return text
}

// Unwrap returns the orchestrator's error.
func (e *EndedError) Unwrap() error { return e.err }

// As makes it an [api.Error] with [api.CodeFailed]. So a timeout in the orchestrator is not taken for one of the call.
func (e *EndedError) As(target any) bool {
	coded, ok := target.(**api.Error)
	if ok {
		*coded = &api.Error{Code: api.CodeFailed, Message: e.Error(), Err: e.err}
	}
	return ok
}
