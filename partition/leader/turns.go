package leader

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// recordTurn writes a turn into the open entry, together with its effects. taken are the
// messages that the turn records.
func (ep *episodes) recordTurn(in *loadedInstance, t partition.Turn, taken []*message) error {
	if err := ep.instances.removeReplaced(in); err != nil {
		return err
	}
	if !ep.cfg.RetryJitter {
		t.Episode.Jitter = nil
	}
	t.Secret = ep.cfg.secret()
	pending, key := in.record.Status == history.Pending, ep.instances.key(in)
	if err := ep.activities.listOpen(in, t, taken); err != nil {
		return err
	}
	nameSteps(in.record, t.Episode)
	before := ep.state.open.size()
	fx, err := ep.writeTurn(in, t, taken)
	if err != nil {
		return err
	}
	if err := ep.addEffects(in, key, fx); err != nil {
		return err
	}
	if !t.Episode.Paused() {
		in.noteTimers()
	}
	if in.deferQueries(); t.ByServer && len(in.queries) > 0 {
		ep.instances.queue(in)
	}
	ep.heldEvents.release(in.ref)
	ep.state.open.noteTurn(in.ref, ep.state.open.size()-before)
	if pending && in.record.Status != history.Pending || fx.Ended {
		n := &notice{instance: in.ref, state: describe(in.ref, in.record), started: in.record.StartedAs(), custom: in.record.CustomStatus != 0}
		n.began, n.ran = pending && !t.ByServer, !pending || !t.ByServer
		setOutcome(&n.state, t.Episode.Decided, true)
		ep.state.open.notices = append(ep.state.open.notices, n)
	}
	if fx.Ended {
		in.newOverrun = nil
	} else if in.newOverrun != nil {
		return ep.delivery.cancelForOverrun(in, in.newOverrun, 0)
	}
	return nil
}

// writeTurn writes the rows of a turn, answers the senders of the messages that it takes, and
// sends the messages that it decided.
func (ep *episodes) writeTurn(in *loadedInstance, t partition.Turn, taken []*message) (fx partition.Effects, err error) {
	t.Messages, t.Waiting = inboxMessages(taken), inboxMessages(in.messages)
	spans, err := ep.tracer.turnSpans(in, t)
	if err != nil {
		return fx, err
	}
	if err := ep.tracer.canceledSpans(in, t); err != nil {
		return fx, err
	}
	if t.Episode.Decided, err = ep.activities.withAbandoned(in, t); err != nil {
		return fx, err
	}
	if t.NotBegun, err = ep.activities.notes.notBegunIn(in, t); err != nil {
		return fx, err
	}
	t.Ended, t.Untaken, t.Restored = ep.now, in.leftBy(t.Episode), !ep.knowsAllOf(in)
	t.Strays, t.Caller = ep.strayTurns(in, t), ep.activities.callerIn(in, &t.Episode)
	if end := t.Episode.Completion(); end != nil && end.Status == history.ContinuedAsNew {
		t.KeepExecutions = ep.cfg.Hub(in.ref.Hub).KeepExecutions
	}
	if t.ByServer {
		end := t.Episode.Completion()
		t.OnlyQueued = ep.onlyQueued(in) || end != nil && end.Failure.NotBegun()
	} else {
		in.scanned = inboxScan{}
	}
	in.extraTurn, t.LostUntil = false, ep.lostUntil(in.record, t)
	t.OnlySetup = partition.OnlySetsUp(in.record) && contract.SetsUp(t.Episode)
	release, err := ep.changePlace(in, &t)
	if err != nil {
		return fx, err
	}
	t.Payloads, t.Compact = &in.payloads, ep.cfg.formatLevel() >= partition.CompactLevel
	if err := ep.instances.keepSkipped(in, t); err != nil {
		return fx, err
	}
	fx, err = partition.ApplyTurn(&ep.state, in.addr, in.record, t)
	if err != nil {
		return fx, err
	}
	if fx.Ended {
		if err := ep.instances.countUntaken(in); err != nil {
			return fx, err
		}
	}
	ep.countTurn()
	e := ep.state.open
	e.spans = append(e.spans, spans...)
	ep.addTail(in, fx.Row)
	in.addTailPayloads(fx.Payloads)
	ep.instances.trimPayloads(in)
	if waiting := in.messages; len(fx.Dropped) > 0 {
		for _, i := range fx.Dropped {
			if waiting[i] != nil {
				if err := ep.withdrawUpdate(in, t, waiting[i]); err != nil {
					return fx, err
				}
				ep.delivery.discard(waiting[i])
			}
			waiting[i] = nil
		}
		in.messages = slices.DeleteFunc(waiting, func(m *message) bool { return m == nil })
	}
	ep.instances.markWritten(in, taken)
	for _, m := range fx.Returned {
		in.messages = append(in.messages, &message{InboxMessage: *m})
	}
	if t.ByServer {
		ep.activities.notes.unnoted.remove(localAttemptOf(in))
	}
	if in.justPaused = fx.EndOfPause != nil; in.justPaused {
		in.messages = slices.Insert(in.messages, 0, &message{InboxMessage: *fx.EndOfPause})
	}
	if in.justPaused && in.beforeLocal() {
		if err := ep.activities.notes.planUntried(in, slotWait); err != nil {
			return fx, err
		}
	}
	return fx, ep.lanes.send(append(fx.Sent, release...))
}

// addTail notes that the open entry adds rows to the end of an instance's history. A nil row does not count.
func (ep *episodes) addTail(in *loadedInstance, rows ...[]byte) {
	first := in.record.Episodes - int64(len(rows))
	for i, row := range rows {
		if row == nil {
			continue
		}
		in.tail = append(in.tail, tailRow{episode: first + int64(i), data: row})
		in.unapplied++
		ep.state.open.instances = append(ep.state.open.instances, in)
	}
}

// addTailPayloads notes the rows of payloads that the open entry writes, after [episodes.addTail].
func (in *loadedInstance) addTailPayloads(rows []history.PayloadRow) {
	if len(rows) > 0 {
		in.tail[len(in.tail)-1].payloads = rows
	}
}

// addEffects attaches the effects of a turn to the open entry, and begins the next execution if
// the instance continues as new. key names the execution of the turn.
func (ep *episodes) addEffects(in *loadedInstance, key contract.ExecutionKey, fx partition.Effects) error {
	for _, u := range fx.Replied {
		ep.tellReply(in, u, false)
	}
	for _, u := range fx.Refused {
		ep.tellReply(in, u, true)
		if err := ep.freeUnhandled(in, u); err != nil {
			return err
		}
	}
	for _, canceled := range fx.Canceled {
		ep.activities.cancel(in, canceled.TaskID, canceled.Reason)
	}
	for _, task := range fx.Tasks {
		ep.activities.schedule(in, task)
	}
	ep.timers.addAll(fx.Armed)
	if fx.Ended || fx.Continued != nil {
		why := "the orchestration has ended"
		if fx.Continued != nil {
			why = "the orchestration continues as new"
		}
		for _, id := range slices.Sorted(maps.Keys(in.attempts)) { // in the same order each time
			ep.activities.cancel(in, id, why)
		}
		in.inboxLoaded = true
	}
	if fx.Continued != nil {
		ep.continueAsNew(in, key, fx.Continued)
	}
	return ep.activities.askToEnd(in, fx.AskedToEnd)
}

// continueAsNew begins the next execution of an instance with the messages in first. The turn has
// stored all other messages of the instance.
func (ep *episodes) continueAsNew(in *loadedInstance, old contract.ExecutionKey, first []*partition.InboxMessage) {
	ep.cfg.Executor.Forget(old)
	ep.instances.markWritten(in, in.messages)
	in.tail = nil
	messages := make([]*message, 0, len(first)+len(in.messages))
	for _, m := range first {
		messages = append(messages, &message{InboxMessage: *m})
	}
	in.messages = append(messages, in.messages...)
	omitPayloads(in.messages)
}
