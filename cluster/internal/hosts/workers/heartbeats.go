package workers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/peer"
)

// The protocol has no heartbeats, so an attempt sends them with its token, to any node. That node renews the lease
// itself, without the leader: a failover must not make attempts look dead.

// beatPatience is how long a node may take to renew a lease.
const beatPatience = time.Second

// beatGrace is how long a heartbeat keeps an attempt on a worker that has disconnected.
const beatGrace = 5 * time.Second

// KeepAlive renews the lease of an attempt until stop is called, because an attempt that waits for the cluster cannot
// send its next heartbeat. It does nothing for an attempt that no worker has. stop waits for the last renewal.
func (p *Pool) KeepAlive(t history.AttemptToken) (stop func()) {
	stopped, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			began, limit := time.Now(), p.renewAnywhere(t)
			if limit == 0 {
				return
			}
			select {
			case <-time.After(max(min(limit/4, stopGrace/2), 10*time.Millisecond)): // the worker may be stopping
			case <-stopped:
				if time.Since(began) > limit/20 {
					p.renewAnywhere(t)
				}
				return
			}
		}
	}()
	return func() {
		close(stopped)
		<-done
	}
}

// renewAnywhere is [Pool.renew] on whichever node has the lease. The token does not name it.
func (p *Pool) renewAnywhere(t history.AttemptToken) time.Duration {
	if limit, _ := p.renew(p.cfg.Ctx, p.cfg.Self, t); limit > 0 {
		return limit
	}
	nodes := p.directory.otherNodes(t.Hub)
	if p.HasWitnesses() { // this node is none if it has restarted
		nodes = slices.DeleteFunc(slices.Collect(maps.Keys(p.cfg.Processes())), func(node peer.NodeID) bool { return node == p.cfg.Self })
	}
	limits := make(chan time.Duration, len(nodes))
	for _, node := range nodes {
		go func() {
			limit, err := methodRenew.Call(p.cfg.Ctx, p.cfg.RPC.Within(beatPatience), node, t)
			if err != nil { // the next heartbeat tries again
				p.cfg.Log.Debug("failed to pass a heartbeat on", "to", node, "instance", string(t.Instance), "error", err)
			}
			limits <- limit
		}()
	}
	for range nodes {
		if limit := <-limits; limit > 0 {
			return limit
		}
	}
	return 0
}

// renew notes a heartbeat of an attempt, and returns how long it may now be silent; 0 if no worker of this node has it.
func (p *Pool) renew(_ context.Context, _ peer.NodeID, t history.AttemptToken) (time.Duration, error) {
	p.witness.noteBeat(t)
	p.mu.Lock()
	defer p.mu.Unlock()
	leases := func(id int32) []*lease { return p.byKey[itemKey{t.Hub, history.ActivityWork, t.Instance, id}] }
	for _, le := range slices.Concat(leases(t.TaskID), leases(uniqueTaskID(t.Execution, t.TaskID))) {
		if id := le.activity.Attempt; id.Fence != t.Fence || id.Execution != t.Execution || !le.mayAct() {
			continue
		}
		if le.renewed = time.Now(); !le.wanted() { // it only keeps the grace of a worker that stops
			continue
		}
		b := &le.link.backlog
		b.newestAnswered = max(b.newestAnswered, le.number) // so the earlier items have begun, too
		p.startTimeouts(le.link)
		p.awaitHeartbeat(le)
		if limit := le.heartbeatTimeout; limit > 0 {
			return limit, nil
		}
		return le.patience, nil
	}
	return 0, nil
}

// stillBeats reports whether an attempt goes on although its worker has disconnected. Earlier heartbeats do not
// count, so they do not delay the attempts of a worker that was killed.
func (p *Pool) stillBeats(le *lease) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return le.renewed.After(le.link.disconnected) && time.Since(le.renewed) < beatGrace
}

// noteIfBegun starts the timeouts of an attempt that has begun. Call with mu held.
func (p *Pool) noteIfBegun(le *lease) {
	if le.activity == nil || !le.wanted() || !le.link.hasBegun(le) {
		return
	}
	p.startTimeout(le)
	if le.heartbeatTimeout > 0 && le.heartbeat == nil && promisesHeartbeats(le.activity) {
		p.awaitHeartbeat(le)
	}
}

// promisesHeartbeats reports whether tags have set an attempt's heartbeat timeout. With one from Go code, the SDKs
// show the activity no token, so that timeout begins only with a heartbeat.
func promisesHeartbeats(task *contract.ActivityTask) bool {
	return task.Options.Envelope || task.Tags["reprise.heartbeat-timeout"] != ""
}

// awaitHeartbeat lets the time of an attempt count from now. Call with mu held.
func (p *Pool) awaitHeartbeat(le *lease) {
	le.since, le.begun = time.Now(), true
	switch {
	case le.heartbeat != nil:
		le.heartbeat.Reset(le.heartbeatTimeout)
	case le.heartbeatTimeout > 0:
		le.heartbeat = time.AfterFunc(le.heartbeatTimeout, func() { p.failIfSilent(le) })
	}
}

// failIfSilent fails an attempt, unless a heartbeat has come just now.
func (p *Pool) failIfSilent(le *lease) {
	p.mu.Lock()
	if time.Since(le.since) < le.heartbeatTimeout {
		p.mu.Unlock()
		return
	}
	p.unlockAndWithdraw(le, &history.Failure{Type: history.FailureTimeout, Code: reprise.ErrTimeout.ErrorCode(),
		Message: fmt.Sprintf("attempt %d of activity %q sent no heartbeat for longer than %v", le.activity.Number, le.activity.Name, le.heartbeatTimeout)})
}
