package client

import (
	"context"

	"github.com/reprise-run/reprise/history"
)

// Call describes a call of a [Client] for interceptors.
type Call struct {
	// Operation says what the call does: "start", "raise", "signal", "wait", and so on. For an operation of package
	// api, it has the words of its name, such as "list-instances".
	// Package otelreprise uses it in the names of spans, so it is stable.
	Operation string
	// TaskHub and Instance say which instance or entity the call is about. Instance is empty
	// if the call is not about one.
	TaskHub  history.TaskHub
	Instance history.InstanceID
	// Name is the name of the orchestration, event, query, update or operation.
	Name string
	// Tags are the tags of a start. Trace is the trace of a start, a signal, a call of an
	// entity or an event. An interceptor may change both before it calls the next handler.
	Tags  map[string]string
	Trace history.Trace
	// Message is the name of the event or update that comes with a start; see [RunAndRaise].
	Message string
	// MessageTags go with an event or an update, also one that comes with a start, and are nil until an interceptor
	// sets them. See [reprise.Orchestration.MessageTags]. They may have
	// [history.MaxMessageTagsBytes].
	MessageTags map[string]string
}

// Handler makes a call. It returns when the call has finally succeeded or failed. Repeated
// attempts are one call.
type Handler func(ctx context.Context, call *Call) error

// Interceptor is middleware around calls. It returns a handler that can act before and
// after it calls next, or instead. It sees the error of a call, but no other results.
type Interceptor func(next Handler) Handler

// WithInterceptor adds middleware around all calls. The first one added is the outermost.
func WithInterceptor(all ...Interceptor) Option {
	return func(c *config) { c.around = append(c.around, all...) }
}

// do makes a call, through the interceptors.
func (c *Client) do(ctx context.Context, what call, try attempt) (err error) {
	if what.message {
		defer func() { c.uncountIf(isUndelivered(err)) }()
	}
	if len(c.config.around) == 0 {
		return c.repeat(ctx, what, try)
	}
	return c.intercepted(ctx, what, func(ctx context.Context, _ *Call) error { return c.repeat(ctx, what, try) })
}

// intercepted calls a handler through the interceptors.
func (c *Client) intercepted(ctx context.Context, what call, handle Handler) error {
	if what.info.Tags == nil {
		what.info.Tags = map[string]string{}
	}
	for i := len(c.config.around) - 1; i >= 0; i-- {
		handle = c.config.around[i](handle)
	}
	return handle(ctx, what.info)
}
