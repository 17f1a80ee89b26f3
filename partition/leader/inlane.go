package leader

import (
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// inLane receives the messages of another partition. A message is recorded when a turn takes
// it or when it is stored in an inbox. A proposed entry has no gaps: if it records one
// message, then also all earlier ones. So one number says how far the lane is recorded.
type inLane struct {
	from      uint32
	received  uint64     // the number of the last message that was received
	waiting   []*message // received messages that no proposed entry records, in order
	bytes     int        // of those in waiting
	newest    uint64     // the highest number that an entry records, perhaps the open one
	written   uint64     // recorded up to here when all entries are applied
	committed uint64     // recorded up to here by applied entries
	calls     []laneCall
	held      []*laneDelivery // wait for the next round of the [pace], in order
	usage     usage
}

// laneCall is a [Leader.Deliver] call that waits until its messages are recorded.
type laneCall struct {
	through uint64       // the number of its last message
	full    []FullEntity // the full entities among those that it signals
	done    func(LaneAnswer, error)
}

// maxLaneCalls bounds the calls of one lane that wait.
const maxLaneCalls = 64

// inLane returns the lane from a partition.
func (ls *lanes) inLane(from uint32) (*inLane, error) {
	for _, lane := range ls.inLanes {
		if lane.from == from {
			return lane, nil
		}
	}
	l, err := partition.ReadInLane(&ls.state, ls.cfg.Partition, from)
	if err != nil {
		return nil, err
	}
	ls.instances.runnable.pace.usedUp = true // the share of each lane shrinks, so one may have had it already
	lane := &inLane{from: from, received: l.Received, written: l.Received, committed: l.Received}
	ls.inLanes = append(ls.inLanes, lane)
	return lane, nil
}

// Deliver takes a run of messages from another partition. It does not block. done is called
// once, from any goroutine, with the number up to which the lane is recorded and committed.
// If it is lower than the number of the run's last message, the sender sends the rest again.
// After an error ([api.ErrOverloaded], [api.ErrNotLeading]), it sends the whole run again.
func (l *Leader) Deliver(run LaneRun, done func(LaneAnswer, error)) {
	done = once(&l.callbacks, done)
	if err := l.loop.inputs.push(&laneDelivery{LaneRun: run, done: done}, laneInputs); err != nil {
		done(LaneAnswer{}, err)
	}
}

// laneDelivery is an input: messages of another partition, or a question about full entities.
type laneDelivery struct {
	LaneRun
	done func(LaneAnswer, error)
	full []FullEntity // among those that the messages have signaled so far
}

func (d *laneDelivery) fail() { d.done(LaneAnswer{}, api.ErrNotLeading) }

func (d *laneDelivery) handle(l *loop) error {
	if l.mustCut(d.Cut, d) {
		return nil
	}
	lane, err := l.lanes.inLane(d.From)
	if err != nil {
		d.fail()
		return err
	}
	if len(d.Asked) > 0 {
		still, err := l.backpressure.fullAmong(d.Asked)
		if err != nil {
			d.fail()
			return err
		}
		d.done(LaneAnswer{lane.committed, l.cut, still}, nil)
		return nil
	}
	if len(lane.calls) >= maxLaneCalls || len(lane.held) >= 2*maxRunsInFlight {
		d.done(LaneAnswer{}, api.ErrOverloaded)
		return nil
	}
	lane.held = append(lane.held, d)
	return l.deliverHeld(lane)
}

func (l *loop) heldDue() time.Duration {
	return dueIf(slices.ContainsFunc(l.lanes.inLanes, func(lane *inLane) bool {
		return len(lane.held) > 0 && l.lanes.mayDeliver(&lane.usage)
	}))
}

// deliverAllHeld continues with the runs that the last round had no room for.
func (l *loop) deliverAllHeld() error {
	for _, lane := range l.lanes.inLanes {
		if err := l.deliverHeld(lane); err != nil {
			return err
		}
		if err := l.proposeIfFull(); err != nil || l.logBusy() {
			return err
		}
	}
	return nil
}

// deliverHeld delivers the runs of a lane as far as the round allows.
func (l *loop) deliverHeld(lane *inLane) error {
	for len(lane.held) > 0 && !l.logBusy() {
		d := lane.held[0]
		through, finished, err := d.deliver(l, lane)
		if err != nil || !finished {
			return err
		}
		lane.held = slices.Delete(lane.held, 0, 1)
		if through <= lane.committed {
			d.done(LaneAnswer{lane.committed, l.cut, d.full}, nil)
		} else {
			lane.calls = append(lane.calls, laneCall{through, d.full, d.done})
		}
	}
	return nil
}

// deliver gives the messages to their instances, as long as there is room for more instances and entries. The
// answer waits until the lane is recorded up to through. If finished is false, the rest waits for the next round.
func (d *laneDelivery) deliver(l *loop, lane *inLane) (through uint64, finished bool, err error) {
	if d.First > lane.received+1 {
		return lane.committed, true, nil // a message before it is missing
	}
	for i, data := range d.Messages {
		n := d.First + uint64(i)
		switch {
		case n <= lane.received:
			continue // it was sent again, or delivered in an earlier round
		case !l.instances.takesMessages() || len(l.inFlight) >= maxInFlight:
			return n - 1, true, nil // refuse this message and all after it, so that there is no gap
		case !l.lanes.mayDeliver(&lane.usage):
			return 0, false, nil
		}
		if err := d.deliverOne(l, lane, n, data); err != nil {
			return 0, false, err
		}
	}
	return d.First + uint64(len(d.Messages)) - 1, true, nil
}

func (d *laneDelivery) deliverOne(l *loop, lane *inLane, n uint64, data []byte) error {
	sent, err := partition.DecodeOutboxMessage(data)
	if err != nil {
		return fmt.Errorf("receive message %d from partition %d: %w", n, d.From, err)
	}
	m := &message{lane: lane, number: n, sentBytes: len(data)}
	lane.received = n
	lane.waiting = append(lane.waiting, m)
	lane.bytes += m.sentBytes
	l.lanes.noteDelivered(&lane.usage)
	if err := l.delivery.deliver(sent, m); err != nil {
		return err
	}
	if sent.Event.Body.Kind() == history.KindEntityOperationSignaled {
		d.full = l.backpressure.appendIfFull(d.full, m.to.ref)
	}
	if l.state.open.full {
		return l.propose()
	}
	return nil
}

// record is called when the open entry records a message.
func (lane *inLane) record(m *message) {
	m.lane, lane.newest = nil, max(lane.newest, m.number)
}

// finishEntry adds to the open entry how far the lanes are. Its gaps stay open until now, because turns end in any
// order, and most messages get theirs in time.
func (ls *lanes) finishEntry() error {
	if err := ls.closeGaps(); err != nil {
		return err
	}
	ls.writeCursors()
	return nil
}

// maxGapBytes is how much may wait in all lanes while gaps stay open.
const maxGapBytes = 1 << 20

// closeLargeGaps closes the gaps early if much waits. Otherwise an entry that looks small could outgrow the log's limit.
func (ls *lanes) closeLargeGaps() error {
	bytes := 0
	for _, lane := range ls.inLanes {
		bytes += lane.bytes
	}
	if bytes <= maxGapBytes {
		return nil
	}
	return ls.closeGaps()
}

// closeGaps stores the messages that came before one that the open entry records.
func (ls *lanes) closeGaps() error {
	for {
		i := slices.IndexFunc(ls.inLanes, func(lane *inLane) bool { return lane.recordedThrough() < lane.newest })
		if i < 0 {
			return nil
		}
		lane := ls.inLanes[i]
		m := lane.waiting[0]
		lane.waiting[0], lane.waiting = nil, lane.waiting[1:]
		lane.bytes -= m.sentBytes
		if m.lane == nil {
			continue
		}
		if err := ls.instances.store(m.to); err != nil { // this may record messages of other lanes, too
			return err
		}
	}
}

// drop forgets a message that will not be recorded.
func (lane *inLane) drop(m *message) {
	m.lane = nil
	if i := slices.Index(lane.waiting, m); i >= 0 {
		lane.waiting = slices.Delete(lane.waiting, i, i+1)
		lane.bytes -= m.sentBytes
	}
}

// recordedThrough returns the number up to which no message waits.
func (lane *inLane) recordedThrough() uint64 {
	if len(lane.waiting) > 0 {
		return lane.waiting[0].number - 1
	}
	return lane.received
}

// answerRecorded answers the calls whose messages are committed now, up to a number.
func (lane *inLane) answerRecorded(through, cut uint64) {
	lane.committed = max(lane.committed, through)
	kept := lane.calls[:0]
	for _, call := range lane.calls {
		if call.through <= lane.committed {
			call.done(LaneAnswer{lane.committed, cut, call.full}, nil)
		} else {
			kept = append(kept, call)
		}
	}
	clear(lane.calls[len(kept):])
	lane.calls = kept
}
