package workers

import (
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// Slow attempts of activities have witnesses, too. If the node of an attempt is gone, its worker gets the
// grace of one that has disconnected, and each heartbeat renews that. A leader finds the attempt in its search (package
// activities), and a witness brings it the result.

// slowAttempt is an attempt that a worker has had for [slowOperations].
type slowAttempt struct {
	Token   string
	Attempt contract.AttemptID
	Ran     time.Duration
	Left    time.Duration // of its timeout; 0: none runs
	Grace   time.Duration
}

// witnessedAttempt is a slow attempt on another node.
type witnessedAttempt struct {
	slowAttempt
	node    peer.NodeID
	process uint64
	listed  time.Time
	gone    time.Time // since when its node is; zero: it is alive
	beat    time.Time // its last heartbeat
}

// HasWitnesses reports whether slow attempts outlive their node.
func (p *Pool) HasWitnesses() bool { return !p.cfg.Dev }

// leavesToWitnesses reports whether this node stops, and has waited for its activities. It may not get another
// result recorded.
func (p *Pool) leavesToWitnesses() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closing && p.HasWitnesses()
}

// listAttempts reports whether the list has changed. Call with the pool's mutex held.
func (s *slowWork) listAttempts() bool {
	p := s.pool
	if !p.HasWitnesses() {
		return false
	}
	var slow []*lease
	for _, l := range p.allLinks() {
		for le := range l.activitiesInOrder {
			if !le.wanted() {
				continue
			}
			if s.watch(); le.sent && time.Since(le.began) >= slowOperations {
				slow = append(slow, le)
			}
		}
	}
	slices.SortFunc(slow, byAge)
	before := s.attempts
	s.attempts = nil
	for _, le := range slow[:min(len(slow), maxSlowRuns)] {
		a := slowAttempt{Token: le.token, Attempt: le.activity.Attempt, Ran: time.Since(le.began), Grace: p.Grace()}
		if le.withdrawal != nil {
			a.Left = max(time.Until(le.deadline), 1)
		}
		if le.heartbeat != nil {
			a.Grace = min(a.Grace, max(le.heartbeatTimeout, beatGrace))
		}
		s.attempts = append(s.attempts, a)
	}
	return !slices.EqualFunc(before, s.attempts, func(a, b slowAttempt) bool {
		return a.Token == b.Token && a.Grace == b.Grace && (a.Left == 0) == (b.Left == 0)
	})
}

func tokenOf(id contract.AttemptID) history.AttemptToken {
	return history.AttemptToken{Hub: id.Hub, Instance: id.Instance, Execution: id.Execution, TaskID: id.TaskID, Fence: id.Fence}
}

// witnessAttempts is [Directory.witness] for attempts. Call with mu held.
func (d *Directory) witnessAttempts(r roster) {
	maps.DeleteFunc(d.attempts, func(_ history.AttemptToken, w *witnessedAttempt) bool { return w.process == r.Process })
	for _, a := range r.SlowAttempts {
		d.attempts[tokenOf(a.Attempt)] = &witnessedAttempt{slowAttempt: a, node: r.Node, process: r.Process, listed: time.Now()}
	}
}

// limitAttempts begins the grace of the attempts whose node is gone, and forgets old ones. Call with mu held.
func (d *Directory) limitAttempts(alive map[peer.NodeID]uint64) {
	for t, w := range d.attempts {
		if alive[w.node] == w.process {
			w.gone = time.Time{}
		} else if w.gone.IsZero() {
			w.gone = time.Now()
		} else if w.left() <= 0 {
			delete(d.attempts, t)
		}
	}
}

// left returns for how long a leader should wait for an attempt whose node it does not reach. At its timeout the
// attempt is lost, and does not fail: its worker may have died with the node, or may not be able to answer.
func (w *witnessedAttempt) left() time.Duration {
	left := w.Grace
	if !w.gone.IsZero() {
		left -= min(time.Since(w.gone), time.Since(w.beat))
	}
	if w.Left > 0 {
		left = min(left, w.Left-time.Since(w.listed))
	}
	return left
}

// Witnessed returns the matching attempts on other nodes for which a leader should wait.
func (d *Directory) Witnessed(match func(contract.AttemptID) bool) (all []local.Witnessed) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.attempts {
		if left := w.left(); left > 0 && match(w.Attempt) {
			all = append(all, local.Witnessed{Attempt: w.Attempt, Node: w.node, NodeProcess: w.process, Left: left, Beats: time.Since(w.beat) < w.Grace})
		}
	}
	return all
}

// noteBeat notes a heartbeat, if this node is a witness of the attempt. After a restart, that makes it one.
func (wt *witness) noteBeat(t history.AttemptToken) {
	d := wt.directory
	d.mu.Lock()
	defer d.mu.Unlock()
	w := d.attempts[t]
	if w == nil && len(d.attempts) < maxClaims {
		if w = d.newClaim(t); w != nil {
			w.Grace, d.attempts[t] = wt.pool.Grace(), w
		}
	}
	if w != nil {
		w.beat = time.Now()
	}
}

// attemptOf returns the witnessed attempt that an answer is for, or nil.
func (d *Directory) attemptOf(a Answer) *witnessedAttempt {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, w := range d.attempts {
		if !w.isClaim() && w.Token == a.Token && w.Attempt.Hub == a.From.Hub {
			return w
		}
	}
	return d.claimOf(a)
}

// takeResult is [witness.take] for an activity.
func (wt *witness) takeResult(a Answer) bool {
	d := wt.directory
	w := d.attemptOf(a)
	if w == nil {
		return false
	}
	m, answers := a.Message.(*durabletask.ActivityResponse)
	result := contract.ActivityResult{Attempt: w.Attempt, Node: string(w.node), OnWorker: true, Lost: !answers, Ran: w.Ran + time.Since(w.listed)}
	if answers {
		if id := history.InstanceID(m.GetInstanceId()); id != "" && id != w.Attempt.Instance {
			return false
		}
		result.Result, result.Failure = outcomeIn(m)
	}
	if !wt.cfg.TakeResult(result, w.isClaim()) {
		return false
	}
	d.mu.Lock() // only now: a leader must find either the attempt or its result
	defer d.mu.Unlock()
	delete(d.attempts, tokenOf(w.Attempt))
	return true
}
