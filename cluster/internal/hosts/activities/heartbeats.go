package activities

import (
	"context"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/partition/leader"
)

// A runner sends the heartbeats of its attempts to their leaders. The runner itself notices if
// an attempt is silent for too long. Leaders save progress, and say which attempts are not
// wanted any more.

var methodHeartbeats = rpc.Declare[heartbeatsMessage, heartbeatsAnswer]("activity/heartbeats", rpc.Msgpack)

// heartbeatEvery is the shortest time between two heartbeats of an attempt that a leader gets.
const heartbeatEvery = time.Second

// heart is the newest heartbeat of an attempt. The runner's mu guards it.
type heart struct {
	progress history.Payload // the newest progress that the leader may not know; nil: none
	next     time.Time       // the earliest time of the next heartbeat to the leader
}

// heartbeatsMessage tells a leader which attempts are alive.
type heartbeatsMessage struct {
	Partition uint32
	All       []contract.Heartbeat
}

// heartbeatsAnswer says which of them are not wanted any more.
type heartbeatsAnswer struct {
	Epoch    uint64 // of the leader that answers
	Unwanted []contract.AttemptID
}

// beat notes a heartbeat of an attempt.
func (w *Runner) beat(a *attempt, progress history.Payload) {
	w.mu.Lock()
	if a.result == nil && !w.stopped {
		if progress != nil {
			a.heart.progress = progress
		}
		w.beating[a.task.Attempt] = a
	}
	w.mu.Unlock()
	chans.Signal(w.beats)
}

// longestRest is how long tellHeartbeats waits if no heartbeat is due.
const longestRest = time.Hour

// tellHeartbeats sends heartbeats to leaders until ctx ends.
func (w *Runner) tellHeartbeats(ctx context.Context) {
	timer := time.NewTimer(longestRest)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.beats:
		case <-timer.C:
		}
		due, next := w.dueHeartbeats(time.Now())
		for partition, all := range due {
			w.cfg.Tasks.Go(func() { w.sendHeartbeats(partition, all) })
		}
		if next == longestRest {
			next = idle.Of(ctx).Stretch(next)
		}
		timer.Reset(next)
	}
}

// dueHeartbeats takes the heartbeats that are due, one message for each partition, and returns
// when there may be more.
func (w *Runner) dueHeartbeats(now time.Time) (due map[uint32][]contract.Heartbeat, next time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	next = longestRest
	due = make(map[uint32][]contract.Heartbeat)
	bytes := make(map[uint32]int)
	for id, a := range w.beating {
		p := w.partitions[id.Partition]
		switch {
		case p.telling: // tellHeartbeats wakes up when that has ended
		case a.heart.next.After(now):
			next = min(next, a.heart.next.Sub(now))
		case len(due[id.Partition]) < resultBatch && bytes[id.Partition] < resultBatchBytes:
			due[id.Partition] = append(due[id.Partition], contract.Heartbeat{Attempt: id, Progress: a.heart.progress})
			bytes[id.Partition] += len(a.heart.progress)
			a.heart.next = now.Add(heartbeatEvery)
			a.heart.progress = nil
			delete(w.beating, id)
		default:
			next = 0 // the rest comes in the next message
		}
	}
	for partition := range due {
		w.partitions[partition].telling = true
	}
	return due, next
}

// sendHeartbeats sends heartbeats to a leader. It keeps progress that the leader did not save,
// unless there is newer progress.
func (w *Runner) sendHeartbeats(partition uint32, all []contract.Heartbeat) {
	answer, err := w.askHeartbeats(partition, all)
	w.mu.Lock()
	p := w.partitions[partition]
	p.telling = false
	if err != nil {
		for _, h := range all {
			if a := w.attempts[h.Attempt]; a != nil && a.result == nil {
				if a.heart.progress == nil {
					a.heart.progress = h.Progress
				}
				w.beating[h.Attempt] = a
			}
		}
	}
	trusted := err == nil && answer.Epoch >= p.epoch
	answer.Unwanted = append(answer.Unwanted, w.falseClaims(all, answer.Epoch)...)
	w.mu.Unlock()
	if trusted {
		for _, id := range answer.Unwanted {
			w.cancelAttempt(id, "")
		}
	}
	chans.Signal(w.beats)
}

func (w *Runner) askHeartbeats(partition uint32, all []contract.Heartbeat) (answer heartbeatsAnswer, err error) {
	ctx, cancel := context.WithTimeout(w.cfg.Ctx, resultPatience)
	defer cancel()
	if l, epoch := w.cfg.Leaders.Here(partition); l != nil {
		unwanted, err := askLeader(ctx, l, all)
		return heartbeatsAnswer{epoch, unwanted}, err
	}
	w.mu.Lock()
	owner := w.partitions[partition].owner
	w.mu.Unlock()
	to, known := w.cfg.Leaders.Find(partition)
	if !known || to == w.cfg.Self {
		to = owner
	}
	if to == w.cfg.Self {
		return answer, rpc.ErrNotHere
	}
	return methodHeartbeats.Call(ctx, w.leaderCaller(partition), to, heartbeatsMessage{partition, all})
}

// askLeader passes heartbeats to a leader on this node and waits for its answer.
func askLeader(ctx context.Context, l *leader.Leader, all []contract.Heartbeat) ([]contract.AttemptID, error) {
	type said struct {
		unwanted []contract.AttemptID
		err      error
	}
	answered := make(chan said, 1)
	l.Heartbeats(all, func(unwanted []contract.AttemptID, err error) { answered <- said{unwanted, err} })
	select {
	case s := <-answered:
		return s.unwanted, s.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// handleHeartbeats takes heartbeats from another node.
func (d *Dispatcher) handleHeartbeats(ctx context.Context, _ peer.NodeID, message heartbeatsMessage) (heartbeatsAnswer, error) {
	l, epoch := d.cfg.Leaders.Here(message.Partition)
	if l == nil {
		return heartbeatsAnswer{}, d.cfg.Leaders.NotHere(message.Partition)
	}
	unwanted, err := askLeader(ctx, l, message.All)
	if err != nil {
		return heartbeatsAnswer{}, err
	}
	return heartbeatsAnswer{epoch, unwanted}, nil
}
