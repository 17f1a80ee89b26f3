package gateway

import (
	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/steps"
)

// beginStep notes that a worker runs a call, if that is a step. Call with mu held, and later [Gateway.endStep].
func (l *link) beginStep(call *passedCall) {
	if !steps.IsStep(string(call.Method)) {
		return
	}
	if l.steps == nil {
		l.steps = make(map[*passedCall]struct{})
	}
	l.steps[call] = struct{}{}
}

func (g *Gateway) endStep(l *link, call *passedCall) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(l.steps, call)
}

// describe returns the worker with what it runs now. Call with mu held.
func (l *link) describe() history.Worker {
	w := l.worker
	if l.withdrawn || l.lapsed {
		w.Go = new(*w.Go)
		w.Go.Stopping, w.Go.Withdrawn = true, l.withdrawn
	}
	w.Running[history.ActivityWork] = l.room.attempts
	for call := range l.steps {
		if call.Method == steps.MethodOperations {
			w.Running[history.EntityWork]++
		} else {
			w.Running[history.OrchestratorWork]++
		}
	}
	return w
}

// WorkerOf returns the connected worker of this node that has an attempt of an instance's task, or with
// another kind, a step of the instance. It returns nil if there is none.
func (g *Gateway) WorkerOf(hub history.TaskHub, kind history.WorkKind, id history.InstanceID, task int32) *history.Worker {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, l := range g.links {
		if l.worker.Hub == hub && (kind == history.ActivityWork && l.hasAttempt(id, task) || kind != history.ActivityWork && l.hasStep(id)) {
			w := l.describe()
			return &w
		}
	}
	return nil
}

func (l *link) hasAttempt(id history.InstanceID, task int32) bool {
	for attempt, le := range l.leases {
		if attempt.Instance == id && attempt.TaskID == task && !le.forgotten {
			return true
		}
	}
	return false
}

// hasStep reads the keys of the steps only now, because few are ever asked for.
func (l *link) hasStep(id history.InstanceID) bool {
	for call := range l.steps {
		var step struct{ Key contract.ExecutionKey }
		if msgpack.Unmarshal(call.Body, &step) == nil && step.Key.Instance == id {
			return true
		}
	}
	return false
}
