package leader

import (
	"cmp"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/internal/private"
)

// advance releases the effects of the entries that were applied.
func (l *loop) advance() error {
	applied := l.cfg.Log.Applied()
	for len(l.inFlight) > 0 && l.inFlight[0].sequence <= applied {
		e := l.inFlight[0]
		l.inFlight[0] = nil
		l.inFlight = l.inFlight[1:]
		if err := l.readers.streamsApplied(&l.state, e, &l.stats); err != nil {
			return err
		}
		l.state.Forget(&e.Writes)
		l.readers.watchers.tell(e.Keys)
		took := max(l.uptime-e.proposedAt, 0)
		l.tempo.Committed(took, l.cfg.RoundTrip())
		if _, spaced := l.tempo.Spacing(false); !spaced { // otherwise each commit would hold the open entry back anew
			l.gathering.committed(e, took, l.uptime)
		}
		l.instances.runnable.pace.committed(e.proposedBytes, took, l.uptime)
		if m := l.cfg.Meter; m != nil {
			m.Committed(took, e.proposedBytes)
		}
		l.instances.runnable.pace.ration.committed(l.stats.Busy)
		for _, in := range e.instances {
			in.unapplied--
			in.trimTail()
			if in.unapplied == 0 {
				in.previous = nil
				if len(in.queries) > 0 || in.wantsTurn {
					l.instances.queue(in)
				}
				if in.entity != nil {
					in.entity.previous = nil
				}
			}
			l.instances.unloadIfIdle(in)
		}
		if err := l.release(e); err != nil {
			return err
		}
	}
	return nil
}

// release lets the effects of an entry happen.
func (l *loop) release(e *entry) error {
	if len(e.trends) > 0 {
		l.trends.add(e.trends, l.cfg.Clock())
	}
	// Waiters come first: when a caller hears that its start is recorded, its waiter must know
	// already if the instance has ended.
	for _, n := range e.notices {
		l.readers.waiters.tell(n)
		n.measure(l.cfg.Meter, l.cfg.HubMeter)
	}
	for _, a := range e.answers {
		a.to.done <- a.outcome
	}
	for _, r := range e.updateReplies {
		l.readers.replies.tell(r)
	}
	for _, r := range e.recorded {
		r.fn(r.err)
	}
	for _, a := range e.cancel {
		l.cfg.Dispatcher.Cancel(a.id, a.reason)
	}
	for _, a := range e.dispatch {
		l.activities.dispatch(a)
	}
	for _, n := range e.notices {
		if n.state.Status.Ended() {
			l.readers.replies.end(n.instance, n.started)
			l.retention.ended(n.state.Completed)
			l.bulkPurges.pacer.Earn(1)
		}
	}
	for _, s := range e.spans {
		s.Failure = private.Failure(s.Failure)
		l.cfg.Spans(s)
	}
	for _, fn := range e.after {
		fn()
	}
	for _, lane := range l.lanes.inLanes {
		if n, ok := e.received[lane]; ok {
			lane.answerRecorded(n, l.cut)
		}
	}
	for _, lane := range l.lanes.outLanes {
		n, ok := e.written[lane]
		if !ok {
			continue
		}
		if err := l.lanes.sendThrough(lane, n); err != nil {
			return err
		}
	}
	return nil
}

// failWaiting tells the callers and nodes that still wait for an entry or a turn that this node
// no longer leads. A node that heard nothing would keep its result for ever.
func (l *loop) failWaiting() {
	fail := func(messages []*message) {
		for _, m := range messages {
			if m.recorded != nil {
				m.recorded(api.ErrNotLeading)
			}
			if m.attempt != nil {
				for _, recorded := range m.attempt.duplicates {
					recorded(api.ErrNotLeading)
				}
			}
		}
	}
	l.cfg.Memory.Instances.Give(l.instances.reported)
	byName := func(a, b *loadedInstance) int {
		return cmp.Or(cmp.Compare(a.ref.Hub, b.ref.Hub), cmp.Compare(a.ref.ID, b.ref.ID))
	}
	for _, in := range slices.SortedFunc(maps.Values(l.instances.loaded), byName) {
		fail(in.messages)
		if in.job != nil {
			fail(in.job.messages)
		}
	}
	for _, e := range append(l.inFlight, l.state.open) {
		for _, r := range e.recorded {
			r.fn(api.ErrNotLeading)
		}
	}
	l.streamWrites.end()
	for _, request := range l.activities.recovery.afterSurvey {
		request.fail()
	}
	for _, lane := range l.lanes.inLanes {
		for _, call := range lane.calls {
			call.done(LaneAnswer{}, api.ErrNotLeading)
		}
		for _, d := range lane.held {
			d.fail()
		}
	}
}
