package raftlog

import (
	"context"
	"sync"
	"time"
)

// heartbeats makes all groups that a host leads send their heartbeats at the same
// moments, so that they share frames, system calls and wake-ups. hashicorp/raft sends the
// heartbeats of each group and follower at random times, which was most of the work of an
// idle cluster (bench/README.md).
//
// Raft waits at most 1/5 of the heartbeat timeout after each answer. Our moments are 1/4
// of the timeout apart, so a heartbeat that was answered in time misses none, and a
// follower hears from its leader four times before it would start an election.
type heartbeats struct {
	every  time.Duration
	origin time.Time // one of the moments

	mu   sync.Mutex    // guards next
	next chan struct{} // closed at the next moment; nil while no heartbeat waits
}

// heartbeatsPerTimeout is how many moments there are in a heartbeat timeout.
const heartbeatsPerTimeout = 4

func newHeartbeats(heartbeatTimeout time.Duration) *heartbeats {
	every, now := heartbeatTimeout/heartbeatsPerTimeout, time.Now()
	// Nodes whose clocks agree get the same moments, and wake up once to send and to answer.
	// Truncate alone would drop the monotonic clock.
	return &heartbeats{every: every, origin: now.Add(-now.Sub(now.Truncate(every)))}
}

// wait returns true at the next moment, or false when ctx ends.
func (h *heartbeats) wait(ctx context.Context) bool {
	h.mu.Lock()
	if h.next == nil {
		next := make(chan struct{})
		h.next = next
		time.AfterFunc(h.every-time.Since(h.origin)%h.every, func() {
			h.mu.Lock()
			h.next = nil
			h.mu.Unlock()
			close(next)
		})
	}
	next := h.next
	h.mu.Unlock()
	select {
	case <-next:
		return true
	case <-ctx.Done():
		return false
	}
}

// skipHeartbeatPauses makes Raft hand over its next heartbeats as soon as the last ones are
// answered. They still wait for the next moment. Otherwise Raft pauses for a random time, and
// each group and follower wakes the process with a timer of its own.
//
// VerifyLeader ends that pause. Only one call is under way, so Raft's queue cannot fill up.
func (run *raftRun) skipHeartbeatPauses() {
	for {
		select {
		case <-run.ctx.Done():
			return
		case <-run.beat:
			// An error says that this replica no longer leads, which watchLeadership handles.
			_ = releaseOn(run.raft.VerifyLeader(), run.stopped).Error()
		}
	}
}
