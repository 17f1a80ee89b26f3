package activities

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

var methodTraces = rpc.Declare[[]contract.AttemptID, []trace]("activity/traces", rpc.Msgpack)

const functionsPatience = 2 * time.Second

// trace is a [leader.FunctionTrace] between nodes, whose clocks may differ.
type trace struct {
	Runs      bool          `msgpack:",omitempty"`
	SilentFor time.Duration `msgpack:",omitempty"` // 0: no host is silent
}

// FunctionTracer finds out whether the function of an activity may still run anywhere in the cluster, although its
// attempt is over. It is safe for concurrent use.
type FunctionTracer struct {
	cfg        *Config
	dispatcher *Dispatcher
	turns      sync.Map // has a *contract.AttemptID for each open call of TurnRunsOn
}

// TraceFunctions is for [leader.Config].TraceFunctions.
func (ft *FunctionTracer) TraceFunctions(ids []contract.AttemptID, done func([]leader.FunctionTrace)) {
	ft.cfg.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(ft.cfg.Ctx, functionsPatience)
		defer cancel()
		present := ft.cfg.Peers.Processes()
		traces := ft.tracesHere(ids)
		if ft.cfg.SilentNode != nil {
			left := ft.cfg.SilentNode(present)
			for i := range traces {
				noteSilence(&traces[i], left)
			}
		}
		var mu sync.Mutex
		var wg sync.WaitGroup
		for node := range present {
			if node == ft.cfg.Self {
				continue
			}
			wg.Go(func() {
				there, err := methodTraces.Call(ctx, ft.cfg.RPC, node, ids)
				now := time.Now()
				mu.Lock()
				defer mu.Unlock()
				for i := range traces {
					if err != nil || len(there) != len(traces) || there[i].Runs {
						traces[i].Runs = true
					} else if there[i].SilentFor > 0 {
						noteSilence(&traces[i], now.Add(-there[i].SilentFor))
					}
				}
			})
		}
		wg.Wait()
		done(traces)
	})
}

func noteSilence(t *leader.FunctionTrace, at time.Time) {
	if at.After(t.Silent) {
		t.Silent = at
	}
}

// TurnRunsOn is that of a [leader.Config].
func (ft *FunctionTracer) TurnRunsOn(ref api.InstanceRef) (returned func()) {
	id := &contract.AttemptID{Hub: ref.Hub, Instance: ref.ID, TaskID: history.NoID}
	ft.turns.Store(id, nil)
	return func() { ft.turns.Delete(id) }
}

func (ft *FunctionTracer) handleTraces(_ context.Context, _ peer.NodeID, ids []contract.AttemptID) ([]trace, error) {
	here, answer := ft.tracesHere(ids), make([]trace, len(ids))
	now := time.Now()
	for i, t := range here {
		if answer[i].Runs = t.Runs; !t.Silent.IsZero() {
			answer[i].SilentFor = max(now.Sub(t.Silent), 1)
		}
	}
	return answer, nil
}

// tracesHere returns what this node knows of functions, and of workers that have gone silent. It looks for the
// functions first, because a silence is noted before its functions are forgotten.
func (ft *FunctionTracer) tracesHere(ids []contract.AttemptID) []leader.FunctionTrace {
	runs, traces := ft.withUntracked(ids, ft.functionsHere(ids)), make([]leader.FunctionTrace, len(ids))
	losses, missed := ft.dispatcher.currentLosses(), ft.dispatcher.Whereabouts.lastMissed()
	for i, id := range ids {
		t, slot := &traces[i], history.SlotOf(id.Hub, id.Instance)
		t.Runs, t.Silent = runs[i], missed[id.Hub]
		if ft.cfg.Gateway != nil {
			noteSilence(t, ft.cfg.Gateway.LastSilence(slot))
		}
		if ft.cfg.SilentWorker != nil {
			noteSilence(t, ft.cfg.SilentWorker(slot))
		}
		if !losses.last.IsZero() && ft.cfg.HadOtherSDKs != nil && ft.cfg.HadOtherSDKs(id.Hub) {
			noteSilence(t, losses.last) // they do not tell their next node what they still run
		}
		if ft.cfg.EarlierSDKHubs[id.Hub] {
			noteSilence(t, losses.own)
		}
	}
	return traces
}

// functionsHere says for each activity whether this node or one of its workers runs a function of it. An attempt that
// this node has dispatched counts, too: it may be on its way.
func (ft *FunctionTracer) functionsHere(ids []contract.AttemptID) []bool {
	found := make(map[contract.AttemptID]bool, len(ids))
	for _, id := range ids {
		found[id] = false
	}
	note := func(id contract.AttemptID) {
		for _, task := range [...]int32{id.TaskID, history.NoID} {
			key := contract.AttemptID{Hub: id.Hub, Instance: id.Instance, TaskID: task}
			if _, asked := found[key]; asked {
				found[key] = true
			}
		}
	}
	for id := range ft.turns.Range {
		note(*id.(*contract.AttemptID))
	}
	d := ft.dispatcher
	d.mu.Lock()
	for id := range d.attempts {
		note(id)
	}
	d.mu.Unlock()
	w := d.runner
	w.mu.Lock()
	for id := range w.attempts { // also with a result: a canceled activity waits for that
		note(id)
	}
	for a := range w.runningOn {
		note(a.task.Attempt)
	}
	w.mu.Unlock()
	runs := make([]bool, len(ids))
	for i, id := range ids {
		runs[i] = found[id]
	}
	return runs
}

// nodeLosses says when a node has last gone. What it knew of functions in other processes has gone with it.
type nodeLosses struct {
	last time.Time
	own  time.Time // when this process has taken the place of an earlier one
	// lackingCode is that of a node whose turns may have run on another one, which has activities that it lacked.
	lackingCode time.Time
}

// noteLoss notes that the process of a node has ended. Call with mu held.
func (d *Dispatcher) noteLoss(gone *target) {
	d.losses.last = time.Now()
	for _, t := range d.targets {
		if slices.ContainsFunc(t.names, func(name string) bool { return !gone.binds(name) }) {
			d.losses.lackingCode = d.losses.last
		}
	}
}

// currentLosses includes the nodes for which [Dispatcher.RemoveTarget] is yet to be called.
func (d *Dispatcher) currentLosses() nodeLosses {
	alive := d.cfg.Peers.Processes()
	for node := range alive {
		if node != d.cfg.Self && d.cfg.Peers.Gone(node) {
			delete(alive, node)
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for node, t := range d.targets {
		if alive[node] != t.process {
			d.noteLoss(t)
		}
	}
	return d.losses
}

// withUntracked sets runs for the activities whose functions may have outlived a node within the last grace.
func (ft *FunctionTracer) withUntracked(ids []contract.AttemptID, runs []bool) []bool {
	losses := ft.dispatcher.currentLosses()
	if time.Since(losses.own) < history.QueueGrace {
		for i, id := range ids {
			runs[i] = runs[i] || ft.cfg.EarlierHubs[id.Hub]
		}
	}
	if time.Since(losses.last) >= history.QueueGrace {
		return runs
	}
	onNodes, onGoWorkers := time.Since(losses.lackingCode) < history.QueueGrace, make(map[history.TaskHub]bool)
	for _, s := range ft.dispatcher.Whereabouts.Sightings() {
		onGoWorkers[s.Hub] = true
	}
	for i, id := range ids {
		runs[i] = runs[i] || onNodes && id.TaskID == history.NoID || onGoWorkers[id.Hub] || ft.cfg.HadWorkers != nil && ft.cfg.HadWorkers(id.Hub)
	}
	return runs
}
