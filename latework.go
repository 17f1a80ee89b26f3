package reprise

// lateWork says what coroutines have done since ContinueAsNew has encoded the next input. Work on a message must reach
// that input. But a coroutine that is stopped may be in the middle of a change, so the input is not always encoded again.
type lateWork struct {
	served  bool // work on a message has gone on, and may take further steps
	ended   bool // a coroutine that began or went on after a message has returned
	stopped bool // a cancellation has kept code from going on
}

// changesInput reports whether the input is encoded again. allEnded says that no coroutine of the run is left.
func (w lateWork) changesInput(allEnded bool) bool {
	return w.served || w.ended && allEnded && !w.stopped
}

// proceed is called when the running branch begins or goes on, and knows whether it is stopped.
func (r *running) proceed() {
	if r.continuedAt == 0 || r.h.ReadOnly() {
		return
	}
	b := r.branch()
	block := b.scope.find(func(s *scope) bool { return s == r.root || s.finishing != nil && s.finishing.continues })
	r.late.served = r.late.served || b != &r.main && b.stopped == nil && b.mayGoOnAfter(block, r.continuedAt, true)
}

// noteEnd is called when the function of a branch has returned.
func (r *running) noteEnd(b *branch) {
	if r.continuedAt != 0 && !r.h.ReadOnly() && b.accepted.at != 0 {
		r.late.ended = true
	}
}
