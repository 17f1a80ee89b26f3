package activities

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/gateway"
	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// The runner takes over what a Go worker claims without asking anybody; leaders find it when they search. A claim is
// the word of a worker, so it changes nothing that the runner knows of leaders and fences. A false one ends like any
// attempt that is not wanted: its heartbeat gets it canceled, and its result is refused.

// claimCheckPause is how often the runner asks whether a claimed attempt is wanted. A leader does not say during its
// survey, and a cancellation may have gone to the worker's old node.
const claimCheckPause = 5 * time.Second

// Adopt is a [gateway.Adopter].
func (w *Runner) Adopt(worker *history.Worker, tasks []contract.ActivityTask, lease gateway.Leaser) bool {
	var adopted []*attempt
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		return false
	}
	for i, task := range tasks {
		id := task.Attempt
		// An attempt of an earlier connection is replaced here, and ends with that connection.
		if old := w.attempts[id]; old != nil && old.lease == nil || id.Partition != w.cfg.PartitionOf(history.SlotOf(id.Hub, id.Instance)) {
			continue
		}
		if w.lent.claimedBytes[id.Hub]+claimBytes(&task) > maxClaimedBytes {
			continue
		}
		a := &attempt{task: task, claimed: time.Now()}
		le, began := lease(i, w.goHooks(a))
		if le == nil {
			continue
		}
		a.limits = [2]*allowance{w.allowance(w.scopeOfClaim(worker, &task)), w.allowance(hubScope(id.Hub))}
		for _, g := range a.limits {
			g.count(&task, 1) // also beyond the limit: it runs already
		}
		w.lent.claimedBytes[id.Hub] += claimBytes(&task)
		w.beginInGo(w.see(id.Partition, 0, ""), a, le)
		a.began, adopted = began, append(adopted, a)
	}
	if len(adopted) > 0 {
		w.cfg.Tasks.Go(func() { w.checkClaims(adopted) })
	}
	return true
}

// maxClaimedBytes bounds the claimed attempts of one task hub, from their adoption until they are forgotten.
const maxClaimedBytes = 128 << 20

// claimBytes estimates the memory that a claimed attempt takes in the runner and the gateway, without its result.
func claimBytes(task *contract.ActivityTask) int {
	return 1024 + len(task.Name) + len(task.Attempt.Instance) + len(task.Attempt.Execution)
}

// scopeOfClaim is like goScopeOf, for a worker that is not in the index yet. Call with mu held.
func (w *Runner) scopeOfClaim(worker *history.Worker, task *contract.ActivityTask) string {
	if worker.Go.ActivityLimits[task.Name].PerCluster == (history.ActivityLimit{}) {
		return w.goScopeOf(task)
	}
	return w.limitedScopeOf(task)
}

// checkClaims sends heartbeats for claimed attempts, until they are gone.
func (w *Runner) checkClaims(all []*attempt) {
	for {
		nodes := slices.Collect(maps.Keys(w.cfg.Peers.Processes()))
		w.mu.Lock()
		all = slices.DeleteFunc(all, func(a *attempt) bool { return w.attempts[a.task.Attempt] != a })
		for _, a := range all {
			if p := w.partitions[a.task.Attempt.Partition]; p.epoch == 0 && len(nodes) > 0 {
				p.owner = nodes[rand.IntN(len(nodes))] // no leader has been here, but another node may know it
			}
			if a.result == nil {
				w.beating[a.task.Attempt] = a
			}
		}
		w.mu.Unlock()
		if chans.Signal(w.beats); len(all) == 0 {
			return
		}
		if !chans.Sleep(w.cfg.Ctx, claimCheckPause) {
			return
		}
	}
}

// isFalseClaim reports whether a worker has claimed an attempt of a leader that has never existed. epoch is that of
// a leader which has just answered, and the highest that the runner knows. It may be that of a leader which does not
// know yet that it is deposed, so a new claim gets some time.
func (a *attempt) isFalseClaim(epoch uint64) bool {
	return !a.claimed.IsZero() && a.task.Attempt.Fence.Epoch > epoch && (a.result != nil || time.Since(a.claimed) >= claimCheckPause)
}

// falseClaims returns the attempts among some heartbeats for which isFalseClaim holds. Call with mu held.
func (w *Runner) falseClaims(all []contract.Heartbeat, epoch uint64) (ids []contract.AttemptID) {
	for _, h := range all {
		if a := w.attempts[h.Attempt]; a != nil && a.isFalseClaim(epoch) {
			ids = append(ids, h.Attempt)
		}
	}
	return ids
}

// giveSharesUp is for an attempt that may run on at another node, beyond that node's share of the cluster's limits.
// This node gets its own share back when all others keep to theirs. Call with mu held.
func (a *attempt) giveSharesUp() {
	for _, g := range a.limits {
		if g.limits.AtOncePerCluster > 0 {
			g.share.AtOnce = 0
			g.views++
		}
	}
}

// goWorkersIn reports whether Go workers may run attempts in a scope, and whether one of them is missing.
// Then its attempts count at no node.
func (d *Dispatcher) goWorkersIn(scope string) (some, missing bool) {
	workers := slices.DeleteFunc(d.Whereabouts.Sightings(), func(s local.Sighting) bool { return !isScopeOf(scope, s.Hub) })
	return len(workers) > 0, len(missingIn(workers, d.cfg.Peers.Processes())) > 0
}

func (w *Runner) missesWorkers(scope string) bool {
	_, missing := w.dispatcher.goWorkersIn(scope)
	return missing
}

// isScopeOf reports whether a scope belongs to one task hub, and that is hub.
func isScopeOf(scope string, hub history.TaskHub) bool {
	return scope == hubScope(hub) || strings.HasPrefix(scope, scopeInHub(slots.User{Hub: hub}))
}

// stopOnWorkers cancels an attempt at each node to which its worker may have moved.
func (d *Dispatcher) stopOnWorkers(last peer.NodeID, c cancellation) {
	for node := range d.cfg.Peers.Processes() {
		if node == last || d.cfg.HasWorkers(node, c.Attempt.Hub) {
			d.stop(node, c)
		}
	}
}
