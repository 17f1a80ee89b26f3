package leader

import (
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The runs of this partition that are in queues. What they have of their queues is in their records. Each change of
// that is written at once, in the entry that records or sends its message.

// laneToOwner returns the lane to the owner of a queue.
func (ls *lanes) laneToOwner(hub history.TaskHub, queue string) *outLane {
	if ls.cfg.PartitionOf == nil {
		return ls.outLane(ls.cfg.Partition)
	}
	return ls.outLane(ls.cfg.PartitionOf(history.SlotOf(hub, history.QueueOwner(queue))))
}

// lastTicket returns a number above which no ticket was used in a queue. An ask raises its number by one, and takes a
// number of the lane. So tickets are new even if an instance is purged, and started again with the same execution ID.
func (ls *lanes) lastTicket(hub history.TaskHub, queue string) uint64 {
	return ls.laneToOwner(hub, queue).next - 1
}

// orderInQueue prepares a message that is about to be sent, if it concerns a queue.
func (ls *lanes) orderInQueue(m *partition.OutboxMessage) error {
	switch b := m.Event.Body.(type) {
	case *history.QueueMessage:
		b.Ordered = b.Ordered || b.Op.ForOwner()
		if ls.cfg.formatLevel() < history.SetupLevel {
			b.Orchestrator = 0
		}
	case *history.ExecutionStarted, *history.ExecutionRewound:
		// The limits of a turn do not count these asks. Without room for them, the runs ask by themselves, in any order.
		if started, ok := b.(*history.ExecutionStarted); ok && ls.state.open.size() < turnBytes-inlineBytes {
			var err error
			if m.Event.Body, err = ls.instances.declared.withQueue(ls, m.Hub, m.From, started); err != nil {
				return err
			}
		}
		ask, err := partition.AskAhead(m, ls.now)
		if ask == nil {
			return err
		}
		return ls.send([]partition.OutboxMessage{*ask})
	}
	return nil
}

// passOn forwards what the owner tells a run through the instance that has started it, or answers a probe. Neither
// instance needs to exist.
func (dl *delivery) passOn(sent *partition.OutboxMessage, body history.QueueMessage, m *message) error {
	next := partition.MessageToQueue(partition.Address{Hub: sent.Hub, ID: sent.To}, &body, dl.now)
	if body.For != "" {
		next.To, body.For = body.For, ""
	} else {
		body.Op = history.QueueEcho
	}
	return dl.replyWith(m, next)
}

// enqueue stores the start of a new instance, and asks for its place. answer is that of the owner, if the start has
// asked already.
func (ep *episodes) enqueue(in *loadedInstance, start *message, answer *history.QueueMessage, mayRefuse bool) error {
	in.messages = append(in.messages, start)
	if err := ep.instances.removeReplaced(in); err != nil {
		return err
	}
	if answer == nil || answer.Tentative { // the start time has come while it booked
		return ep.askForPlace(in, mayRefuse, start.passed)
	}
	fx := partition.EnterQueue(&ep.state, in.addr, in.record, answer, ep.now)
	ep.timers.addAll(fx.Armed)
	if in.record.HasPlace() {
		ep.instances.requestTurn(in)
	} else if err := (placeChecks{ep}).planCheck(in); err != nil {
		return err
	}
	return ep.instances.store(in)
}

// askForPlace makes the first ask of an instance: a new one, or one whose scheduled start has come. If the start
// has waited, newer ones may have declared other limits.
func (ep *episodes) askForPlace(in *loadedInstance, mayRefuse, waited bool) error {
	if why := partition.WhyNotQueued(in.addr, in.record); why != nil {
		return ep.refuseRun(in, why)
	}
	fx := partition.AskForPlace(&ep.state, in.addr, in.record, ep.now, mayRefuse)
	if waited {
		fx.Sent[0].Event.Body.(*history.QueueMessage).OldLimits = true
	}
	ep.timers.addAll(fx.Armed)
	if err := (placeChecks{ep}).planCheck(in); err != nil {
		return err
	}
	if in.record.IsSuspended() {
		fx.Sent = append(fx.Sent, partition.StepAside(&ep.state, in.addr, in.record, ep.now)...)
	}
	if err := ep.lanes.send(fx.Sent); err != nil {
		return err
	}
	if in.fresh {
		return ep.instances.store(in)
	}
	return partition.SaveRecord(&ep.state, in.addr, in.record)
}

// refuseRun fails an instance for which the owner has no ticket.
func (ep *episodes) refuseRun(in *loadedInstance, why *history.Failure) error {
	partition.ForgetTicket(&ep.state, in.addr, in.record)
	return ep.failUnbegun(in, why)
}

// failUnbegun fails an instance that gets no place. If a parent hears of that, nothing of the instance stays. Otherwise
// it does, because it is all that tells of the refusal. It also stays if it has continued as new, or has inherited steps to
// check, or unread events.
func (ep *episodes) failUnbegun(in *loadedInstance, why *history.Failure) error {
	deletion, continued := partition.Unqueued, in.record.Status != history.Pending && in.record.JustContinued() && !in.record.InFirstExecution()
	if in.record.Status == history.Pending && in.record.HistoryOf == "" { // before the first commit, a local activity gets no key
		deletion = partition.NeverRan
	}
	if r := in.record; r.Parent != nil && r.Parent.Operation == "" && r.Status == history.Pending && ep.knowsAllOf(in) {
		why = why.AsNotBegun() // so a rewind of the parent can tell it from a purged child
	}
	if err := ep.endByServer(in, &history.ExecutionCompleted{Status: history.Failed, Failure: why}, nil); err != nil {
		return err
	}
	if in.record.Parent == nil || in.record.IsKept() || continued {
		return nil
	}
	if err := partition.DeleteInstance(&ep.state, in.addr, in.record); err != nil {
		return err
	}
	if err := partition.KeepGeneration(&ep.state, ep.cfg.secret(), in.addr, in.record, deletion); err != nil {
		return err
	}
	ep.instances.purged(in)
	return partition.PurgeReplies(&ep.state, in.addr) // also of the run that it has replaced: no purge would find them
}

// endDisplaced ends a run that is too old for its queue, before anything of it runs. A rewound one fails again,
// because nothing has cleaned up after its failure.
func (ep *episodes) endDisplaced(in *loadedInstance, refusal *history.QueueMessage) error {
	p, end := in.record.Place, &history.ExecutionCompleted{Status: history.Canceled, Failure: new(*refusal.Failure)}
	if p.Rewound {
		end.Status, end.Failure.Type, end.Failure.MayHaveActed = history.Failed, history.FailureQueueFull, in.record.WasUnclear
	}
	p.Age, p.Displaced = refusal.Age, true
	return ep.endByServer(in, end, nil)
}

// deliverQueueMessage gives a run what the owner of its queue says. The owner gets back what nobody wants any more.
func (dl *delivery) deliverQueueMessage(in *loadedInstance, body *history.QueueMessage, m *message) error {
	if err := dl.instances.tentative.answer(in.ref, body); err != nil {
		return err
	}
	if in.record == nil || !in.record.Place.Has(body.Ticket) || in.record.Place.Entry.Queue != body.Entry.Queue {
		if body.Op == history.QueueGrant || body.Op == history.QueueAccept || body.Op == history.QueueRefer {
			release := &history.QueueMessage{Op: history.QueueRelease, Entry: body.Entry, Ticket: body.Ticket}
			if body.Tentative { // a booking
				release.Ordered, release.Age = true, body.Age
			}
			return dl.replyWith(m, partition.MessageToQueue(in.addr, release, dl.now))
		}
		dl.discardRecorded(m)
		return nil
	}
	if body.Unconfirmed && (body.Op == history.QueueGrant || body.Op == history.QueueAccept) {
		confirm := &history.QueueMessage{Op: history.QueueConfirm, Entry: body.Entry, Ticket: body.Ticket, Ordered: true}
		if err := dl.lanes.send([]partition.OutboxMessage{partition.MessageToQueue(in.addr, confirm, dl.now)}); err != nil {
			return err
		}
	}
	var err error
	p := in.record.Place
	switch waits := p.Waits(); {
	case body.Op == history.QueueEvict:
		if body.Ordered && in.record.CancelRequested.IsZero() { // then the record is written
			p.Age, p.Displaced = body.Age, true
		}
		m.Event.Body = &history.ExecutionCancelRequested{Reason: fmt.Sprintf("a newer run needs its place in queue %q", body.Entry.Queue)}
		return dl.postCancel(in, m)
	case body.Op == history.QueueGrant && waits:
		p.Age, p.Frees = body.Age, body.Frees
		err = dl.episodes.takePlace(in)
	case body.Op == history.QueueAccept && waits && p.Age != body.Age:
		p.Age = body.Age
		err = partition.SaveRecord(&dl.state, in.addr, in.record)
	case body.Op == history.QueueRefer && waits:
		if err = dl.lanes.send(partition.AskInstead(in.addr, in.record, dl.now)); err == nil {
			err = partition.SaveRecord(&dl.state, in.addr, in.record)
		}
	case body.Op == history.QueueRefuse && waits && body.Failure.Type == history.FailureCanceled:
		err = dl.episodes.endDisplaced(in, body)
	case body.Op == history.QueueRefuse && waits:
		err = dl.episodes.refuseRun(in, body.Failure)
	}
	dl.discardRecorded(m)
	return err
}

// takePlace lets a run that has got its place begin, or go on.
func (ep *episodes) takePlace(in *loadedInstance) error {
	fx, outcome, err := partition.TakePlace(&ep.state, in.addr, in.record, ep.now)
	if err != nil {
		return err
	}
	if outcome != nil {
		if err := ep.instances.post(in, newMessage(ep.now, outcome)); err != nil {
			return err
		}
		return ep.instances.store(in)
	}
	if len(fx.Sent) > 0 {
		ep.state.open.full = true // they may be as large as those of a rewind
	}
	if err := ep.runOn(in, fx); err != nil {
		return err
	}
	return errors.Join(ep.activities.recovery.release(in), ep.freeIfIdle(in))
}

// timeOutInQueue cancels a run whose deadline has passed before it had a place.
func (ep *episodes) timeOutInQueue(in *loadedInstance) error {
	end := canceledByServer(in, fmt.Sprintf("its deadline has passed while it waited in queue %q", in.record.Place.Entry.Queue))
	end.Failure.Inner = []*history.Failure{timeoutFailure("timed out")}
	return ep.endByServer(in, end, nil)
}

// addPlace adds the wait for a place. Only the owner of the queue knows more.
func (cs *causes) addPlace(p *partition.Place) {
	if p.LacksKey() {
		if p.State != partition.PlaceNone {
			cs.add(history.Cause{Kind: history.WaitsForQueue, Target: p.Entry.Queue, Since: cs.since, State: history.QueueKeyUnknown})
		}
	} else if p.Waits() {
		cs.add(history.Cause{Kind: history.WaitsForQueue, Target: p.Entry.Queue, Since: p.Since, Queue: &history.QueuePosition{Key: p.Entry.Key, Priority: p.Entry.Priority}})
	}
}
