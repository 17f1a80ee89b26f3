package leader

import (
	"fmt"
	"strconv"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/partition"
)

// delivery gives the messages that arrive in lanes to their instances.
type delivery struct {
	*base
	instances *instances
	entities  *entities
	episodes  *episodes
	lanes     *lanes
	answers   *answers

	queueOwners   *queueOwners
	failedSignals *failedSignals

	nextMismatchLog time.Duration // by the loop's uptime
}

// deliver gives a message to its instance. sent is the message as its sender wrote it, m the
// same message here; the caller has set which lane m comes from.
func (dl *delivery) deliver(sent *partition.OutboxMessage, m *message) error {
	if body, ok := sent.Event.Body.(*history.QueueMessage); ok && body.Op.ForOwner() {
		return dl.deliverToOwner(sent, body, m)
	} else if ok && (body.For != "" || body.Op == history.QueueProbe) {
		return dl.passOn(sent, *body, m)
	} else if ok && body.Op == history.QueueAnnounce {
		return dl.deliverAnnouncement(sent, *body, m)
	}
	in, err := dl.instances.load(api.InstanceRef{Hub: sent.Hub, ID: sent.To})
	if err != nil {
		return err
	}
	m.to = in
	m.Event = sent.Event
	m.Event.Time = dl.now
	switch body := sent.Event.Body.(type) {
	case *history.ExecutionStarted:
		if note, err := m.Event.Note(); err != nil {
			return err
		} else if note.With != nil {
			return dl.deliverWithStart(in, sent, body, note.With, m)
		}
		return dl.deliverPlainStart(in, sent.From, body, m)
	case *history.ExecutionRewound:
		return dl.deliverRewind(in, body, m)
	case *history.ExecutionTerminated, *history.ExecutionCancelRequested:
		meant := in.record != nil && (sent.ToExecution == "" || in.record.IsExecution(sent.ToExecution))
		if !meant || in.record.Status.Ended() {
			dl.discard(m)
			return nil
		}
		if body.Kind() == history.KindExecutionCancelRequested {
			return dl.postCancel(in, m)
		}
		return dl.episodes.terminate(in, m)
	case *history.QueueMessage:
		return dl.deliverQueueMessage(in, body, m)
	case *history.SagaAbove:
		dl.discard(m)
		return nil
	case *history.SuspendedAbove:
		return dl.deliverSuspension(in, sent, *body, m)
	case *history.ExecutionSuspended:
		return dl.deliverRefusedPoint(in, sent, body.Reason, m)
	case *history.EventRaised:
		return dl.deliverOrDrop(in, sent, m)
	case *history.SubOrchestrationInstanceCompleted:
		return dl.deliverEnd(in, sent, body.TaskID, m)
	case *history.SubOrchestrationInstanceFailed:
		return dl.deliverEnd(in, sent, body.TaskID, m)
	case *history.EntityOperationCompleted:
		return dl.deliverReply(in, sent, body.TaskID, m)
	case *history.EntityOperationFailed:
		return dl.deliverReply(in, sent, body.TaskID, m)
	case *history.EntityLockGranted:
		return dl.deliverGrant(in, sent, body.TaskID, m)
	case *history.EntityOperationSignaled, *history.EntityOperationCalled, *history.EntityLockRequested, *history.EntityUnlockSent:
		if in.entity != nil {
			return dl.entities.post(in, m)
		}
	}
	return fmt.Errorf("deliver a message to %s: %s is not a message", in.addr, history.Describe(sent.Event))
}

// findUse returns what the start in a message finds under its ID.
func (dl *delivery) findUse(in *loadedInstance, started *history.ExecutionStarted, m *message) (idUse, error) {
	note, err := m.Event.Note()
	if err != nil {
		return idUse{}, err
	}
	use, err := dl.instances.findUse(in, note.Generated || partition.HasGeneratedID(in.ref.ID, started), started.Parent)
	use.note = &note
	return use, err
}

// deliverStart starts an orchestration whose ID is free, or belongs to a run that it may replace.
func (dl *delivery) deliverStart(in *loadedInstance, started *history.ExecutionStarted, m *message, use idUse) error {
	if in.record != nil && in.record.IsExecution(started.ExecutionID) {
		dl.discard(m) // the same start, sent again
		return nil
	}
	note := use.note
	started, err := dl.instances.declared.withQueue(dl.lanes, in.ref.Hub, in.ref.ID, started)
	if err != nil {
		return err
	}
	if started.Queue.LacksKey() { // the sender may still have the event
		started = new(*started)
		m.Event.Body = started
	}
	seed, err := dl.instances.createSeeded(in, started, use)
	if err != nil {
		return err
	}
	if in.record.ParentRun = note.Run; note.Run == 0 && use.run != nil {
		in.record.ParentRun = use.run.ParentRun
	}
	in.record.FollowsUnclear = note.Unclear != ""
	in.record.Home = note.Home
	if dl.keepsUnhandled() {
		in.record.Ancestors = note.Ancestors
	}
	in.record.BelowSaga = !started.Detached() && dl.cfg.formatLevel() < history.RerunLevel
	in.record.Caller, m.Event.Extra = note.Caller, seed
	if note.Asked { // the answer of the owner follows on this lane
		return dl.episodes.enqueue(in, m, &history.QueueMessage{Ticket: history.Ticket{Run: started.ExecutionID}, Age: note.QueueAge}, true)
	}
	if started.ScheduledStart.After(dl.now) {
		return dl.episodes.scheduleStart(in, m)
	}
	if in.record.Place != nil {
		return dl.episodes.enqueue(in, m, nil, !m.passed)
	}
	return dl.instances.post(in, m)
}

// deliverPlainStart delivers a start that has no event with it. It replaces no ended run, although the Durable Task
// protocol asks for that: all steps would run again. A parent may still replace its own child; see [partition.MayReplace].
// from is the sender, or empty if a rewind has sent the start again.
func (dl *delivery) deliverPlainStart(in *loadedInstance, from history.InstanceID, started *history.ExecutionStarted, m *message) error {
	use, err := dl.findUse(in, started, m)
	if err != nil {
		return err
	}
	if use.run != nil && started.ReplacesEnded {
		started = new(*started)
		started.ReplacesEnded = false
	}
	m.Event.Body = started
	if use.run == nil || use.run.IsExecution(started.ExecutionID) || partition.MayReplace(use.run, started, use.note.Run) {
		return dl.deliverStart(in, started, m, use)
	}
	if err := dl.refuseStart(in, use.run, started, from, use.note.Unclear != ""); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// deliverOrDrop delivers an event, or drops it if no run is open. Its sender gets no error, so it is kept for people.
func (dl *delivery) deliverOrDrop(in *loadedInstance, sent *partition.OutboxMessage, m *message) error {
	if in.record != nil && !in.record.Status.Ended() {
		return dl.deliverEvent(in, m)
	}
	if batches.IsEvent(m.Event.Body.(*history.EventRaised).Name) {
		dl.discardRecorded(m)
		return nil
	}
	dl.stats.DroppedEvents++
	from := "somebody" // a message that has moved on does not tell
	if sent.From != "" {
		from = strconv.Quote(string(sent.From))
	}
	if err := dl.failedSignals.keepEvent(in, from, m.Event.Body.(*history.EventRaised)); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// deliverEvent gives an open run an event from another orchestration. Such an event cannot be
// refused, so an instance that never takes its events fails before they fill the partition.
func (dl *delivery) deliverEvent(in *loadedInstance, m *message) error {
	untakenNow := ""
	if in.record.Buffered+int64(untaken(in)) >= int64(dl.cfg.Limits.FullEvents) {
		untakenNow = fmt.Sprintf("%d events", dl.cfg.Limits.FullEvents)
	} else if flooded, err := dl.instances.isFlooded(in); err != nil {
		return err
	} else if flooded {
		untakenNow = fmt.Sprintf("%d bytes of events", dl.cfg.Limits.FullBytes)
	}
	if untakenNow != "" && (untaken(in) > 0 || !awaits(in.record, m.Event.Body.(*history.EventRaised).Name)) { // else its next turn takes it
		end := &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{
			Type: history.FailureFlooded, NonRetriable: true,
			Message: fmt.Sprintf("orchestration %q has %s that it has not taken, and other orchestrations send it more", in.addr.ID, untakenNow),
		}}
		if in.record.CleansUp() {
			return dl.deliverToFlooded(in, m, end.Failure)
		}
		if err := dl.episodes.endByServer(in, end, nil); err != nil {
			return err
		}
		return dl.deliverOrDrop(in, new(partition.OutboxMessage), m)
	}
	m.yields = in.starves(dl.now)
	return dl.instances.post(in, m)
}

// deliverEnd tells a parent how its child ended, if the parent still waits for it.
func (dl *delivery) deliverEnd(in *loadedInstance, sent *partition.OutboxMessage, taskID int32, m *message) error {
	if in.record != nil && in.record.Execution == sent.ToExecution && !in.record.Status.Ended() {
		child, err := partition.ReadChild(&dl.state, in.addr, taskID)
		if err != nil {
			return err
		}
		if child != nil && child.Execution == sent.FromExecution {
			if !dl.knowsAllOf(in) {
				if err := doubtChild(&m.Event); err != nil {
					return err
				}
			}
			return dl.instances.post(in, m)
		}
	}
	starts, former, err := partition.EndFormerChild(&dl.state, in.addr, in.record, sent.FromExecution, dl.now)
	if err != nil {
		return err
	}
	if !former {
		dl.discard(m)
		return nil
	}
	if err := dl.lanes.send(starts); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// doubtChild takes from the outcome of a child its claim that there is nothing to undo. If the parent is from a backup, the
// old cluster may have run another child for the same step.
func doubtChild(outcome *history.Event) error {
	if b, ok := outcome.Body.(*history.SubOrchestrationInstanceFailed); ok && b.Failure.NotBegun() && b.Failure.OutcomeUnclear() {
		outcome.Body = &history.SubOrchestrationInstanceFailed{TaskID: b.TaskID, Failure: b.Failure.AsBegun()}
	}
	note, err := outcome.Note()
	if note.LeftNothing {
		note.LeftNothing = false
		outcome.Extra = note.Extra()
	}
	return err
}

// deliverReply tells a caller how an operation of an entity ended, if the caller still waits
// for it. Otherwise the caller keeps the reply for a rewind.
func (dl *delivery) deliverReply(in *loadedInstance, sent *partition.OutboxMessage, taskID int32, m *message) error {
	if in.record != nil && in.record.Execution == sent.ToExecution && in.record.Status != history.Completed {
		call, err := partition.ReadCall(&dl.state, in.addr, taskID)
		if err != nil {
			return err
		}
		if call != nil && call.Target == sent.From {
			return dl.instances.post(in, m)
		}
		if call == nil && !in.fresh {
			if err := partition.KeepLateReply(&dl.state, in.addr, in.record, &m.InboxMessage); err != nil {
				return err
			}
			dl.discardRecorded(m)
			return nil
		}
	} else if r := in.record; r != nil && r.HistoryOf != "" && r.Status != history.Completed && !in.fresh {
		if err := partition.KeepEarlierReply(&dl.state, in.addr, r, &m.InboxMessage, sent.ToExecution); err != nil {
			return err
		}
		dl.discardRecorded(m)
		return nil
	}
	dl.discard(m)
	return nil
}

// deliverGrant tells a critical section that one of its entities is locked. The server then
// locks the next one, and the orchestrator hears of it when all are locked. If the section is
// not wanted any more, the entity is unlocked.
func (dl *delivery) deliverGrant(in *loadedInstance, sent *partition.OutboxMessage, taskID int32, m *message) error {
	var section *partition.Section
	if in.record != nil && in.record.Execution == sent.ToExecution && !in.record.Status.Ended() {
		var err error
		if section, err = partition.ReadSection(&dl.state, in.addr, taskID); err != nil {
			return err
		}
	}
	switch {
	case section == nil:
		return dl.replyWith(m, partition.ReleaseUnwanted(sent, taskID))
	case section.Acquired >= len(section.LockSet) || section.LockSet[section.Acquired] != sent.From:
		dl.discard(m) // the section knows it already
		return nil
	case section.Acquired < len(section.LockSet)-1:
		request, err := partition.LockNext(&dl.state, in.addr, in.record, taskID, section)
		if err != nil {
			return err
		}
		return dl.replyWith(m, request)
	}
	return dl.instances.post(in, m)
}

// replyWith sends the answer to a message. The entry that has the answer records the message.
func (dl *delivery) replyWith(m *message, answers ...partition.OutboxMessage) error {
	if err := dl.lanes.send(answers); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// discardRecorded drops a message whose effects are in the open entry.
func (dl *delivery) discardRecorded(m *message) {
	if m.lane != nil {
		m.lane.record(m)
	}
	dl.discard(m)
}

// discard drops a message that has no effects. It writes no row, so the messages before it in
// its lane need not be recorded first.
func (dl *delivery) discard(m *message) {
	if m.recorded != nil {
		dl.refuseResult(m.recorded)
	}
	if m.request != nil {
		dl.answers.messageDropped(m.request)
		m.request = nil
	}
	if m.OutboxNumber != 0 {
		partition.DeleteDelivered(&dl.state, dl.cfg.Partition, &m.InboxMessage)
	}
	if m.lane != nil {
		m.lane.drop(m)
		dl.state.open.needed = true // it writes how far the lane is
	}
}
