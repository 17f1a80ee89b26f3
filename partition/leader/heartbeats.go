package leader

import (
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// Heartbeats takes the heartbeats of attempts that run on one node. It does not block.
//
// done is called once, from any goroutine. It gets those attempts that are no longer needed,
// when the progress of the others is committed. After an error, the node sends the
// heartbeats again, to the leader of that time.
func (l *Leader) Heartbeats(all []contract.Heartbeat, done func(unwanted []contract.AttemptID, err error)) {
	done = once(&l.callbacks, done)
	if err := l.loop.inputs.push(&heartbeats{all, done}, resultInputs); err != nil {
		done(nil, err)
	}
}

// heartbeats is an input: which attempts still run on a node.
type heartbeats struct {
	all  []contract.Heartbeat
	done func(unwanted []contract.AttemptID, err error)
}

func (h *heartbeats) fail() { h.done(nil, api.ErrNotLeading) }

func (h *heartbeats) handle(l *loop) error {
	var unwanted []contract.AttemptID
	wrote := false
	for _, beat := range h.all {
		id := beat.Attempt
		if id.Fence.Epoch > l.epoch || id.Fence.Epoch < l.epoch && l.activities.recovery.surveys(id.Hub) && l.activities.runningAttempt(id) == nil {
			continue // it belongs to a newer leader, or the survey may find it; it beats again
		}
		l.readers.attempts.noteSign(id, l.now)
		a := l.activities.runningAttempt(id)
		switch {
		case a == nil:
			unwanted = append(unwanted, id)
		case a.takesProgress(beat.Progress):
			l.activities.recordHeartbeat(a, beat.Progress)
			wrote = true
		}
	}
	if len(unwanted) == 0 && !wrote {
		h.done(nil, nil)
		return nil
	}
	e := l.state.open
	e.needed = true
	e.recorded = append(e.recorded, resultNotice{func(err error) {
		if err != nil {
			unwanted = nil
		}
		h.done(unwanted, err)
	}, nil})
	return nil
}

// recordHeartbeat records that an attempt still runs, and its progress unless that is nil.
func (ac *activities) recordHeartbeat(a *attempt, progress history.Payload) {
	ac.timers.addAll(partition.RecordHeartbeat(&ac.state, a.instance.addr, a.id.TaskID, a.row, progress, ac.now))
}

// saveProgress records the progress that came with the result of an attempt.
func (ac *activities) saveProgress(a *attempt, progress history.Payload) {
	if a.takesProgress(progress) {
		ac.recordHeartbeat(a, progress)
	}
}

// takesProgress reports whether to save progress that a node has sent apart from the attempt's items. After a
// checkpoint, that would not fit the items that stay.
func (a *attempt) takesProgress(progress history.Payload) bool {
	return progress != nil && len(progress) <= history.MaxProgressBytes && !a.row.Checkpoints(a.id.Fence)
}
