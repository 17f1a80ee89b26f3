package activities

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/leader"
)

// An activity that no Go program binds goes to a node with a worker for it. Workers have room of their own: what
// they run does not count towards the capacity of their node, so a slow one cannot fill it.

// workersScope stands for all activities that workers run. Names of activities have no control characters.
const workersScope = "\x01"

// maxLentResults bounds the results of workers that wait to be recorded. Those of claimed attempts do not
// count: workers decide how many there are, so each task hub has a bound of its own; see [maxClaimedBytes].
const maxLentResults = 4096

// targetWorkers is what the dispatcher knows about the workers of a node.
type targetWorkers struct {
	ours      map[history.Work]int       // attempts that this node's leaders have there
	fullUntil map[history.Work]time.Time // as in [target]
	// news counts how often the node has said that they have room. That message may overtake a refusal.
	news uint64
}

// boundInGo reports whether a node binds an activity for a task hub. Call with mu held.
func (d *Dispatcher) boundInGo(m *demand) bool {
	for _, t := range d.targets {
		if m.boundBy(t) {
			return true
		}
	}
	return false
}

// RunsInGo implements [leader.Config].RunsInGo.
func (d *Dispatcher) RunsInGo(id contract.AttemptID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	a := d.attempts[id]
	return a != nil && (!a.forWorker || a.claimable)
}

// workerRoom returns how many attempts of an activity the workers of a node take at a time, and how many more
// they would take now. Call with mu held.
func (d *Dispatcher) workerRoom(t *target, work history.Work, options *history.TaskOptions) (capacity, room int) {
	if d.cfg.WorkerCapacity == nil || !t.hasLabels(options) {
		return 0, 0
	}
	capacity = d.cfg.WorkerCapacity(t.name, work)
	if now := time.Now(); t.avoided || t.takesNoWork() || now.Before(t.workers.fullUntil[work]) || t.isHeld(slots.User{Hub: work.Hub, Activity: work.Name}, now) ||
		now.Before(t.limited[hubScope(work.Hub)]) {
		return capacity, 0
	}
	return capacity, t.offers.bound(slots.User{Hub: work.Hub, Activity: work.Name}, max(capacity-t.workers.ours[work], 0), time.Now())
}

// chooseWorkers is like choose, for the workers of the nodes. Call with mu held.
func (d *Dispatcher) chooseWorkers(work history.Work, options *history.TaskOptions) (best *target) {
	if t := d.targets[d.cfg.Self]; t != nil {
		if ours := t.workers.ours[work]; ours < d.processors || ours < nearAttempts && d.durations.below(work.Name, shortOnWorker) {
			if _, room := d.workerRoom(t, work, options); room > 0 {
				return t
			}
		}
	}
	least := 1.0
	for _, t := range d.targets {
		capacity, room := d.workerRoom(t, work, options)
		if room == 0 {
			continue
		}
		if used := float64(t.workers.ours[work]) / float64(capacity); used < least {
			best, least = t, used
		}
	}
	return best
}

var (
	errWorkersFull     = errors.New("all workers that run it are full")
	errWorkersStopping = fmt.Errorf("%w: its workers are connected to nodes that are stopping", leader.ErrNoNode)
)

// workersObstacle is [Dispatcher.Obstacle] for an activity that no node binds. Call with mu held.
func (d *Dispatcher) workersObstacle(work history.Work, options *history.TaskOptions) error {
	var err error = unknownError{}
	var drained drainedError
	unlabeled := false // a node has workers for it, but not its labels
	for _, t := range d.targetsInOrder() {
		capacity, room := d.workerRoom(t, work, options)
		_, held := t.holds[slots.User{Hub: work.Hub, Activity: work.Name}]
		switch _, limited := t.limited[hubScope(work.Hub)]; {
		case capacity == 0:
			unlabeled = unlabeled || d.cfg.WorkerCapacity != nil && d.cfg.WorkerCapacity(t.name, work) > 0 && !t.hasLabels(options)
		case t.drained:
			drained = append(drained, string(t.name))
		case t.takesNoWork():
			if errors.Is(err, leader.ErrNoNode) { // what holds up the other nodes says more
				err = errWorkersStopping
			}
		case limited:
			err = leader.ErrHubLimited
		case room == 0 || held:
			err = withReason(errWorkersFull, cmp.Or(t.whyAvoided(), t.whyWorkersFull(work)))
		default:
			return nil
		}
	}
	if drained != nil && errors.Is(err, leader.ErrNoNode) {
		return drained
	}
	if unlabeled && errors.Is(err, unknownError{}) {
		why := reason.NoLabels.With(history.DescribeLabels(options.Nodes))
		return why.Mark(fmt.Errorf("%w: no node with a worker %s", leader.ErrNoNode, why.Text()))
	}
	return err
}

// unknownError is the [leader.ErrNoNode] of an activity for which nobody has code.
type unknownError struct{}

func (unknownError) Error() string { return "no node binds it, and no worker asks for it" }
func (unknownError) Unwrap() error { return leader.ErrNoNode }

// lentAttempts are the attempts that this node has passed on to its workers.
type lentAttempts struct {
	running, ended int
	endedClaims    int                     // among ended
	claimedBytes   map[history.TaskHub]int // see [claimBytes]
	byUser         map[slots.User]int      // those that run
	refused        refusedNodes            // nodes that wait for room
}

// full reports whether too many results wait to be recorded.
func (l *lentAttempts) full() bool { return l.ended-l.endedClaims >= maxLentResults }

// lend passes an attempt on to a worker. Call with mu held.
func (w *Runner) lend(from peer.NodeID, p *workPartition, task contract.ActivityTask) verdict {
	if refusal := w.crowds(from, &task); refusal != 0 {
		return refusal
	}
	limits, refusal := w.admit(workersScope, &task, from)
	if refusal != 0 {
		return refusal
	}
	a := &attempt{task: task, limits: limits}
	var cancel func()
	if !w.refusesAll() && !w.lent.full() {
		cancel = w.cfg.TakeByWorker(task, func(result contract.ActivityResult, returned <-chan struct{}) {
			if returned == nil {
				w.finish(a, result, nil)
			} else {
				go w.finish(a, result, returned) // it blocks until the worker answers; begin has counted it in Tasks
			}
		})
	}
	if cancel == nil {
		for _, g := range limits {
			g.count(&task, -1)
		}
		w.lent.refused.add(from)
		return verdictNoWorker
	}
	w.lent.running++
	w.lent.byUser[userOf(&task)]++
	a.cancel = func(error) { cancel() } // the protocol cannot tell a worker why
	w.begin(p, a)
	return verdictTaken
}

// WorkersHaveRoom tells the nodes whose attempts have found no worker here to try again.
func (w *Runner) WorkersHaveRoom() { w.lent.refused.tell(w, workersScope) }

// lentAmong returns those of the attempts that workers run.
func (w *Runner) lentAmong(ids []contract.AttemptID) (lent []contract.AttemptID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if a := w.attempts[id]; a != nil && a.task.ForWorker {
			lent = append(lent, id)
		}
	}
	return lent
}
