package activities

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// An attempt that is sent to a dead node may have begun, for all that its leader knows. If it runs at most once, it then
// fails. So a node that may be dead gets no work until its process answers, and what has not left yet goes back to its leader.

const (
	// freshAnswer is how long an answer shows that a node is alive. A node that loses its power resets no connection.
	freshAnswer = 250 * time.Millisecond
	// avoidPause is the time between two questions to a node that is avoided.
	avoidPause = 200 * time.Millisecond
)

// liveness is what the dispatcher knows of the process of another node.
type liveness struct {
	avoided  bool
	asking   bool      // a goroutine waits for its answer
	answered time.Time // when it last did
}

// Avoid gives a node no work, because its process may be gone. Call [Dispatcher.AwaitAnswer] to end that.
func (d *Dispatcher) Avoid(node peer.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if t := d.targets[node]; t != nil && node != d.cfg.Self {
		t.avoided = true
	}
}

// AwaitAnswer asks an avoided node until it answers, and then gives it work again. It also returns when the node has
// left or has a new process, and if another call asks already.
func (d *Dispatcher) AwaitAnswer(node peer.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	t := d.targets[node]
	if t == nil || t.asking {
		return
	}
	for t.asking = true; t.avoided && d.targets[node] == t && d.cfg.Ctx.Err() == nil; {
		d.mu.Unlock()
		if d.answers(t) {
			d.mu.Lock()
			t.avoided = false
			d.mu.Unlock()
			d.tellRoom()
		} else {
			chans.Sleep(d.cfg.Ctx, avoidPause)
		}
		d.mu.Lock()
	}
	t.asking = false
}

// answers reports whether the known process of a node answers a question. A new one would refuse attempts as spent.
func (d *Dispatcher) answers(t *target) bool {
	answer, err := methodClaims.Call(d.cfg.Ctx, rpc.CallerFunc(d.cfg.insist), t.name, claimsRequest{})
	if err != nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if answer.Process != t.process {
		return false
	}
	t.answered = time.Now()
	return true
}

// lostContact avoids a node that has not answered. Call it from one of the node's tasks.
func (d *Dispatcher) lostContact(t *target) {
	d.Avoid(t.name)
	d.cfg.Tasks.Go(func() { d.AwaitAnswer(t.name) })
}

// mustAnswerFirst reports whether the queue of a node is worth a question before it is sent. Call with mu held.
func (t *target) mustAnswerFirst() bool {
	return time.Since(t.answered) > freshAnswer && slices.ContainsFunc(t.queue, func(task contract.ActivityTask) bool {
		return task.Options != nil && task.Options.AtMostOnce
	})
}

// recall empties the queue of a node, and returns the attempts for [Dispatcher.tellRefused]. Call with mu held.
func (d *Dispatcher) recall(t *target) (ids []contract.AttemptID) {
	d.unqueue(t, func(id contract.AttemptID) bool {
		d.drop(id)
		ids = append(ids, id)
		return true
	})
	return ids
}

// tellRefused tells leaders that attempts have certainly not begun.
func (d *Dispatcher) tellRefused(ids []contract.AttemptID) {
	d.tellLeaders(ids, (*leader.Leader).AttemptsRefused)
}

// whyAvoided says why a node gets no work; empty if it does.
func (t *target) whyAvoided() string {
	if t.avoided {
		return "node " + string(t.name) + " does not answer"
	}
	return ""
}
