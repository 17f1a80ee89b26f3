package engine

import "github.com/reprise-run/reprise/history"

// OnDecision calls fn with every later decision of the code, before it is recorded. fn may
// change fields that sameDecision does not compare. It must make the same
// changes on every replay, and must not decide anything itself.
func (h *Handle) OnDecision(fn func(history.Body)) {
	h.x.onDecision = append(h.x.onDecision, fn)
}

// prepare completes a decision before it is recorded: it sets the trace and calls the
// functions of [Handle.OnDecision].
func (x *Execution) prepare(body history.Body) {
	if x.inOnDecision {
		panic("reprise: a function given to OnDecision made a decision; make it in the interceptor, before or after the call of next")
	}
	own := history.TraceOf(body)
	if own != nil && own.Parent == "" {
		*own = x.trace(body)
	}
	if len(x.onDecision) == 0 {
		return
	}
	x.inOnDecision = true
	defer func() { x.inOnDecision = false }()
	for _, fn := range x.onDecision {
		fn(body)
	}
	if own != nil {
		*own = own.Clean()
	}
}

// trace returns the trace of what a decision starts or sends. An activity gets its own
// span; everything else belongs to the span of the execution.
func (x *Execution) trace(body history.Body) history.Trace {
	if _, ok := body.(*history.TaskScheduled); ok {
		return x.started.Trace.Task(x.self.Execution, x.nextID)
	}
	return x.started.Trace.Execution(x.self.Execution)
}
