package leader

import (
	"context"
	"time"
)

// An intent is committed before a node has its attempt; see atmostonce.go. If the leadership ends in between,
// the next leader must fail an activity that has never begun. A planned change of the leader avoids that.

// handsOver reports whether no attempt may begin, and all that wait need their notes; see notbegun.go.
func (ac *activities) handsOver() bool { return ac.holds.Load() > 0 }

const (
	// settleTimeout bounds the wait for intents. A slow log or a silent node must not keep a bad leader in place.
	settleTimeout = 500 * time.Millisecond
	settlePause   = 2 * time.Millisecond
)

// HoldAttempts begins no attempt of an activity until release is called. It waits a moment until each attempt either
// runs on a node, or is recorded as not begun. Call it before a planned end of the leadership.
func (l *Leader) HoldAttempts(ctx context.Context) (release func()) {
	holds := &l.loop.activities.holds
	holds.Add(1)
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	for l.hasOpenIntents(ctx) {
		time.Sleep(settlePause) // no input tells the loop that a node has taken an attempt
	}
	return func() {
		holds.Add(-1)
		l.CapacityFreed()
	}
}

// hasOpenIntents reports whether it is worth waiting for an intent. It is not if ctx or the leadership has ended.
func (l *Leader) hasOpenIntents(ctx context.Context) bool {
	check := make(intentCheck, 1)
	if l.loop.inputs.push(check, requestInputs) != nil {
		return ctx.Err() == nil // the queue is full
	}
	open, err := receive(ctx, check, l.loop.readers.ended)
	return err == nil && open
}

// intentCheck is an input. It gets true if an attempt has an intent or lacks its note, and no node has taken it yet.
// A local attempt counts until its outcome is recorded.
type intentCheck chan bool

func (c intentCheck) fail() { c <- false }

func (c intentCheck) handle(l *loop) error {
	all := l.activities.handsOver() && !l.holdsAttempts() && !l.paused
	open := all && l.activities.notes.unnoted.bytes > 0
	for _, in := range l.instances.loaded {
		open = open || all && in.runsLocal()
		for _, a := range in.attempts {
			open = open || a.recordingIntent || a.state == attemptRunning && (all || a.hasIntent()) && l.cfg.Dispatcher.Node(a.id) == "" ||
				all && a.state == attemptCommitting && l.activities.notes.needsNote(a)
		}
	}
	l.whenCommitted(func() { c <- open }) // also an intent that was withdrawn
	return nil
}
