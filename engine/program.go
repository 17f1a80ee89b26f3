package engine

import (
	"runtime"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/goroutine"
)

// runProgram is the body of the main coroutine: it runs the program and decides how the
// execution ends. It yields whenever the code waits; the values mean nothing.
func (x *Execution) runProgram(yield func(struct{}) bool) {
	x.main.yield = yield
	x.main.goroutine = goroutine.Current()
	x.current = &x.main
	defer x.unwindCoroutines()
	returned := false
	defer func() {
		v := recover()
		switch {
		case v != nil && x.parksPanic(v):
		case x.unwinding || x.err != nil || returned:
		case v != nil:
			x.finish(failed(x.panicFailure(v)))
		default:
			if f := (&history.Failure{Type: history.FailurePanic, Message: "the orchestrator called runtime.Goexit"}); !x.parksFailure(f) {
				x.finish(failed(f))
			}
			// Goexit would spread to the caller of next. So this goroutine waits for Close.
			x.main.yield(struct{}{})
			x.unwinding = true
		}
		if x.hasCoroutines() && !x.unwinding {
			// Unwinding these coroutines would spread in the same way.
			x.main.yield(struct{}{})
			x.unwinding = true
		}
	}()
	var result history.Payload
	var failure *history.Failure
	CallUser(func() { result, failure = x.program(&x.handle) })
	returned = true
	if use := x.firstForeignUse(); use != nil && x.parksFailure(use.failure()) {
		return
	}
	if x.continueAsNew != nil && failure == nil {
		x.finish(x.continueAsNew)
		return
	}
	if failure != nil {
		end := failed(failure)
		if x.cancel.endsAsCanceled {
			end.Status = history.Canceled
		}
		x.finish(end)
		return
	}
	x.finish(&history.ExecutionCompleted{Status: history.Completed, Result: result})
}

func failed(f *history.Failure) *history.ExecutionCompleted {
	return &history.ExecutionCompleted{Status: history.Failed, Failure: f}
}

// block gives control back to the engine, and returns when there is something new. If the
// execution is being unloaded, block does not return: the goroutine unwinds.
func (x *Execution) block() {
	c := x.current
	for {
		if !c.yield(struct{}{}) {
			x.unwinding = true
			runtime.Goexit()
		}
		switch {
		case x.describe != nil:
			*x.describe = x.guest.describe(c)
		case x.locate:
			x.locate, x.site = false, x.guest.siteOr(callSite)
		default:
			return
		}
	}
}

// blockForever waits until the execution is closed.
func (x *Execution) blockForever() {
	for {
		x.block()
	}
}
