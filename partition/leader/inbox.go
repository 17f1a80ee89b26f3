package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// message is a message to an instance, with everything that waits until it is written.
type message struct {
	partition.InboxMessage
	request  *request    // the request that it comes from; nil: it comes from elsewhere
	recorded func(error) // tells the node that sent the result
	attempt  *attempt    // the attempt whose end it reports; it stays in memory until then
	// lane is the lane from which the message comes, number its place there, and to the
	// instance that gets it. They are set until the message is recorded.
	lane      *inLane
	number    uint64
	to        *loadedInstance
	sentBytes int // its size in the lane
	// done is set once a turn has recorded the message of an entity, or the message was
	// withdrawn. since is when it came, by the loop's uptime.
	done  bool
	since time.Duration
	// passed is set if the next run gets it, and on the start of that run; see [episodes.forNextRun].
	passed bool
	// yields is set for an event of an orchestration that came while [loadedInstance.starves].
	yields bool
	// overtaken counts the deferred events before which an outcome was moved.
	overtaken []history.EventCount
	// early is the episode that the Go worker of a result has run behind it. sentBy is the process that still has the result.
	early  *earlyEpisode
	sentBy string
	// keyRead is [history.Attempt].KeyRead for the attempt whose end it reports.
	keyRead bool
}

// newMessage returns a message to an instance. now is the time of its event.
func newMessage(now time.Time, body history.Body) *message {
	return &message{InboxMessage: partition.InboxMessage{Event: history.Event{ID: history.NoID, Time: now, Body: body}}}
}

// maxUnstoredBytes is how much payload may wait for an instance in memory only. The messages
// are stored together, in one entry. A single payload may be larger: its row is written in pieces.
const maxUnstoredBytes = 4 << 20

// post gives an instance a message. The next turn records it. If that does not come soon, the
// message is stored.
func (is *instances) post(in *loadedInstance, m *message) error {
	if in.record == nil || in.record.Status.Ended() {
		is.delivery.discard(m)
		return nil
	}
	if m.isEventOrUpdate() {
		if err := is.activities.timers.catchUp(in); err != nil {
			return err
		}
	}
	in.messages = append(in.messages, m)
	if m.isTimer() && len(in.timingOut) == 0 {
		in.timingOut = in.record.Awaits
	}
	if in.record.IsHeld() || in.resting {
		return is.store(in)
	}
	if in.record.StartArmed && in.job == nil { // the message waits for the scheduled start
		err := is.store(in)
		in.messages, in.inboxLoaded = nil, false
		return err
	}
	is.requestTurn(in)
	is.storeLater(in)
	alone := in.unstoredBytes == 0
	if in.unstoredBytes += bytesOf(m); in.unstoredBytes > maxUnstoredBytes && !alone {
		return is.store(in)
	}
	return nil
}

// storeLater plans to store the messages of an instance if its turn does not come soon.
func (is *instances) storeLater(in *loadedInstance) {
	if !in.hasUnstored {
		in.hasUnstored, in.unstoredSince = true, is.uptime
		is.unstored = append(is.unstored, waitingInstance{in, is.uptime})
	}
}

// unstoredDue returns when the oldest messages have been only in memory for too long.
func (is *instances) unstoredDue() time.Duration {
	for len(is.unstored) > 0 && !is.isUnstored(is.unstored[0]) {
		is.unstored[0] = waitingInstance{}
		is.unstored = is.unstored[1:]
	}
	if len(is.unstored) == 0 {
		return never
	}
	return is.unstored[0].since + is.tempo.Patience()
}

// isUnstored reports whether an instance still has the messages for which it was put on the list.
func (is *instances) isUnstored(w waitingInstance) bool {
	in := w.instance
	return in.hasUnstored && in.unstoredSince == w.since && is.loaded[in.ref] == in
}

// Messages wait for an episode that runs for a multiple of [Limits].StoreAfter.
const (
	workerStoreFactor = 3 // if a worker runs it
	// A large payload makes its episode slower, and the inbox would write it a second time. So
	// the factor rises by one for so many bytes.
	bytesPerStoreFactor = 16 << 10
	maxStoreFactor      = 16
)

// awaitsEpisode reports whether the messages of an orchestration may still wait for the episode that runs.
func (is *instances) awaitsEpisode(in *loadedInstance) bool {
	j := in.job
	if in.entity != nil || j == nil {
		return false
	}
	if j.staging.Load() {
		return true
	}
	factor := in.unstoredBytes / bytesPerStoreFactor
	if j.line != nil {
		factor += workerStoreFactor
	}
	return factor > 0 && is.uptime-j.since < time.Duration(min(factor, maxStoreFactor))*is.cfg.Limits.StoreAfter
}

// storeOverdue stores messages that have been only in memory for too long.
func (is *instances) storeOverdue() error {
	for is.unstoredDue() <= is.uptime && !is.logBusy() {
		in := is.unstored[0].instance
		is.unstored[0] = waitingInstance{}
		is.unstored = is.unstored[1:]
		if is.awaitsEpisode(in) || in.awaitsEarly(is.now) {
			in.hasUnstored = false
			is.storeLater(in)
			continue
		}
		if in.entity != nil && !is.entities.overdue(in) {
			continue
		}
		if err := is.store(in); err != nil {
			return err
		}
		if err := is.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

// store writes all messages of an instance to its inbox, and answers their senders once that is
// committed.
func (is *instances) store(in *loadedInstance) error {
	if in.entity != nil {
		return is.entities.store(in)
	}
	all := in.messages
	if in.job != nil {
		all = append(append([]*message(nil), in.job.messages...), in.messages...)
	}
	if err := is.removeReplaced(in); err != nil {
		return err
	}
	rows := make([]*partition.InboxMessage, 0, len(all))
	for _, m := range all {
		if m.forgetWorker(); m.Number == 0 {
			rows = append(rows, &m.InboxMessage)
			is.stats.Stored++
		}
	}
	defer omitPayloads(in.messages)
	if len(rows) == 0 && !in.fresh {
		return nil
	}
	if err := partition.StoreMessages(&is.state, in.addr, in.record, rows); err != nil {
		return err
	}
	is.markWritten(in, all)
	is.checkIdle(in)
	return nil
}

// removeReplaced deletes the ended execution that a fresh one replaces, in the entry that writes
// the fresh one.
func (is *instances) removeReplaced(in *loadedInstance) error {
	if in.replaced == nil {
		return nil
	}
	if err := is.inherit(in); err != nil {
		return err
	}
	replace := partition.ReplaceInstance
	if len(in.record.Restarts) > 0 && is.cfg.formatLevel() >= history.RerunLevel {
		replace = partition.RestartInstance
	}
	if err := replace(&is.state, in.addr, in.replaced, in.record); err != nil {
		return err
	}
	in.record.InheritUntaken(in.replaced)
	in.replaced = nil
	return nil
}

// markWritten is called when the open entry writes the record of an instance and the given
// messages. If other messages are still only in memory, the caller must plan to store them.
func (is *instances) markWritten(in *loadedInstance, all []*message) {
	in.fresh, in.hasUnstored, in.unstoredBytes = false, false, 0
	is.confirm(in, all)
}

// confirm attaches to the open entry what waits for the messages that it writes: answers to
// callers and nodes, the spans of activities that have ended, and how far the lanes are.
func (is *instances) confirm(in *loadedInstance, all []*message) {
	e := is.state.open
	for _, m := range all {
		if m.request != nil {
			is.answers.messageWritten(m.request, in)
			m.request = nil
		}
		if m.recorded != nil {
			e.recorded = append(e.recorded, resultNotice{m.recorded, nil})
			m.recorded = nil
		}
		if m.attempt != nil {
			for _, recorded := range m.attempt.duplicates {
				e.recorded = append(e.recorded, resultNotice{recorded, nil})
			}
			is.tracer.activityEnded(m.attempt, m.Event)
			is.activities.detach(m.attempt)
			m.attempt = nil
		}
		if m.lane != nil {
			m.lane.record(m)
		}
	}
}

// bytesOf returns the size of what a message carries: a payload or a failure, and attempts.
func bytesOf(m *message) int {
	return m.PayloadBytes() + history.FailureIn(m.Event.Body).Bytes() + history.AttemptBytes(m.Event.Body)
}

// untaken returns how many messages of an instance no turn has recorded.
func untaken(in *loadedInstance) int {
	n := len(in.messages)
	if !in.inboxLoaded {
		n += int(in.record.Stored)
	}
	if in.job != nil {
		n += len(in.job.messages)
	}
	return n
}

// beforeLocal reports whether the next turn waits for a commit: it runs a local activity, or follows a full turn.
func (in *loadedInstance) beforeLocal() bool { return in.paused() && in.record.Looks.Last == "" }

// paused reports whether the next turn ends a pause.
func (in *loadedInstance) paused() bool { return len(in.messages) > 0 && in.messages[0].EndsPause() }

// startOf returns the index of the message that starts the execution, or -1.
func startOf(all []*message) int {
	for i, m := range all {
		if _, ok := m.Event.Body.(*history.ExecutionStarted); ok {
			return i
		}
	}
	return -1
}

func inboxMessages(all []*message) []*partition.InboxMessage {
	rows := make([]*partition.InboxMessage, len(all))
	for i, m := range all {
		rows[i] = &m.InboxMessage
	}
	return rows
}
