package engine

import "github.com/reprise-run/reprise/history"

// CallEntity decides to call an operation of an entity and to await its outcome. A call in
// a critical section has the ID of that section's [Handle.RequestLock] promise as its
// Section, any other call has [history.NoID]. The callback runs as in [Handle.Schedule].
func (h *Handle) CallEntity(call *history.EntityOperationCalled, settled func(*Promise)) *Promise {
	h.makeRoom(call)
	return h.start(call, &Promise{kind: callPromise, settled: settled})
}

// SignalEntity decides to run an operation of an entity without awaiting its outcome.
func (h *Handle) SignalEntity(signal *history.EntityOperationSignaled) {
	if h.checkUse("signal an entity"); !h.x.unwinding {
		h.makeRoom(signal)
		h.decide(signal)
	}
}

// RequestLock decides to enter a critical section over entities. The lock set must be
// sorted and without duplicates. The callback runs as in [Handle.Schedule], once all
// entities are locked. They stay locked until [Handle.ReleaseLock], or until the execution
// ends in any way.
func (h *Handle) RequestLock(request *history.EntityLockRequested, settled func(*Promise)) *Promise {
	return h.start(request, &Promise{kind: lockPromise, settled: settled})
}

// ReleaseLock decides to leave a critical section. If the section was not entered yet, the
// request is withdrawn and its callback does not run. A second call does nothing.
func (h *Handle) ReleaseLock(p *Promise) {
	h.checkUse("leave a critical section")
	if h.x.unwinding || p.released {
		return
	}
	h.decide(&history.EntityUnlockSent{TaskID: p.id})
	p.released = true
	delete(h.x.pending, p.id)
}
