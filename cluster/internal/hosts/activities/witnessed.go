package activities

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// A worker of the Durable Task protocol cannot claim its attempts at another node. Instead, the other nodes are
// witnesses of the slow ones (package workers). A search lasts as long as a witness says, and a witness takes the result.

// witnessed returns the matching attempts of which this node is a witness. Call it before you look at the runner's
// attempts, because a result moves there.
func (c *Config) witnessed(match func(contract.AttemptID) bool) []local.Witnessed {
	if c.Witnessed == nil {
		return nil
	}
	return c.Witnessed(match)
}

// mayHaveWitnesses reports whether an attempt that is not claimable is worth a search.
func (d *Dispatcher) mayHaveWitnesses(a *dispatched) bool {
	return a.forWorker && a.taken && d.cfg.HasWitnesses
}

// prolong lets a search last as long as the witnesses of its attempt say. After the first word, only heartbeats count:
// a witness may still reach the node that this one has lost.
func (s *search) prolong(witnesses []local.Witnessed) {
	first := s.until.IsZero()
	for _, w := range witnesses {
		if until := time.Now().Add(w.Left); (first || w.Beats) && until.After(s.until) {
			s.until = until
		}
	}
}

// adoptWitnessed begins a search for each attempt whose node has not answered a survey, and returns these attempts.
// answered has the processes that have.
func (d *Dispatcher) adoptWitnessed(all []local.Witnessed, answered []uint64) (ids []contract.AttemptID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range all {
		if id := w.Attempt; d.attempts[id] == nil && !slices.Contains(answered, w.NodeProcess) {
			d.attempts[id] = &dispatched{forWorker: true, work: history.Work{Hub: id.Hub}}
			d.beginSearch(id, &search{node: w.Node})
			ids = append(ids, id)
		}
	}
	return ids
}

// restartGrace is the time after a restart of all nodes in which workers may bring attempts that no node knows.
type restartGrace struct {
	hubs  []history.TaskHub
	until time.Time
}

// restartGraceOf returns what the answers to a survey say. One node that has kept running ends the grace: it is a
// witness, and the death of a single node must not hold back all that waits.
func restartGraceOf(answers []surveyAnswer) *restartGrace {
	var g restartGrace
	for _, a := range answers {
		if a.Process == 0 { // it has not answered
			continue
		}
		if until := time.Now().Add(a.GraceLeft); g.until.IsZero() || until.Before(g.until) {
			g.until = until
		}
		g.hubs = append(g.hubs, a.Awaited...)
	}
	return &g
}

// awaited returns the task hubs that are within the grace. g may be nil.
func (g *restartGrace) awaited() []history.TaskHub {
	if g == nil || !time.Now().Before(g.until) {
		return nil
	}
	return g.hubs
}

// beating returns the attempts of the awaited task hubs that send heartbeats.
func (g *restartGrace) beating(witnessed map[contract.AttemptID][]local.Witnessed) (all []local.Witnessed) {
	for id, witnesses := range witnessed {
		if i := slices.IndexFunc(witnesses, func(w local.Witnessed) bool { return w.Beats }); i >= 0 && g != nil && slices.Contains(g.hubs, id.Hub) {
			all = append(all, witnesses[i])
		}
	}
	return all
}

// TakeResult keeps the result of an attempt that another node has given to a worker, until a leader has recorded or
// refused it. It returns false if this node sends nothing any more, or has no room for another claim.
func (w *Runner) TakeResult(result contract.ActivityResult, claimed bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if id := result.Attempt; !w.stopped && w.attempts[id] == nil {
		a := &attempt{task: contract.ActivityTask{Attempt: id, ForWorker: true}, result: &result, cancel: func(error) {}}
		if claimed {
			if w.lent.claimedBytes[id.Hub]+claimBytes(&a.task) > maxClaimedBytes {
				return false
			}
			a.claimed = time.Now()
			w.lent.claimedBytes[id.Hub] += claimBytes(&a.task)
			w.lent.endedClaims++
		}
		w.attempts[id] = a
		w.lent.ended++
		w.memory.set(&a.charge, 0, resultBytes(&result))
		w.see(id.Partition, 0, "").add(a)
		w.cfg.Tasks.Go(func() { w.deliver(id.Partition) }) // under mu, so that it comes before the node waits for its tasks
	}
	return !w.stopped
}
