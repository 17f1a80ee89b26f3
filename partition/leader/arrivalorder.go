package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Code that tracks messages takes events, updates and timers in the order of its history. So that must be the order in
// which they have happened. See [partition.Record.TracksMessages].

// maxCaughtUp bounds the timers that fire before one message, because one entry stores them all.
const maxCaughtUp = 4096

func (m *message) isEventOrUpdate() bool {
	kind := m.Event.Body.Kind()
	return kind == history.KindEventRaised || kind == history.KindUpdateRequested
}

// catchUp fires the due timers of an instance before it gets a message. Timers lag after a change of leader, and
// while many are due. A late message must not overtake its deadline then.
func (ts *timers) catchUp(in *loadedInstance) error {
	if !in.record.TracksMessages() || in.record.Timers == 0 || in.noTimerBefore.After(ts.now) || !ts.mayLag() {
		return nil
	}
	due, err := ts.unfired(in)
	if err != nil || len(due) == 0 {
		return err
	}
	for _, t := range due {
		if m := ts.cfg.Meter; m != nil {
			m.Fired(ts.now.Sub(t.Due))
		}
		if err := ts.fire(in, t); err != nil {
			return err
		}
	}
	return ts.instances.store(in) // that deletes their rows, so they do not fire again
}

// mayLag reports whether any timer of the partition may be due.
func (ts *timers) mayLag() bool {
	if len(ts.heap) == 0 {
		return len(ts.behind) > 0 || !ts.allLoaded
	}
	return len(ts.behind) > 0 || !ts.heap[0].timer.Due.After(ts.now)
}

// unfired returns the due timers for which an instance has no message yet, the earliest first. It sets
// [loadedInstance].noTimerBefore for the others.
func (ts *timers) unfired(in *loadedInstance) (due []partition.Timer, err error) {
	waiting := in.messages
	if in.job != nil {
		waiting = slices.Concat(in.job.messages, waiting)
	}
	fired := make(map[int32]bool)
	for _, m := range waiting {
		if b, ok := m.Event.Body.(*history.TimerFired); ok {
			fired[b.TimerID] = true
		}
	}
	in.noTimerBefore = time.Time{}
	err = partition.ReadTimers(&ts.state, in.addr, func(id int32, at time.Time) bool {
		switch {
		case fired[id]:
		case !at.After(ts.now):
			due = append(due, partition.Timer{Due: at, Address: in.addr, Kind: partition.UserTimer, ID: id})
		case in.noTimerBefore.IsZero() || at.Before(in.noTimerBefore):
			in.noTimerBefore = at
		}
		return true
	})
	slices.SortStableFunc(due, func(a, b partition.Timer) int { return a.Due.Compare(b.Due) })
	if len(due) > maxCaughtUp {
		due, in.noTimerBefore = due[:maxCaughtUp], time.Time{}
	}
	return due, err
}

// noteArmed keeps [loadedInstance].noTimerBefore true.
func (ts *timers) noteArmed(t partition.Timer) {
	if in := ts.instances.loaded[api.InstanceRef{Hub: t.Address.Hub, ID: t.Address.ID}]; in != nil && t.Due.Before(in.noTimerBefore) {
		in.noTimerBefore = t.Due
	}
}

// reachInOrder shortens the reach of a look, so that only the one event for which the code asks can overtake others.
// more is set if that leaves events out.
func (in *loadedInstance) reachInOrder(reach int) (_ int, more bool) {
	found, overtakes := false, false
	for i, m := range in.messages[:reach] {
		switch {
		case !history.Finds(in.record.Looks.Last, m.Event):
			overtakes = overtakes || m.isEventOrUpdate() || m.isTimer()
		case found && overtakes:
			return i, true
		default:
			found = true
		}
	}
	return reach, false
}
