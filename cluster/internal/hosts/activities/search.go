package activities

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/internal/workerwire"
)

// An attempt on a Go worker is not lost with its node or its connection, because the worker may claim it at another
// node. So the dispatcher searches all nodes for it first. It gives the attempt up when no node has it and no worker
// of its task hub is missing, or after the grace. Only the dispatcher decides that, so no claim can race with it.

var methodClaims = rpc.Declare[claimsRequest, claimsAnswer]("activity/claims", rpc.Msgpack)

const (
	// searchTimeout is how long one round of a search waits for a node, and searchPause the time between two rounds.
	searchTimeout = time.Second
	searchPause   = 200 * time.Millisecond
)

// claimsRequest asks a node for the attempts of its workers.
type claimsRequest struct {
	// Epochs are those of the leaders that ask, by partition.
	Epochs map[uint32]uint64
	// Attempts are the ones in question. None: all that earlier leaders of these partitions have begun on workers.
	Attempts []contract.AttemptID
}

type claimsAnswer struct {
	Process  uint64
	Attempts []contract.AttemptID
	// Witnessed are those of the attempts in question of which the node is a witness.
	Witnessed []local.Witnessed `msgpack:",omitempty"`
}

// searches are the attempts for which the dispatcher searches. Its mu guards them.
type searches struct {
	all     map[contract.AttemptID]*search
	running bool          // a goroutine works on them
	wake    chan struct{} // capacity 1: another round may end some
}

type search struct {
	until time.Time // for an attempt that is not claimable, zero until a witness has answered
	// Either the node was lost, or it has sent a result that says that the worker is gone.
	node   peer.NodeID
	result *contract.ActivityResult
}

// lose takes an attempt away from its node, and reports whether it is lost. If its worker may yet bring the result,
// a search begins instead. Call with mu held.
func (d *Dispatcher) lose(id contract.AttemptID, result *contract.ActivityResult) (lost bool) {
	a := d.attempts[id]
	s := &search{node: a.to, result: result}
	if a.claimable {
		s.until = time.Now().Add(workerwire.ClaimGrace)
	} else if !d.mayHaveWitnesses(a) {
		d.drop(id)
		return true
	}
	if earlier := d.searches.all[id]; earlier != nil {
		s.node = earlier.node
	}
	d.beginSearch(id, s)
	return false
}

// beginSearch takes the place of an earlier search for the attempt. Call with mu held.
func (d *Dispatcher) beginSearch(id contract.AttemptID, one *search) {
	s := &d.searches
	s.all[id] = one
	d.move(d.attempts[id], "")
	if chans.Signal(s.wake); !s.running {
		s.running = true
		d.cfg.Tasks.Go(d.keepSearching)
	}
}

// move notes that another node has an attempt; "": none is known. Call with mu held.
func (d *Dispatcher) move(a *dispatched, to peer.NodeID) {
	if t := d.targets[a.to]; t != nil && !a.ended {
		t.count(a, -1)
	}
	a.to, a.taken = to, true
	if t := d.targets[a.to]; t != nil && !a.ended {
		t.count(a, 1)
	}
}

// takeUnclaimed takes the result of an attempt whose worker has left the node that sends it. An attempt that is not
// known is either over, or a survey is about to report it; then [Dispatcher.recheck] finds out.
func (d *Dispatcher) takeUnclaimed(result contract.ActivityResult) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if a := d.attempts[result.Attempt]; a != nil {
		a.claimable = true
		d.lose(result.Attempt, &result)
	}
}

// keepSearching returns when no search is left.
func (d *Dispatcher) keepSearching() {
	for s := &d.searches; ; {
		d.mu.Lock()
		maps.DeleteFunc(s.all, func(id contract.AttemptID, _ *search) bool { return d.attempts[id] == nil })
		round := maps.Clone(s.all)
		s.running = len(round) > 0 && d.cfg.Ctx.Err() == nil
		running := s.running
		d.mu.Unlock()
		if !running {
			return
		}
		d.searchOnce(round)
		select {
		case <-s.wake:
		case <-time.After(searchPause):
		case <-d.cfg.Ctx.Done():
		}
	}
}

// searchOnce asks all nodes for some attempts, and ends the searches that it can.
func (d *Dispatcher) searchOnce(round map[contract.AttemptID]*search) {
	req := claimsRequest{Epochs: make(map[uint32]uint64), Attempts: slices.Collect(maps.Keys(round))}
	for id := range round {
		if l, epoch := d.cfg.Leaders.Here(id.Partition); l != nil {
			req.Epochs[id.Partition] = epoch
		}
	}
	found, witnessed, missing := d.askForClaims(d.cfg.Ctx, req)
	moved, lost := make(map[peer.NodeID][]contract.AttemptID), make(map[peer.NodeID][]contract.AttemptID)
	var results []contract.ActivityResult
	d.mu.Lock()
	for id, s := range round {
		node, claimed := found[id]
		s.prolong(witnessed[id])
		switch a := d.attempts[id]; {
		case a == nil || d.searches.all[id] != s:
			continue
		case claimed:
			d.move(a, node)
			moved[node] = append(moved[node], id)
		case (!a.claimable || slices.Contains(missing, id.Hub)) && time.Now().Before(s.until):
			continue
		case s.result != nil:
			d.drop(id)
			results = append(results, *s.result)
		default:
			d.drop(id)
			lost[s.node] = append(lost[s.node], id)
		}
		delete(d.searches.all, id)
	}
	d.mu.Unlock()
	d.recheck(moved)
	for node, ids := range lost {
		d.tellLost(node, ids)
	}
	for _, r := range results {
		d.tellUnclaimed(r)
	}
	d.Nudge() // the room of the attempts is free
}

// tellUnclaimed gives the leader the result of an attempt that no worker has claimed. No node keeps that result.
func (d *Dispatcher) tellUnclaimed(r contract.ActivityResult) {
	if l, _ := d.cfg.Leaders.Here(r.Attempt.Partition); l != nil {
		l.Complete(r, func(err error) {
			if err != nil { // the leader may be overloaded, and this cannot be refused
				l.AttemptsLost(r.Node, []contract.AttemptID{r.Attempt})
			}
		})
	}
}

// askForClaims asks all nodes. It returns the node of each attempt, what witnesses say, and the task hubs in which
// Go workers are missing.
func (d *Dispatcher) askForClaims(ctx context.Context, req claimsRequest) (
	found map[contract.AttemptID]peer.NodeID, witnessed map[contract.AttemptID][]local.Witnessed, missing []history.TaskHub) {
	workers := d.Whereabouts.Sightings() // first, so that the answers have the claims of all of them
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards found, witnessed and answered
	witnessed = make(map[contract.AttemptID][]local.Witnessed)
	found, answered := make(map[contract.AttemptID]peer.NodeID), make(map[peer.NodeID]uint64)
	for node := range d.cfg.Peers.Processes() {
		wg.Go(func() {
			var answer claimsAnswer
			var err error
			if node == d.cfg.Self {
				answer = d.runner.claims(node, req)
			} else if answer, err = methodClaims.Call(ctx, d.cfg.RPC, node, req); err != nil {
				return // so its workers are missing
			}
			mu.Lock()
			defer mu.Unlock()
			answered[node] = answer.Process
			for _, id := range answer.Attempts {
				found[id] = node
			}
			for _, w := range answer.Witnessed {
				witnessed[w.Attempt] = append(witnessed[w.Attempt], w)
			}
		})
	}
	wg.Wait()
	return found, witnessed, missingIn(workers, answered)
}

// recheck asks nodes once more for attempts that the dispatcher has just noted there. A node may have ended, or
// given an attempt up, between its answer and that note.
func (d *Dispatcher) recheck(at map[peer.NodeID][]contract.AttemptID) {
	for node, ids := range at {
		d.cfg.Tasks.Go(func() { d.auditSome(node, ids) })
	}
}

// adoptClaimable notes attempts that Go workers run for an earlier leader. It returns those that were not known.
func (d *Dispatcher) adoptClaimable(found map[contract.AttemptID]peer.NodeID) (news []contract.AttemptID) {
	at := make(map[peer.NodeID][]contract.AttemptID)
	d.mu.Lock()
	for id, node := range found {
		if d.attempts[id] == nil {
			d.attempts[id] = &dispatched{forWorker: true, claimable: true, work: history.Work{Hub: id.Hub}}
			d.move(d.attempts[id], node)
			news, at[node] = append(news, id), append(at[node], id)
		}
	}
	d.mu.Unlock()
	d.recheck(at)
	return news
}

// adoptSurveyed takes the answer of a node to a survey. It notes each attempt only once: an audit may give it up
// at any moment, and a second note would then take up room at its node forever.
func (d *Dispatcher) adoptSurveyed(node peer.NodeID, answer surveyAnswer) {
	found := make(map[contract.AttemptID]peer.NodeID)
	for _, id := range answer.InGo {
		found[id] = node
	}
	d.adoptClaimable(found)
	noted := func(id contract.AttemptID) bool { return found[id] != "" }
	d.adopt(node, slices.DeleteFunc(slices.Clone(answer.Lent), noted), true)
	for _, id := range answer.Lent {
		found[id] = node
	}
	d.adopt(node, slices.DeleteFunc(slices.Clone(answer.Attempts), noted), false)
	d.Whereabouts.learn(answer.Gone)
}

// answerSurvey returns the answer to a survey.
func (w *Runner) answerSurvey(from peer.NodeID, partition uint32, epoch uint64) surveyAnswer {
	witnessed := w.cfg.witnessed(func(id contract.AttemptID) bool { return id.Partition == partition && id.Fence.Epoch < epoch })
	ids, ok := w.survey(from, partition, epoch)
	answer := surveyAnswer{Attempts: ids, Over: !ok, Lent: w.lentAmong(ids), Gone: w.dispatcher.Whereabouts.gone(), Witnessed: witnessed, Process: w.cfg.Process}
	if w.cfg.AfterRestart != nil {
		answer.Awaited, answer.GraceLeft = w.cfg.AfterRestart()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range ids {
		if a := w.attempts[id]; a == nil || a.task.ForGoWorker { // nil: it was unclaimed; see takeUnclaimed
			answer.InGo = append(answer.InGo, id)
		}
	}
	return answer
}

// LateSurvey is a [leader.LateSurvey].
func (d *Dispatcher) LateSurvey(ctx context.Context, partition uint32, epoch uint64, report func([]contract.AttemptID, []history.TaskHub)) {
	restart := d.restart.Load()
	awaited := missingIn(d.Whereabouts.Sightings(), nil) // any worker may have moved while the survey went from node to node
	awaited = slices.Compact(slices.Sorted(slices.Values(append(awaited, restart.awaited()...))))
	if len(awaited) == 0 {
		report(nil, nil)
	}
	for until := time.Now().Add(workerwire.ClaimGrace); len(awaited) > 0; {
		found, witnessed, missing := d.askForClaims(ctx, claimsRequest{Epochs: map[uint32]uint64{partition: epoch}})
		if ctx.Err() != nil {
			return
		}
		awaited = slices.DeleteFunc(slices.Clone(awaited), func(hub history.TaskHub) bool {
			return (!slices.Contains(missing, hub) || time.Now().After(until)) && !slices.Contains(restart.awaited(), hub)
		})
		news := append(d.adoptClaimable(found), d.adoptWitnessed(restart.beating(witnessed), nil)...)
		if report(news, awaited); len(awaited) > 0 {
			chans.Sleep(ctx, searchPause)
		}
	}
}

func (w *Runner) handleClaims(_ context.Context, from peer.NodeID, req claimsRequest) (claimsAnswer, error) {
	return w.claims(from, req), nil
}

// claims answers a leader's node.
func (w *Runner) claims(from peer.NodeID, req claimsRequest) claimsAnswer {
	asked := make(map[contract.AttemptID]bool)
	for _, id := range req.Attempts {
		asked[id] = true
	}
	inQuestion := func(id contract.AttemptID) bool {
		return asked[id] || len(asked) == 0 && id.Fence.Epoch < req.Epochs[id.Partition]
	}
	answer := claimsAnswer{Process: w.cfg.Process, Witnessed: w.cfg.witnessed(inQuestion)}
	w.mu.Lock()
	for partition, epoch := range req.Epochs {
		w.see(partition, epoch, from)
	}
	for _, id := range req.Attempts {
		if w.attempts[id].isOnWorker() {
			answer.Attempts = append(answer.Attempts, id)
		}
	}
	if len(req.Attempts) == 0 {
		for id, a := range w.attempts {
			if id.Fence.Epoch < req.Epochs[id.Partition] && a.task.ForGoWorker && a.isOnWorker() {
				answer.Attempts = append(answer.Attempts, id)
			}
		}
	}
	w.mu.Unlock()
	for partition := range req.Epochs {
		w.deliver(partition)
	}
	return answer
}

// isOnWorker reports whether an attempt runs on a worker of this node, or has its result from there. a may be
// nil. Call with the runner's mu held.
func (a *attempt) isOnWorker() bool {
	return a != nil && a.task.ForWorker && (a.result == nil || !a.result.Unclaimed)
}
