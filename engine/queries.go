package engine

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// ReadOnlyHandler answers a query or checks an update. It returns a result or a failure.
// It may read what the code has computed. If it makes a decision, waits, or draws IDs or
// random numbers, it panics.
type ReadOnlyHandler func(input history.Payload) (history.Payload, *history.Failure)

// Errors of [Execution.Query].
var (
	// ErrNoHandler says that the code has no handler of that name. The error that wraps it
	// lists the handlers that it has.
	ErrNoHandler = errors.New("the orchestration does not handle")
	// ErrNotStarted says that the code has not run yet.
	ErrNotStarted = errors.New("the orchestration has not started")
)

// HandleQuery sets the handler for queries of a name. It replaces an earlier handler.
func (h *Handle) HandleQuery(name string, answer ReadOnlyHandler) {
	if h.checkUse("handle a query"); h.x.unwinding {
		return
	}
	if h.x.queries == nil {
		h.x.queries = make(map[string]ReadOnlyHandler)
	}
	h.x.queries[name] = answer
}

// ReadOnly reports whether a query handler or an update check is running.
func (h *Handle) ReadOnly() bool { return h.x.readOnly }

// RefuseReadOnly panics if a query handler or an update check is running. what completes
// the sentence "it tried to ...".
func (h *Handle) RefuseReadOnly(what string) {
	if h.x.readOnly {
		panic("reprise: a query handler or update check must not change anything; it tried to " + what)
	}
}

// Query answers from the present state of the code, also after its end. The failure comes
// from the handler. If its type is [history.FailurePanic], discard the execution: the
// handler may have changed something before it panicked.
//
// Like [Execution.Run], Query blocks if the handler does. A handler that calls
// runtime.Goexit ends the calling goroutine. The error is [ErrNoHandler], [ErrNotStarted],
// or the one that stopped the execution.
func (x *Execution) Query(name string, input history.Payload) (history.Payload, *history.Failure, error) {
	switch {
	case x.err != nil:
		return nil, nil, x.err
	case x.started == nil && x.endReason != "":
		return nil, nil, fmt.Errorf("%w: %s", ErrNotStarted, x.endReason)
	case x.started == nil:
		return nil, nil, ErrNotStarted
	case name == history.SagaQuery:
		return strconv.AppendBool(nil, x.notes.inSaga || x.notes.hasUndo), nil, nil
	}
	answer := x.queries[name]
	if answer == nil && name == history.StackQuery {
		return x.answerStack()
	}
	if answer == nil {
		return nil, nil, noHandler("query", name, slices.Sorted(maps.Keys(x.queries)))
	}
	result, failure := x.callReadOnly(answer, input)
	return result, failure, nil
}

func noHandler(what, name string, known []string) error {
	if len(known) == 0 {
		return fmt.Errorf("%w %s %q; it handles none", ErrNoHandler, what, name)
	}
	return fmt.Errorf("%w %s %q; it handles %s", ErrNoHandler, what, name, strings.Join(known, ", "))
}

// callReadOnly calls a handler that must not change anything.
func (x *Execution) callReadOnly(handler ReadOnlyHandler, input history.Payload) (result history.Payload, failure *history.Failure) {
	x.readOnly = true
	defer func() {
		x.readOnly = false
		if v := recover(); v != nil {
			result, failure = nil, x.panicFailure(v)
			failure.NonRetriable = true
		}
	}()
	CallUser(func() { result, failure = handler(input) })
	return result, failure
}
