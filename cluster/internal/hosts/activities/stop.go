package activities

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// A node that stops on purpose refuses new attempts, waits for those that run, and then for the record of their
// results.
var (
	methodLeaving = rpc.Declare[uint64, PeerState]("activity/leaving", rpc.Msgpack)
	methodRunning = rpc.Declare[any, []Running]("activity/running", rpc.Msgpack) // its request is msgpack's nil
)

// BeginStop refuses new attempts from now on, and tells those that run; see [reprise.Stopping].
func (w *Runner) BeginStop() {
	w.mu.Lock()
	if !w.stopping {
		w.stopping = true
		close(w.stopBegan)
	}
	w.mu.Unlock()
	w.dispatcher.RemoveTarget(w.cfg.Self, false)
}

// giveBack turns the failure [reprise.ErrStopping] into a lost attempt, which the leader repeats.
func (w *Runner) giveBack(result *contract.ActivityResult) {
	if result.Failure == nil || result.Failure.Code != reprise.ErrStopping.ErrorCode() {
		return
	}
	select {
	case <-w.stopBegan:
		result.Failure, result.Lost = nil, true
	default:
	}
}

// AwaitAttempts returns when no attempt runs. Each of the two kinds counts until its context is done.
// So does a function that runs on after its attempt: queues and sagas stop waiting for it when this node has left.
func (w *Runner) AwaitAttempts(inGo, onWorkers context.Context) {
	w.await(inGo, func() bool {
		for a := range w.runningOn {
			if !a.task.ForWorker {
				return false
			}
		}
		return w.running == 0
	})
	w.await(onWorkers, func() bool {
		return w.dependOnNode(func(a *attempt) bool { return a.task.ForWorker && a.result == nil }) == 0
	})
}

// AwaitResults returns when the results of all attempts that have ended are recorded, or ctx is done.
func (w *Runner) AwaitResults(ctx context.Context) {
	w.await(ctx, func() bool { return w.dependOnNode(func(a *attempt) bool { return a.result != nil }) == 0 })
}

// GiveUp makes the runner take and send nothing any more. It returns how many attempts have no recorded result.
func (w *Runner) GiveUp() (lost int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopping, w.stopped = true, true
	return w.dependOnNode(nil)
}

// dependOnNode counts the attempts that would be lost with this node, of all or of those that match. A Go worker
// takes its attempts along, with their results. Call with mu held.
func (w *Runner) dependOnNode(match func(*attempt) bool) (n int) {
	for _, a := range w.attempts {
		if !a.task.ForGoWorker && (match == nil || match(a)) {
			n++
		}
	}
	return n
}

// stopPoll is how often a stop checks what it waits for.
const stopPoll = 5 * time.Millisecond

// await returns when done returns true, or ctx is done. It calls done with mu held.
func (w *Runner) await(ctx context.Context, done func() bool) {
	poll(ctx, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return done()
	})
}

func poll(ctx context.Context, done func() bool) {
	for tick := time.Tick(stopPoll); !done(); {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// PeerState is what a node answers to one that leaves.
type PeerState struct {
	Stopping bool
	// Unrecorded is how many of its attempts run, or have a result that waits to be recorded.
	Unrecorded int
}

// TellLeaving tells a node that this one stops. After the answer, no attempt of that node is on its way here.
// Such an attempt would count as lost, although it has never begun.
func (w *Runner) TellLeaving(ctx context.Context, node peer.NodeID) (PeerState, error) {
	return methodLeaving.Call(ctx, w.cfg.RPC, node, w.cfg.Process)
}

func (d *Dispatcher) handleLeaving(ctx context.Context, from peer.NodeID, process uint64) (PeerState, error) {
	poll(ctx, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		t := d.targets[from]
		if t == nil || t.process != process {
			return true
		}
		t.capacity = 0
		return !t.sending
	})
	w := d.runner
	w.mu.Lock()
	defer w.mu.Unlock()
	state := PeerState{Stopping: w.stopping}
	if !w.stopped {
		state.Unrecorded = w.dependOnNode(nil)
	}
	return state, nil
}

// Running is the attempts of one activity that a stop of their node may cut off.
type Running struct {
	Activity   string
	AtMostOnce bool
	Attempts   int
	// Oldest is for how long the oldest one has run. Grace is how long a stop would wait for them.
	Oldest, Grace time.Duration
}

// RunningAt asks a node which of its attempts a stop may cut off. The answer is sorted by activity.
func (w *Runner) RunningAt(ctx context.Context, node peer.NodeID) (all []Running, err error) {
	if node == w.cfg.Self {
		return w.atRisk(), nil
	}
	return methodRunning.Call(ctx, w.cfg.RPC, node, nil)
}

func (w *Runner) handleRunning(context.Context, peer.NodeID, any) ([]Running, error) {
	return w.atRisk(), nil
}

// atRisk returns the attempts that run here. It leaves out those whose time limit ends within the grace, those
// of Go workers, and the short ones of the cluster itself.
func (w *Runner) atRisk() []Running {
	var onWorkers map[contract.AttemptID]time.Duration
	if w.cfg.TimeLeftOnWorkers != nil {
		onWorkers = w.cfg.TimeLeftOnWorkers()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	groups := make(map[Running]Running)
	for _, a := range w.attempts {
		key := Running{Activity: a.task.Name, AtMostOnce: a.task.Options != nil && a.task.Options.AtMostOnce, Grace: w.cfg.StopGrace}
		if a.task.ForWorker {
			key.Grace = w.cfg.WorkerStopGrace
		}
		age := time.Since(a.began)
		left := cmp.Or(onWorkers[a.task.Attempt], a.task.Timeout-age)
		if a.result != nil || a.task.ForGoWorker || a.task.Timeout > 0 && left <= key.Grace || slices.Contains(w.cfg.Own, a.task.Name) {
			continue
		}
		g := cmp.Or(groups[key], key)
		g.Attempts++
		g.Oldest = max(g.Oldest, age)
		groups[key] = g
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b Running) int {
		return cmp.Or(cmp.Compare(a.Activity, b.Activity), cmp.Compare(b.Oldest, a.Oldest))
	})
}
