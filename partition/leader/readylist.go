package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/partition"
)

// The ready list has all instances with stored messages. A new leader reads it once. An instance for
// which its line has no room is left there, so that a long line takes no room from the others. The leader
// reads the list again when the line has room.

// overflows is what the leader knows about the instances that it has left to the ready list.
type overflows struct {
	surplus []*loadedInstance // came when their lines were full, and are still in memory
	lines   []*turnLine       // have instances in the list
	count   int               // about how many instances these are, without those for workers
	// reading is set while the list is read for these lines only. The next reading begins no earlier than
	// nextReading, by the loop's uptime.
	reading     bool
	nextReading time.Duration
}

// overflow is the part of a line that is only in the ready list.
type overflow struct {
	exists bool
	missed bool // the present reading of the list may miss some of it
	count  int  // about how many instances it has
}

// readingPause is the time between two readings of the ready list.
const readingPause = 50 * time.Millisecond

// room returns a number that is positive if a line may grow. It may be as long as what is left of
// [Limits].Runnable: one line gets half, and two get a third each.
func (tq *turnQueues) room(line *turnLine) int {
	return tq.limit() - (tq.length - tq.parked) - (len(line.waiting) - line.parked)
}

// parkedRoom is like room, for the parked instances in a [workerLine]. They count apart from the others, so that
// neither can keep the other out. Each queue has room for one.
func (tq *turnQueues) parkedRoom(q *turnQueue) int {
	return max(tq.limit()-tq.parked, 1) - q.turns.parked
}

// extraRoom is what only instances from the ready list get, so that new ones cannot keep them out.
func (tq *turnQueues) extraRoom() int { return min(4*rowsPerPage, tq.limit()) }

// takesMessages reports whether lanes may deliver. If they may not, they fill up and hold their senders back.
func (is *instances) takesMessages() bool {
	return is.overflows.count+len(is.overflows.surplus) < is.cfg.Limits.LaneMessages
}

func (is *instances) surplusDue() time.Duration { return dueIf(len(is.overflows.surplus) > 0) }

// leaveSurplus stores the messages of the instances that found no room, and leaves them to the ready list.
// Those stay that the list does not have, or for whose turn something in memory waits.
func (is *instances) leaveSurplus() error {
	for o := &is.overflows; len(o.surplus) > 0 && !is.logBusy(); {
		in := o.surplus[0]
		o.surplus[0], o.surplus = nil, o.surplus[1:]
		line, r := is.runnable.lineOf(in), in.record
		if r == nil || r.Status.Ended() || is.loaded[in.ref] != in || in.job != nil || in.retried || in.wokenIn != nil || len(in.queries) > 0 {
			is.runnable.add(line, in)
			continue
		}
		if err := is.store(in); err != nil {
			return err
		}
		if r.Ready {
			is.leaveToOverflow(line, in)
		} else {
			is.runnable.add(line, in)
		}
		if err := is.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// leaveToOverflow leaves an instance of a full line to the ready list, which must have it.
func (is *instances) leaveToOverflow(line *turnLine, in *loadedInstance) {
	in.queued, in.wantsTurn = false, false
	is.leaveToList(in)
	is.checkIdle(in)
	is.overflows.note(line)
	is.overflows.add(line, 1)
}

// queuesOf returns the queues with which a line shares its room.
func (is *instances) queuesOf(line *turnLine) *turnQueues {
	if w := line.queue.workers; w != nil {
		return &w.waiting
	}
	return &is.runnable
}

// note notes that an instance of a line is only in the ready list.
func (o *overflows) note(line *turnLine) {
	if !line.overflow.exists {
		o.lines = append(o.lines, line)
	}
	line.overflow.exists, line.overflow.missed = true, true
}

func (o *overflows) add(line *turnLine, n int) {
	n = max(n, -line.overflow.count)
	line.overflow.count += n
	if line.queue.workers == nil { // slow workers must not hold up the lanes
		o.count += n
	}
}

// wantsOverflow reports whether a line that has instances in the ready list has room for a page of them.
func (is *instances) wantsOverflow() bool {
	tq := &is.runnable
	return slices.ContainsFunc(is.overflows.lines, func(line *turnLine) bool { return is.queuesOf(line).room(line)+tq.extraRoom()/2 > 0 })
}

// readyDue: the leader reads the ready list while it has room for the instances that it looks for.
func (is *instances) readyDue() time.Duration {
	switch {
	case is.nextReady != nil && is.overflows.reading:
		return dueIf(is.wantsOverflow() || is.leftReady && !is.manyRest()) // workers may leave a line full for long
	case is.nextReady != nil:
		return dueIf(is.runnable.length < is.runnable.limit())
	case is.leftReady && !is.manyRest():
		return atOnce
	case is.wantsOverflow():
		return is.overflows.nextReading
	}
	return never
}

// loadReady reads the next page of the ready list, and requests turns for its instances.
func (is *instances) loadReady() error {
	if is.nextReady == nil {
		is.beginReading()
	}
	_, to := partition.TableRange(is.cfg.Partition, partition.TableReady)
	next, err := is.state.Page(is.nextReady, to, func(key, _ []byte) (bool, error) {
		addr, _, err := partition.ParseAddress(key)
		if err == nil {
			err = is.takeReady(api.InstanceRef{Hub: addr.Hub, ID: addr.ID})
		}
		return !is.overflows.reading || is.wantsOverflow(), err
	})
	if err != nil {
		return err
	}
	if is.nextReady = next; next == nil {
		is.endReading()
	}
	return nil
}

func (is *instances) beginReading() {
	is.recover()
	is.overflows.reading = !is.leftReady || is.manyRest()
	is.leftReady = is.leftReady && is.overflows.reading
	for _, line := range is.overflows.lines {
		line.overflow.missed = false
	}
}

// takeReady queues an instance of the ready list, if its line has room.
func (is *instances) takeReady(ref api.InstanceRef) error {
	in, err := is.load(ref)
	if err != nil || in.record == nil || in.resting || in.record.Stored == 0 || !partition.MayRunCode(in.record) {
		return err
	}
	if in.queued || in.job != nil {
		is.requestTurn(in) // the end of a query does not look for stored messages
		return nil
	}
	line := is.runnable.lineOf(in)
	workers := is.workerLines.lineFor(in)
	if workers != nil {
		line = workers.queueOf(in).lineOf(in)
	}
	tq := is.queuesOf(line)
	if tq.room(line)+tq.extraRoom() <= 0 {
		is.overflows.note(line)
		return nil
	}
	is.overflows.add(line, -1)
	in.queued, in.wantsTurn, in.inLine = true, true, workers != nil
	if tq.add(line, in); workers != nil {
		line.sortLast()
	}
	return nil
}

// endReading forgets the overflows that the reading has found completely.
func (is *instances) endReading() {
	o := &is.overflows
	o.reading, o.nextReading = false, is.uptime+readingPause
	o.lines = slices.DeleteFunc(o.lines, func(line *turnLine) bool {
		if !line.overflow.missed {
			o.add(line, -line.overflow.count)
			line.overflow = overflow{}
		}
		return !line.overflow.exists
	})
}
