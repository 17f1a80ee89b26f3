package activities

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// methodFunctions is only sent from [history.EffectsLevel] on.
const methodFunctions = peer.Method("activity/functions")

const functionsPatience = 2 * time.Second

// FindFunctions is for [leader.Config].FindFunctions.
func (d *Dispatcher) FindFunctions(ids []leader.AttemptID, done func(runs []bool)) {
	d.cfg.Tasks.Go(func() {
		ctx, cancel := context.WithTimeout(d.cfg.Ctx, functionsPatience)
		defer cancel()
		runs := d.functionsHere(ids)
		var mu sync.Mutex
		var wg sync.WaitGroup
		for node := range d.cfg.Peers.Processes() {
			if node == d.cfg.Self {
				continue
			}
			wg.Go(func() {
				var there []bool
				err := d.cfg.ask(ctx, node, methodFunctions, ids, &there)
				if err != nil && d.cfg.Peers.Gone(node) {
					return
				}
				mu.Lock()
				defer mu.Unlock()
				for i := range runs {
					runs[i] = runs[i] || err != nil || len(there) != len(runs) || there[i]
				}
			})
		}
		wg.Wait()
		done(d.withUntracked(ids, runs))
	})
}

// TurnRunsOn is that of a [leader.Config].
func (d *Dispatcher) TurnRunsOn(ref leader.InstanceRef) (returned func()) {
	id := &leader.AttemptID{Hub: ref.Hub, Instance: ref.ID, TaskID: history.NoID}
	d.turns.Store(id, nil)
	return func() { d.turns.Delete(id) }
}

func (d *Dispatcher) handleFunctions(_ context.Context, _ peer.NodeID, body []byte) ([]byte, error) {
	var ids []leader.AttemptID
	if err := msgpack.Unmarshal(body, &ids); err != nil {
		return nil, fmt.Errorf("decode activities: %w", err)
	}
	return msgpack.Marshal(d.withUntracked(ids, d.functionsHere(ids)))
}

// functionsHere says for each activity whether this node or one of its workers runs a function of it. An attempt that
// this node has dispatched counts, too: it may be on its way.
func (d *Dispatcher) functionsHere(ids []leader.AttemptID) []bool {
	found := make(map[leader.AttemptID]bool, len(ids))
	for _, id := range ids {
		found[id] = false
	}
	note := func(id leader.AttemptID) {
		for _, task := range [...]int32{id.TaskID, history.NoID} {
			key := leader.AttemptID{Hub: id.Hub, Instance: id.Instance, TaskID: task}
			if _, asked := found[key]; asked {
				found[key] = true
			}
		}
	}
	for id := range d.turns.Range {
		note(*id.(*leader.AttemptID))
	}
	d.mu.Lock()
	for id := range d.attempts {
		note(id)
	}
	d.mu.Unlock()
	w := d.runner
	w.mu.Lock()
	for id, a := range w.attempts {
		if a.result == nil {
			note(id)
		}
	}
	for a := range w.runningOn {
		note(a.task.Attempt)
	}
	w.mu.Unlock()
	runs := make([]bool, len(ids))
	for i, id := range ids {
		runs[i] = found[id] || d.cfg.Gateway != nil && d.cfg.Gateway.MayRunUnseen(id.Hub, id.Instance)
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
func (d *Dispatcher) withUntracked(ids []leader.AttemptID, runs []bool) []bool {
	losses := d.currentLosses()
	if time.Since(losses.own) < history.QueueGrace {
		for i, id := range ids {
			runs[i] = runs[i] || d.cfg.EarlierHubs[id.Hub]
		}
	}
	if time.Since(losses.last) >= history.QueueGrace {
		return runs
	}
	onNodes, onGoWorkers := time.Since(losses.lackingCode) < history.QueueGrace, make(map[history.TaskHub]bool)
	for _, s := range d.Sightings() {
		onGoWorkers[s.Hub] = true
	}
	for i, id := range ids {
		runs[i] = runs[i] || onNodes && id.TaskID == history.NoID || onGoWorkers[id.Hub] || d.cfg.HadWorkers != nil && d.cfg.HadWorkers(id.Hub)
	}
	return runs
}
