// Package timeline turns a history into what people look at: a [Timeline] of its steps, and [Lines] of text.
//
// A step is an activity, a timer, a sub-orchestration, an event, an operation of an entity or a request for a
// lock. [Builder] and [Pager] take one event after the other. They remember only their bounded answer and the
// steps that have not ended, so their memory does not grow with the history.
//
// The package has no clock and does no input or output.
package timeline
