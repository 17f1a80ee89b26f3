package leader

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// declaredQueues knows which orchestrators declare a queue, so that their starts keep their order there before a
// worker has computed their keys.
//
// Nobody registers a declaration. A partition learns of one from the code that is connected, from a first turn or from a
// caller. It tells the owner of the queue, which announces it to all partitions, and admits no new run until all
// have answered. Each partition first gives tickets to the starts that it has accepted before.
type declaredQueues struct {
	rows map[partition.NamedOrchestrator]string // a copy of the state; nil until it is read
	told map[partition.NamedOrchestrator]string // to their owners, and not announced here yet
}

// of returns the queue that an orchestrator is known to declare, or "".
func (d *declaredQueues) of(b *base, o partition.NamedOrchestrator) (queue string, err error) {
	if d.rows == nil {
		d.rows, err = partition.ReadDeclaredQueues(&b.state, b.cfg.Partition)
	}
	return d.rows[o], err
}

// set notes the queue of an orchestrator; "": it has none.
func (d *declaredQueues) set(b *base, o partition.NamedOrchestrator, queue string) error {
	delete(d.told, o)
	if known, err := d.of(b, o); err != nil || known == queue {
		return err
	}
	partition.SetDeclaredQueue(&b.state, b.cfg.Partition, o, queue)
	if d.rows[o] = queue; queue == "" {
		delete(d.rows, o)
	}
	return nil
}

func (c *Config) declaredQueue(work history.Work) (queue string, present bool) {
	if c.DeclaredQueue == nil {
		return "", false
	}
	return c.DeclaredQueue(work)
}

// now returns the queue that the code declares for some work, or "". The rows count only while no code is connected.
func (d *declaredQueues) now(b *base, work history.Work) (string, error) {
	if b.cfg.formatLevel() < history.SetupLevel {
		return "", nil
	}
	if queue, present := b.cfg.declaredQueue(work); present || queue != "" {
		return queue, nil
	}
	return d.of(b, partition.NamedOrchestrator{Hub: work.Hub, Name: work.Name})
}

// entryFor returns the entry for a start that names no queue, or nil. It tells the owner of a declaration that is new.
func (d *declaredQueues) entryFor(ls *lanes, from history.InstanceID, work history.Work) (*history.QueueEntry, error) {
	o := partition.NamedOrchestrator{Hub: work.Hub, Name: work.Name}
	queue, err := d.of(ls.base, o)
	if queue == "" && err == nil {
		if queue, err = d.now(ls.base, work); queue != "" && err == nil {
			err = d.tellOwner(ls, from, o, queue)
		}
	}
	if queue == "" {
		return nil, err
	}
	return &history.QueueEntry{Queue: queue, Key: history.UnknownKey}, err
}

// tellOwner tells the owner of a queue that an orchestrator declares it, unless that was announced here. from is an
// instance of this partition, because a restore moves each message with its sender.
func (d *declaredQueues) tellOwner(ls *lanes, from history.InstanceID, o partition.NamedOrchestrator, queue string) error {
	if known, err := d.of(ls.base, o); err != nil || known == queue || d.told[o] == queue {
		return err
	}
	if d.told == nil {
		d.told = make(map[partition.NamedOrchestrator]string)
	}
	d.told[o] = queue
	declare := &history.QueueMessage{Op: history.QueueDeclare, Entry: history.QueueEntry{Queue: queue, Key: o.Name}}
	return ls.send([]partition.OutboxMessage{partition.MessageToQueue(partition.Address{Hub: o.Hub, ID: from}, declare, ls.now)})
}

// deleteAll forgets the orchestrators of a task hub, and returns how many.
func (d *declaredQueues) deleteAll(b *base, hub history.TaskHub) (int, error) {
	if _, err := d.of(b, partition.NamedOrchestrator{}); err != nil {
		return 0, err
	}
	var names []string
	for o := range maps.Keys(d.rows) {
		if o.Hub == hub {
			names = append(names, o.Name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		if err := d.set(b, partition.NamedOrchestrator{Hub: hub, Name: name}, ""); err != nil {
			return 0, err
		}
	}
	return len(names), nil
}

// findQueue gives a client's start the entry with the unknown key, if it needs one. A caller that has the declaration
// itself may be the first to tell of it. It does not overrule a worker, because it may be out of date.
func (r *startCommand) findQueue(l *loop) error {
	if r.Queue != nil && !r.Queue.Declared {
		return nil
	}
	entry, err := l.instances.declared.entryFor(&l.lanes, r.Instance.ID, history.WorkOf(r.Instance.Hub, r.Name, r.Version))
	if r.Queue == nil || err != nil {
		r.Queue = entry
		return err
	}
	r.Queue = new(*r.Queue)
	if r.Queue.Declared, r.computed = false, true; entry != nil || l.cfg.formatLevel() < history.SetupLevel {
		return nil
	}
	return l.instances.declared.tellOwner(&l.lanes, r.Instance.ID, partition.NamedOrchestrator{Hub: r.Instance.Hub, Name: r.Name}, r.Queue.Queue)
}

// refusePriority returns an error if a caller gives a priority that a declaration would replace. Go code that names its queue
// may be from before the declaration, and a restart or a schedule has nobody to correct it. Their starts go on.
func (r *startCommand) refusePriority(l *loop) (refusal, err error) {
	if r.Queue == nil || r.Queue.Priority == 0 || r.Queue.Limits != nil || r.Replaces != "" || r.Scheduled != nil || r.answer != nil {
		return nil, nil
	}
	queue, err := l.instances.declared.now(l.instances.base, history.WorkOf(r.Instance.Hub, r.Name, r.Version))
	if queue == "" {
		return nil, err
	}
	return fmt.Errorf("%w: orchestrator %q declares queue %q, and takes the priority from its input; remove the priority from the start", api.ErrInvalid, r.Name, queue), err
}

// withQueue returns the start in a message, or a copy with the unknown key if it needs that.
func (d *declaredQueues) withQueue(ls *lanes, hub history.TaskHub, from history.InstanceID, started *history.ExecutionStarted) (*history.ExecutionStarted, error) {
	if started.Queue != nil {
		return started, nil
	}
	entry, err := d.entryFor(ls, from, history.WorkOf(hub, started.Name, started.Version))
	if entry != nil {
		started = new(*started)
		started.Queue = entry
	}
	return started, err
}

// withoutUnknownKey returns a start as a history may have it.
func withoutUnknownKey(started *history.ExecutionStarted) *history.ExecutionStarted {
	if started.Queue.LacksKey() {
		started = new(*started)
		started.Queue = nil
	}
	return started
}

// enrolledAtOnce is how many pending runs one message looks at.
const enrolledAtOnce = 64

// deliverAnnouncement notes the queue of an orchestrator, and gives a page of its pending runs their tickets. It goes on
// with a message to this partition, and answers the owner behind the last ask. If the queue is known here, all starts
// have tickets, or an earlier announcement is still at work, for which the owner waits, too.
func (dl *delivery) deliverAnnouncement(sent *partition.OutboxMessage, body history.QueueMessage, m *message) error {
	o, queue := partition.NamedOrchestrator{Hub: sent.Hub, Name: body.Entry.Key}, body.Entry.Queue
	next := partition.MessageToQueue(partition.Address{Hub: sent.Hub, ID: sent.To}, &body, dl.now)
	var after history.ListPosition
	var runs []history.InstanceID
	if body.Ticket.Run != "" {
		after = history.ListPosition{Created: time.Unix(0, int64(body.Age)).UTC(), ID: history.InstanceID(body.Ticket.Run)}
	} else {
		known, err := dl.instances.declared.of(dl.base, o)
		if err != nil {
			return err
		}
		if known == queue {
			body.Op = history.QueueAnnounced
			return dl.replyWith(m, next)
		}
		if err := dl.instances.declared.set(dl.base, o, queue); err != nil {
			return err
		}
		runs = dl.instances.unlisted(o)
	}
	page, err := partition.PendingAfter(&dl.state, dl.cfg.Partition, o.Hub, o.Name, after, enrolledAtOnce)
	if err != nil {
		return err
	}
	for _, p := range page {
		runs = append(runs, p.ID)
	}
	for _, id := range runs {
		if err := dl.enroll(api.InstanceRef{Hub: o.Hub, ID: id}, o.Name, queue); err != nil {
			return err
		}
	}
	if len(page) < enrolledAtOnce {
		body.Op, body.Age, body.Ticket.Run = history.QueueAnnounced, 0, ""
	} else {
		last := page[len(page)-1]
		next.To, body.Age, body.Ticket.Run = sent.To, history.QueueAge(last.Created.UnixNano()), history.ExecutionID(last.ID)
	}
	return dl.replyWith(m, next)
}

// unlisted returns the runs of an orchestrator that are only in memory so far, sorted.
func (is *instances) unlisted(o partition.NamedOrchestrator) (all []history.InstanceID) {
	for ref, in := range is.loaded {
		if in.fresh && in.entity == nil && ref.Hub == o.Hub && in.record.Name == o.Name {
			all = append(all, ref.ID)
		}
	}
	slices.Sort(all)
	return all
}

// enroll gives a run the ticket that it would have got at its start; see [partition.Enroll].
func (dl *delivery) enroll(ref api.InstanceRef, name, queue string) error {
	in, err := dl.instances.load(ref)
	if err != nil || in.record == nil || in.record.Name != name {
		return err
	}
	scheduled := in.record.StartArmed
	ask := partition.Enroll(&dl.state, in.addr, in.record, queue, dl.lanes.lastTicket(ref.Hub, queue), dl.now)
	if ask == nil {
		return nil
	}
	if scheduled && !in.record.StartArmed {
		dl.instances.requestTurn(in)
	}
	if err := dl.lanes.send(ask); err != nil {
		return err
	}
	if in.fresh {
		return dl.instances.store(in)
	}
	return partition.StoreMessages(&dl.state, in.addr, in.record, nil) // the record; a parked run stays so
}
