package engine

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// cancellation is what an execution knows of its cancellation.
type cancellation struct {
	request *history.ExecutionCancelRequested // the first one
	promise *Promise                          // has the callback of the code
	// endsAsCanceled is true if a failure of the code is its cancellation.
	endsAsCanceled bool
	// refused counts what was refused since the code last decided something or waited for
	// an event; see [Handle.Refuse].
	refused int
}

// maxRefused is how many refusals in a row the code may ignore: more than it could have pending
// futures. Each round of a loop may also write a log line.
const maxRefused = 100_000

// Refuse notes that the code has tried something that a cancellation refuses at once. Code
// that ignores this can loop forever without waiting. So Refuse panics if the code does
// nothing else for very long.
func (h *Handle) Refuse() {
	h.checkUse("go on after its cancellation")
	h.endLoop()
	h.x.cancel.refused++
	if h.x.cancel.refused >= maxRefused && !h.x.unwinding && h.x.rules.Corrected(patches.EndsLoops) {
		h.x.panicForLimit(fmt.Sprintf("reprise: endless loop after a cancellation: the orchestrator ignored %d errors in a row that say so, the last one at %s; return the error of the wait or of the step, and do what must still be done in Orchestration.Shielded",
			maxRefused, h.x.guest.siteOr(callSite)))
	}
}

// OnCancel sets the function that hears of the first request to cancel the execution.
// Without it, requests are ignored. canceled gets the reason. It runs once, on the
// orchestrator's goroutine, in a later wait. Call OnCancel only once.
func (h *Handle) OnCancel(canceled func(reason string)) {
	h.checkUse("hear of its cancellation")
	h.x.cancel.promise = &Promise{kind: cancelRequestPromise, settled: func(*Promise) { canceled(h.x.cancel.request.Reason) }}
	h.x.deliverCancelRequest()
}

// EndAsCanceled says that a failure which the program returns is its cancellation: the
// execution ends with the status Canceled.
func (h *Handle) EndAsCanceled() {
	if h.checkUse("end as canceled"); !h.x.unwinding {
		h.x.cancel.endsAsCanceled = true
	}
}

// RequestCancel decides to ask a child to end, for the given reason. It reports whether the
// promise still settles when the child ends. Only a history of an earlier version may say
// otherwise: some children were terminated then, and the promise does not settle.
func (h *Handle) RequestCancel(p *Promise, reason string) bool {
	h.checkUse("cancel")
	if p.kind != childPromise || h.x.unwinding || h.x.pending[p.id] != p {
		return true
	}
	if h.x.nextIsTermination(p.id) {
		h.Cancel(p, reason)
		return false
	}
	h.decide(&history.SubOrchestrationInstanceCanceled{TaskID: p.id, Request: true, Reason: history.BriefReason(reason)})
	return true
}

// RequestTaskCancel decides to ask an activity to end. Its promise still settles, at the latest after the grace.
func (h *Handle) RequestTaskCancel(p *Promise, reason string, grace time.Duration) {
	if h.checkUse("cancel"); !h.x.unwinding && h.x.pending[p.id] == p {
		h.decide(&history.TaskCancelRequested{TaskID: p.id, Reason: history.BriefReason(reason), Grace: grace})
	}
}

// nextIsTermination reports whether the next recorded decision terminates the child.
func (x *Execution) nextIsTermination(child int32) bool {
	if x.replay.cursor >= len(x.replay.recorded) {
		return false
	}
	c, ok := x.replay.recorded[x.replay.cursor].Body.(*history.SubOrchestrationInstanceCanceled)
	return ok && c.TaskID == child && !c.Request
}

// cancelRequested handles a request to cancel. Only the first one counts.
func (x *Execution) cancelRequested(b *history.ExecutionCancelRequested) {
	if x.cancel.request == nil {
		x.cancel.request = b
		x.deliverCancelRequest()
	}
}

// deliverCancelRequest queues the callback of [Handle.OnCancel] once there are both a
// request and a callback.
func (x *Execution) deliverCancelRequest() {
	if x.cancel.request != nil && x.cancel.promise != nil {
		x.settled = append(x.settled, x.cancel.promise)
	}
}

// unseenCancelRequest returns the request to cancel that the code has not seen because it
// ended first, or nil. arrived are the events of the last episode.
func (x *Execution) unseenCancelRequest(arrived []history.Event) *history.ExecutionCancelRequested {
	for _, p := range x.settled {
		if p.kind == cancelRequestPromise {
			return x.cancel.request
		}
	}
	if x.cancel.request != nil {
		return nil
	}
	for _, e := range arrived[x.applied:] {
		if b, ok := e.Body.(*history.ExecutionCancelRequested); ok {
			return b
		}
	}
	return nil
}
