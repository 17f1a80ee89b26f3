package leader

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// entities does what entities need besides what all instances need: locks, scheduled
// operations, and runs of their code.
type entities struct {
	*base
	instances    *instances
	episodes     *episodes
	parking      *parking
	timers       *timers
	lanes        *lanes
	delivery     *delivery
	backpressure *backpressure
	tracer       *tracer
	waits        *entityWaits

	failedSignals *failedSignals
	expiry        *expiry

	created int32 // how many executions of entities began in this leadership
}

// post gives a message to an entity, and creates the entity if it does not exist. The next run
// records the message; if that does not come soon, the message is stored.
func (es *entities) post(in *loadedInstance, m *message) error {
	switch body := m.Event.Body.(type) {
	case *history.EntityUnlockSent:
		if in.record == nil || !in.record.Entity.IsHolder(body.Holder) {
			return es.withdraw(in, body, m)
		}
		return es.unlock(in, m)
	case *history.EntityOperationSignaled:
		if body.ScheduledTime.After(es.now) {
			return es.scheduleSignal(in, m)
		}
	case *history.EntityOperationCalled:
		if b := backlogOf(in); in.record != nil && body.Caller != nil && !ofSection(in.record, body) && es.backpressure.isFull(b) {
			return es.delivery.replyWith(m, partition.RefuseCall(in.addr, body.Caller, b.operations, b.bytes))
		}
	}
	es.createIfMissing(in)
	in.entity.add(in.record, m)
	in.entity.addUnstored(m, es.uptime)
	es.backpressure.markIfFull(in)
	if in.record.IsParked() || in.resting {
		return es.instances.store(in)
	}
	if in.entity.ready(in.record) || !in.inboxLoaded {
		es.instances.requestTurn(in)
	}
	es.instances.storeLater(in)
	// What is stored together has to fit into one entry.
	if in.unstoredBytes += len(history.PayloadOf(m.Event.Body)); in.unstoredBytes > maxUnstoredBytes {
		return es.instances.store(in)
	}
	return nil
}

// createIfMissing creates an entity if it does not exist.
func (es *entities) createIfMissing(in *loadedInstance) {
	if in.record != nil {
		return
	}
	es.created++
	es.expiry.pacer.Earn(2 * sweepsPerStay)
	execution := history.ChildExecution(history.ExecutionID(fmt.Sprintf("%d/%d/%s", es.cfg.Partition, es.epoch, in.addr)), es.created)
	in.record = partition.NewEntityRecord(in.addr, execution, in.entity.previous, es.now)
	in.fresh, in.inboxLoaded = true, true
}

// startNext handles the next messages of an entity. Locks need no code. Operations start a run of
// the entity's code.
func (es *entities) startNext(in *loadedInstance, line *workerLine) error {
	for in.record != nil && in.entity.ready(in.record) {
		q := in.entity.activeQueue(in.record)
		var err error
		switch (*q)[0].Event.Body.(type) {
		case *history.EntityLockRequested:
			err = es.lock(in, in.entity.take(q))
		case *history.EntityUnlockSent: // an earlier version stored it
			err = es.unlock(in, in.entity.take(q))
		default:
			return es.startRun(in, line)
		}
		if err != nil {
			return err
		}
	}
	es.instances.checkIdle(in)
	return nil
}

// lock locks an entity and tells the critical section that asked for it.
func (es *entities) lock(in *loadedInstance, m *message) error {
	granted, err := partition.LockEntity(&es.state, in.addr, in.record, &m.InboxMessage, es.now)
	if err != nil {
		return err
	}
	es.markRecorded(in, m)
	return es.lanes.send([]partition.OutboxMessage{granted})
}

// unlock unlocks an entity as soon as the message arrives. That needs no code, so it works also
// while no node binds the entity. Operations of the section that have not run yet still come
// before all others.
func (es *entities) unlock(in *loadedInstance, m *message) error {
	if err := partition.UnlockEntity(&es.state, in.addr, in.record, &m.InboxMessage, es.now); err != nil {
		return err
	}
	es.markRecorded(in, m)
	es.forgetIfGone(in)
	if in.record != nil && !in.record.IsParked() && (!in.inboxLoaded || in.entity.ready(in.record)) {
		es.instances.requestTurn(in)
	}
	return nil
}

// withdraw removes the lock request of a critical section that does not hold the entity. If
// there is no request either, an earlier message has released it, and this one is dropped.
func (es *entities) withdraw(in *loadedInstance, unlock *history.EntityUnlockSent, m *message) error {
	if in.record == nil || unlock.Holder == nil {
		es.delivery.discard(m)
		return nil
	}
	if err := es.instances.loadInbox(in); err != nil {
		return err
	}
	request := in.entity.requests[holderOf(unlock.Holder)]
	if request == nil {
		es.delivery.discard(m)
		return nil
	}
	delete(in.entity.requests, holderOf(unlock.Holder))
	in.entity.waiting--
	request.done = true
	if request.Number != 0 {
		if err := partition.WithdrawLock(&es.state, in.addr, in.record, &request.InboxMessage); err != nil {
			return err
		}
	} else {
		es.delivery.discard(request)
	}
	es.forgetIfGone(in)
	es.delivery.discard(m)
	es.instances.checkIdle(in)
	return nil
}

// scheduleSignal stores an operation until it is due.
func (es *entities) scheduleSignal(in *loadedInstance, m *message) error {
	es.createIfMissing(in)
	timer, err := partition.ScheduleSignal(&es.state, in.addr, in.record, &m.InboxMessage)
	if err != nil {
		return err
	}
	es.timers.add(timer)
	es.backpressure.markIfFull(in)
	es.instances.checkIdle(in)
	es.markRecorded(in, m)
	return nil
}

// fireSignal gives a scheduled operation to its entity.
func (es *entities) fireSignal(in *loadedInstance, t partition.Timer) error {
	if in.record == nil || in.entity == nil {
		return fmt.Errorf("run a scheduled operation of %s: the entity is missing", in.addr)
	}
	row, err := partition.ReadSignal(&es.state, in.addr, t.ID, t.Due)
	if err != nil || row == nil {
		return err
	}
	m := &message{InboxMessage: *row}
	m.Event.Time = es.now
	m.Event.Body.(*history.EntityOperationSignaled).ScheduledTime = t.Due
	return es.post(in, m)
}

// markRecorded is called when the open entry records messages of an entity. It attaches the
// answers to them to the entry.
func (es *entities) markRecorded(in *loadedInstance, all ...*message) {
	for _, m := range all {
		m.done = true
	}
	es.state.open.needed = true
	in.fresh, in.unstoredBytes = false, 0
	es.instances.confirm(in, all)
	if in.entity.hasUnstored() {
		es.instances.storeLater(in)
	} else {
		in.hasUnstored = false
	}
}

// forgetIfGone forgets an entity that has no rows any more. If it still has messages in memory,
// it continues to exist, and its rows are written again.
func (es *entities) forgetIfGone(in *loadedInstance) {
	if !in.record.IsGone() {
		return
	}
	if in.job != nil || in.entity.waiting > 0 {
		in.fresh = true
		return
	}
	in.entity.unload()
	in.entity.previous = in.record
	in.record, in.fresh, in.hasUnstored = nil, false, false
	in.unapplied++
	es.state.open.instances = append(es.state.open.instances, in)
}

// empty drops everything that an entity still has to do. The entity must not run.
func (es *entities) empty(in *loadedInstance) error {
	if err := es.instances.store(in); err != nil { // so that the senders have their answers
		return err
	}
	es.parking.probeAnother(in)
	in.entity.unload()
	in.inboxLoaded = true
	return partition.EmptyEntity(&es.state, in.addr, in.record)
}

// overdue reports whether a message of an entity has waited too long to stay in memory only.
func (es *entities) overdue(in *loadedInstance) bool {
	in.hasUnstored = false
	if !in.entity.hasUnstored() {
		return false
	}
	if es.uptime-in.entity.unstored[0].since >= es.tempo.Patience() {
		return true
	}
	es.instances.storeLater(in)
	return false
}

// store writes the messages of an entity that are only in memory to its inbox.
func (es *entities) store(in *loadedInstance) error {
	all := in.entity.unstoredMessages()
	if len(all) == 0 {
		return nil
	}
	if err := partition.StoreMessages(&es.state, in.addr, in.record, inboxMessages(all)); err != nil {
		return err
	}
	es.stats.Stored += uint64(len(all))
	es.instances.checkIdle(in)
	in.entity.markStored(in)
	es.instances.markWritten(in, all)
	return nil
}
