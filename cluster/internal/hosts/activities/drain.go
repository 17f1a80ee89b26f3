package activities

import (
	"slices"

	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// SetDrained gives these nodes no new attempts, and all others again. If this node is among them, it also refuses
// attempts, because other leaders may learn of the drain later. Attempts that run are not told.
func (d *Dispatcher) SetDrained(nodes []peer.NodeID) {
	d.runner.mu.Lock()
	d.runner.drained = slices.Contains(nodes, d.cfg.Self)
	d.runner.mu.Unlock()
	d.mu.Lock()
	d.drained, d.starved = nodes, false
	for name, t := range d.targets {
		t.drained = slices.Contains(nodes, name)
	}
	d.mu.Unlock()
	d.tellRoom()
}

// refusesAll reports whether the runner takes no new attempts. After a stall, a request may be long given up, or come
// from a leader here that was replaced. One that is still wanted comes again. Call with mu held.
func (w *Runner) refusesAll() bool { return w.stopping || w.drained || w.cfg.Stalls.CatchingUp() }

// CaughtUp offers the attempts again that the runner has refused after a stall.
func (w *Runner) CaughtUp() {
	w.refused.tell(w, "")
	w.WorkersHaveRoom()
	w.dispatcher.roomAt(w.cfg.Self, workersScope)
}

// Unfinished returns how many attempts of each activity run here, and how many results wait to be recorded.
func (w *Runner) Unfinished() (running map[string]int, results int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	running = make(map[string]int)
	for _, a := range w.attempts {
		if a.result == nil {
			running[a.task.Name]++
		} else {
			results++
		}
	}
	return running, results
}

// drainedError is the [leader.ErrNoNode] of an activity that only these drained nodes can run.
type drainedError []string

func (e drainedError) Error() string {
	return reason.ActivityDrained.Text(e...)
}

func (e drainedError) Why() reason.Reason { return reason.ActivityDrained.With(e...) }

func (drainedError) Unwrap() error { return leader.ErrNoNode }
