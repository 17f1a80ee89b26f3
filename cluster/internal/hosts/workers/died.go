package workers

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// noteDeath completes the result of an attempt that was lost because its worker has died. The protocol does not
// tell a death from a stop. But a worker that answers after it has closed its stream is stopping.
func (p *Pool) noteDeath(l *link, result *contract.ActivityResult) {
	p.mu.Lock()
	defer p.mu.Unlock()
	result.WorkerDied = !p.draining && !l.answered.After(l.disconnected)
}

// noteWaiting marks the items that still wait in a worker when it disconnects. They cannot have ended it.
// Call with the pool's mutex held.
func (l *link) noteWaiting(now time.Time) {
	held := l.heldStep(now)
	for le := range l.leases {
		le.waited = l.waits(le, held)
	}
}

// Runs reports whether a worker that is still connected has an attempt.
func (p *Pool) Runs(id contract.AttemptID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	finishing := slices.DeleteFunc(slices.Clone(p.disconnected), func(l *link) bool { return !l.finishing() })
	for _, l := range append(finishing, p.links[id.Hub]...) {
		for le := range l.leases {
			if le.activity != nil && le.activity.Attempt == id {
				return true
			}
		}
	}
	return false
}

// noteUnseen is called before a lease ends without an answer. Call with mu held.
func (p *Pool) noteUnseen(le *lease) {
	if _, lasts := le.link.leases[le]; lasts && le.sent && le.activity != nil {
		p.unseen[history.SlotOf(le.Work.Hub, le.Position.Instance)] = time.Now()
	}
}

// LastSilence returns when an activity of a slot was last given up that its worker may still run, or zero. The
// instances of a slot share the answer, which bounds the memory.
func (p *Pool) LastSilence(slot history.Slot) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unseen[slot]
}
