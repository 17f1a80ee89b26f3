package raftlog

import (
	"context"
	"crypto/rand"
	"time"

	"github.com/hashicorp/raft"
)

// reopenDelay is how long a leader waits after a failed Open or a lost leadership before
// it proposes the next Open, so that a lasting error does not make it spin.
const reopenDelay = 20 * time.Millisecond

// watchLeadership begins and ends leaderships as Raft elects and deposes this replica. It
// returns when the run ends.
//
// LeaderCh keeps only the newest change. That is enough: any change that arrives while
// the replica leads means that Raft deposed it at least once, so it ends the leadership.
func (run *raftRun) watchLeadership() {
	for {
		select {
		case <-run.ctx.Done():
			return
		case leads := <-run.raft.LeaderCh():
			for leads {
				leads = run.openEpoch()
			}
		}
	}
}

// openEpoch opens an epoch and leads in it until the leadership is over. It reports
// whether Raft still has this replica as the leader, or has it again.
func (run *raftRun) openEpoch() bool {
	g := run.group
	var n nonce
	_, _ = rand.Read(n[:]) // never fails
	pending := g.machine.expect(n)
	defer g.machine.setLeadership(nil)
	failed := make(chan struct{})
	open := run.apply(encodeOpen(n))
	run.spawn(func() {
		if open.Error() != nil {
			close(failed)
		}
	})
	select {
	case o := <-pending.opened:
		g.leaderships.Add(1)
		return run.lead(o)
	case <-failed:
		return run.stillLeads()
	case leads := <-run.raft.LeaderCh():
		return leads
	case <-run.ctx.Done():
		return false
	}
}

// lead calls the group's lead function and returns when the leadership is over. The
// result is that of openEpoch.
func (run *raftRun) lead(o opening) bool {
	g := run.group
	g.log.unsynced.ledTerm.Store(o.term)
	l := newLeadership(run, o)
	g.machine.setLeadership(l)
	g.host.cfg.Logger.Debug("became leader", "group", g.id, "epoch", l.epoch, "term", l.term)
	futures := make(chan handedProposal, maxQueuedProposals)
	run.spawn(func() { l.propose(run, futures) })
	run.spawn(func() { l.watch(futures) })
	ctx, cancel := context.WithCancel(run.ctx)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.leadFunc(ctx, l)
	}()
	again := run.stillLeads
	select {
	case leads := <-run.raft.LeaderCh():
		again = func() bool { return leads }
	case <-l.over:
	case <-done:
	case <-run.ctx.Done():
		again = func() bool { return false }
	}
	l.end(ErrLeadershipOver)
	cancel()
	<-done
	g.machine.setLeadership(nil)
	g.host.cfg.Logger.Debug("lost leadership", "group", g.id, "epoch", l.epoch, "cause", l.cause)
	return again()
}

// stillLeads waits for reopenDelay and reports whether Raft has this replica as the leader.
func (run *raftRun) stillLeads() bool {
	select {
	case <-time.After(reopenDelay):
		return run.raft.State() == raft.Leader
	case leads := <-run.raft.LeaderCh():
		return leads
	case <-run.ctx.Done():
		return false
	}
}
