package queues

import (
	"cmp"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Effects is what a step of a queue's owner leaves to the leader.
type Effects struct {
	// Messages are for runs. They must be sent in the same entry, in this order.
	Messages []rows.OutboxMessage
	// Unfinished is set if [Serve] has more to do.
	Unfinished bool
	// Armed are the graces of runs that have ended; see [EndGrace].
	Armed []rows.Timer
	// Due is when [Serve] will have something to do, if nothing else happens; zero: never.
	Due time.Time
}

// How many turns are served with a message, how many runs an ask evicts, and how many turns and keys [Serve] serves.
const (
	turnsPerMessage = 2
	evictionsPerAsk = 64
	Page            = 64
)

// queueOwner changes the rows of one queue.
type queueOwner struct {
	*storedQueue
	store       rows.Store
	now         time.Time
	messages    []rows.OutboxMessage
	armed       []rows.Timer
	partitionOf func(history.Slot) uint32 // may be nil
}

// ownQueue calls step, and writes the row of the queue if step reports a change.
func ownQueue(s rows.Store, a Address, now time.Time, step func(*queueOwner) (changed bool, err error)) (Effects, error) {
	q, err := readQueue(s, a)
	o, changed := &queueOwner{storedQueue: q, store: s, now: now}, false
	if err == nil {
		changed, err = step(o)
	}
	switch {
	case err != nil:
		return Effects{}, fmt.Errorf("queue %s: %w", a, err)
	case !changed:
	case q.declared != nil || q.set != history.QueueSettings{} || q.keys > 0 || q.booked > 0 || q.arrivals.matters():
		s.Set(q.queueKey(), encodeQueueRecord(&q.queueRow))
	case q.stored:
		s.Delete(q.queueKey())
	}
	return Effects{o.messages, q.unfinished(), o.armed, q.arrivals.due()}, nil
}

// Apply records a message for the owner of a queue. It touches a bounded number of rows. partitionOf may be nil.
func Apply(partitionOf func(history.Slot) uint32, s rows.Store, a Address, from history.InstanceID, m *history.QueueMessage, now time.Time) (Effects, error) {
	return ownQueue(s, a, now, func(o *queueOwner) (bool, error) {
		o.partitionOf = partitionOf
		t := &ticketRow{ticketName: ticketName{from, m.Ticket.Run}, number: m.Ticket.Number, priority: m.Entry.Priority, orchestrator: m.Orchestrator,
			mustWait: m.Op == history.QueueAsk && !m.MayRefuse}
		if m.For != "" {
			t.instance, t.via = m.For, from
		}
		switch {
		case m.Op == history.QueueDeclare:
			o.announce(m.Entry.Key)
			return true, nil
		case m.Op == history.QueueAnnounced:
			o.arrivals.heldSince = o.now
			o.arrivals.unanswered = max(o.arrivals.unanswered-1, 0) // the queue may have been deleted meanwhile
			return true, o.admitArrivals(arrivalsPerMessage)
		case m.Entry.LacksKey():
			return true, o.applyWithoutKey(t, m)
		}
		if err := m.Entry.Validate(); err != nil && m.Op == history.QueueAsk { // it can have no row
			o.tell(m.Entry.Key, t, history.QueueRefuse).Failure = queueFailure(history.FailureNoQueue, "%v", err)
			return false, nil
		}
		k, err := o.readKey(m.Entry.Key)
		if err != nil {
			return false, err
		}
		unbooked, err := o.unbook(k, t, m.Age)
		if err != nil {
			return false, err
		}
		known, err := o.readTicket(k.name, t.ticketName)
		switch {
		case err != nil:
		case m.Op == history.QueueAsk:
			err = o.ask(k, t, known, m)
		case m.Op == history.QueueBook:
			err = o.takeBooking(k, t, known, m)
		case m.Op == history.QueueEcho && m.For != "":
			if known == nil || !known.overtakes {
				return unbooked, nil
			}
			err = o.overtakeLater(k, known)
		case m.Op == history.QueueEcho && m.Again:
			err = o.callRest(k, m.Age)
		case m.Op == history.QueueEcho && m.Age == k.round:
			k.echoes--
		case m.Op == history.QueueEcho, known == nil, known.number != t.number: // it is out of date
			return unbooked, nil
		case m.Op == history.QueueConfirm:
			err = o.confirm(k, known)
		default:
			err = o.release(k, known, m)
		}
		if err != nil {
			return false, err
		}
		return true, o.serveKey(k)
	})
}

// serveKey writes a key whose runs have changed, and grants the places that follow from that.
func (o *queueOwner) serveKey(k *queueKeyRow) error {
	if k.unconfirmed == 0 {
		k.floors = nil
	}
	if k.undecided() > 0 { // a run that is about to get a place must not count as waiting
		o.writeKey(k)
		err := o.serveTurns(turnsPerMessage)
		if err == nil {
			k, err = o.readKey(k.name)
		}
		if err == nil {
			err = o.decideAsks(k)
		}
		if err != nil {
			return err
		}
	}
	o.writeKey(k)
	return o.serveTurns(turnsPerMessage)
}

// Serve grants a page of the places that a raised limit or an ended pause has freed.
func Serve(s rows.Store, a Address, now time.Time) (Effects, error) {
	return ownQueue(s, a, now, func(o *queueOwner) (bool, error) {
		if o.arrivals.leaving = o.arrivals.leaving || o.arrivals.isOverdue(now); !o.unfinished() {
			return false, nil
		}
		return true, o.servePage()
	})
}

// ask answers a run that wants a place, or puts it in line. known is its earlier ticket, or nil.
func (o *queueOwner) ask(k *queueKeyRow, t, known *ticketRow, m *history.QueueMessage) error {
	o.declare(m)
	if err := cmp.Or(o.giveAge(t, m), o.inheritRank(t)); err != nil {
		return err
	}
	if known != nil || o.booked == 0 {
		return o.enter(k, t, known, m)
	}
	more, err := o.callBooked(k, t.rank())
	if err != nil {
		return err
	}
	if more && !m.Returning {
		o.callLater(k, t.rank()+1)
		return o.book(k, t, t.rank())
	}
	return o.enterAnew(k, t, m)
}

// giveAge gives the ticket of an ask its age.
func (o *queueOwner) giveAge(t *ticketRow, m *history.QueueMessage) error {
	if !m.Ordered && o.lastAge == 0 {
		return nil
	}
	err := o.advanceAge()
	if t.age, t.again = min(m.Age, o.lastAge), m.Again; t.again {
		t.asked = o.lastAge
	} else if t.age == 0 && !m.Returning {
		t.age = o.lastAge
	}
	return err
}

// enterAnew is enter after bookings were called: one of them may have been that of the same run.
func (o *queueOwner) enterAnew(k *queueKeyRow, t *ticketRow, m *history.QueueMessage) error {
	known, err := o.readTicket(k.name, t.ticketName)
	if err != nil || known != nil && known.number > t.number {
		return err
	}
	return o.enter(k, t, known, m)
}

// enter gives a run a ticket, or lets it take the known one over.
func (o *queueOwner) enter(k *queueKeyRow, t, known *ticketRow, m *history.QueueMessage) error {
	switch {
	case known == nil && (m.Tentative || m.Returning):
		return o.judge(k, t, m)
	case known == nil: // nobody waits for the answer, so it can be judged in its order
		if arrives, err := o.mustArrive(t); err != nil {
			return err
		} else if !arrives {
			return o.judge(k, t, m)
		}
		o.arrive(k, t)
	case t.via == "": // otherwise the run itself has asked since
		if known.referred() && known.again {
			known.age, known.mustWait = t.age, t.mustWait
		}
		known.number, known.via = t.number, ""
		if known.stands == standsAway {
			o.leaveLine(k, known)
			o.enterLine(k, known, standsReturning)
		}
		o.writeTicket(k, known)
		o.answerAsk(k, known, m.Tentative || known.unconfirmed)
	}
	return nil
}

// judge answers the ask of a run that has no ticket, or leaves it undecided.
func (o *queueOwner) judge(k *queueKeyRow, t *ticketRow, m *history.QueueMessage) error {
	rewound := t.via != "" && !m.MayRefuse // its parent knows neither whether it exists, nor its age
	switch failure := o.refusal(k); {
	case rewound && (o.undeclared() || o.limits().WhenFull != history.FullWaits),
		!m.MayRefuse && m.Ordered && !m.Returning && k.undecided() > 0,
		m.MayRefuse && m.Ordered && !o.undeclared() && (failure != nil || o.mayDisplaceNeedlessly(k, t) || k.undecided() > 0):
		if o.enterLine(k, t, standsUndecided); t.referred() {
			o.tell(k.name, t, history.QueueRefer)
		}
	case m.MayRefuse && failure != nil:
		o.refuse(k, t, failure)
	default:
		return o.admit(k, t, m)
	}
	return nil
}

// declare takes the limits of an ask, unless the queue has newer ones.
func (o *queueOwner) declare(m *history.QueueMessage) {
	at := o.now.UnixNano()
	if m.Prepared != 0 {
		at = min(at, m.Prepared)
	}
	if old := m.OldLimits || m.Prepared != 0 && at < o.declaredAt; m.Entry.Limits == nil || old && o.declared != nil {
		return
	}
	was := o.limits()
	if o.declared = new(*m.Entry.Limits); m.Ordered && !m.OldLimits {
		o.declaredAt = at
	}
	o.reviewIfRaised(was)
}

func (o *queueOwner) refuse(k *queueKeyRow, t *ticketRow, why *history.Failure) {
	o.refused++
	o.tell(k.name, t, history.QueueRefuse).Failure = why
}

// admit puts a run in line, unless newer ones have displaced it.
func (o *queueOwner) admit(k *queueKeyRow, t *ticketRow, m *history.QueueMessage) error {
	if !m.Returning {
		if arrives, err := o.mustArrive(t); err != nil {
			return err
		} else if arrives {
			t.mustWait = true
			o.arrive(k, t)
			o.answerAsk(k, t, m.Tentative)
			return nil
		}
	}
	displaced, err := o.isDisplaced(k, t, m.Returning)
	if err != nil {
		return err
	}
	if displaced && !m.Returning {
		o.refuseDisplaced(k, t)
		return nil
	}
	if t.again && t.age == 0 {
		t.age = o.lastAge
	}
	stands, first := waitsWith(t.priority), !m.Returning && !t.again
	if o.admitsNow(k) {
		stands = standsHolding
	} else if m.Returning {
		stands = standsReturning
	}
	cancels := first && o.limits().WhenFull.Cancels()
	if t.unconfirmed = cancels && m.Ordered && m.Tentative; t.unconfirmed {
		k.unconfirmed++
		if len(k.floors) > 0 {
			t.admitted = o.lastAge
		}
	}
	o.enterLine(k, t, stands)
	if displaced {
		o.evict(k, t) // before the grant, so that its code does not go on
	}
	o.answerAsk(k, t, m.Tentative)
	if first && stands.isNew() && t.age != 0 && t.age < o.lastAge {
		err = o.overtakeLater(k, t)
	}
	if err == nil && cancels && !t.unconfirmed {
		err = o.makeRoom(k, t)
	}
	if err == nil && m.Returning && o.limits().WhenFull.Cancels() {
		err = o.raiseFloorIfFull(k)
	}
	return err
}

// refusal returns why a new run of a key is not to be started, or nil.
func (o *queueOwner) refusal(k *queueKeyRow) *history.Failure {
	switch l := o.limitsOf(k); {
	case o.undeclared():
		return queueFailure(history.FailureNoQueue, "neither code nor an operator has given queue %q limits", o.addr.Name)
	case l.WhenFull == history.FullRefuses && limitReached(k.holding()+k.waiting()+k.promised-k.ending, l.PerKey):
		return queueFailure(history.FailureQueueFull, "queue %q has no free place for key %q; its limit is %d", o.addr.Name, k.name, l.PerKey)
	case limitReached(k.waiting()+o.promisedToWait(k)-k.ending, l.MaxWaiting):
		return queueFailure(history.FailureQueueFull, "too many runs wait in queue %q for key %q; its limit is %d", o.addr.Name, k.name, l.MaxWaiting)
	}
	return nil
}

func queueFailure(kind, format string, args ...any) *history.Failure {
	return &history.Failure{Type: kind, Message: fmt.Sprintf(format, args...)}
}

// answerAsk tells a run where it stands.
func (o *queueOwner) answerAsk(k *queueKeyRow, t *ticketRow, tentative bool) {
	if t.stands == standsHolding {
		o.tell(k.name, t, history.QueueGrant)
	} else if tentative && t.stands != standsUndecided {
		o.tell(k.name, t, history.QueueAccept)
	}
	if t.evicted {
		o.tell(k.name, t, history.QueueEvict)
	}
}

// release takes a run out of its line.
func (o *queueOwner) release(k *queueKeyRow, t *ticketRow, m *history.QueueMessage) error {
	held := t.stands == standsHolding
	if m.Away && o.declared.CountsAway() {
		o.leaveLine(k, t)
		o.enterLine(k, t, standsAway)
	} else {
		if err := o.noteFull(k, t); err != nil {
			return err
		}
		o.forget(k, t)
	}
	switch {
	case m.Strays == nil:
	case held:
		return o.awaitStrays(k, t.instance, standsHolding, m.Strays.All)
	case o.declared.CountsAway():
		return o.awaitStrays(k, t.instance, standsAway, m.Strays.All)
	}
	return nil
}

func (o *queueOwner) forget(k *queueKeyRow, t *ticketRow) {
	o.leaveLine(k, t)
	o.store.Delete(o.ticketKey(k.name, t.ticketName))
	if t.evicted {
		k.evicted--
	} else if t.unconfirmed {
		k.unconfirmed--
	}
}

func (o *queueOwner) servePage() error {
	if err := o.reviewKeys(); err != nil {
		return err
	}
	if o.arrivals.leaving {
		if err := o.admitArrivals(Page); err != nil {
			return err
		}
	}
	return o.serveTurns(Page)
}

// reviewKeys gives their turns to the next keys that a raised limit has made room for.
func (o *queueOwner) reviewKeys() error {
	if o.reviews == 0 {
		return nil
	}
	var page []*queueKeyRow
	err := o.scanKeys(o.reviewFrom, func(k *queueKeyRow) bool {
		page = append(page, k)
		return len(page) <= Page
	})
	if err != nil {
		return err
	}
	if len(page) > Page {
		page, o.reviewFrom = page[:Page], page[Page].name
	} else {
		o.reviews, o.reviewFrom = o.reviews-1, ""
	}
	for _, k := range page {
		if _, due := o.turnDue(k); due && !k.hasTurn {
			o.writeKey(k)
		}
	}
	return nil
}

// serveTurns gives one place to each of the next keys, while the queue has room.
func (o *queueOwner) serveTurns(most int) error {
	for range most {
		if o.turnCount() == 0 || !o.hasRoom() {
			return nil
		}
		stands, after := o.nextTurns()
		value, err := o.turnLine(stands).front(o.reader, o.turnPrefix(stands))
		if err != nil {
			return err
		}
		var turn turnRow
		if err := decodeQueueRecord(value, &turn); err != nil {
			return err
		}
		k, err := o.readKey(turn.key)
		if err != nil {
			return err
		}
		o.endTurn(k)
		if o.keyHasRoom(k) {
			if o.priorities.rotation = after; stands != standsReturning {
				stands, k.priorities.rotation = k.priorities.next(k.newLines())
			}
			if err := o.grantFirst(k, stands); err != nil {
				return err
			}
		}
		o.writeKey(k)
	}
	return nil
}

// grantFirst gives a place to the first run in a line of a key.
func (o *queueOwner) grantFirst(k *queueKeyRow, stands queueStanding) error {
	value, err := k.line(stands).front(o.reader, o.orderPrefix(stands, k.name))
	if err != nil {
		return err
	}
	t, err := o.ticketNamedBy(k.name, value)
	if err != nil {
		return err
	}
	o.leaveLine(k, t)
	o.enterLine(k, t, standsHolding)
	o.tell(k.name, t, history.QueueGrant)
	return nil
}

func (o *queueOwner) enterLine(k *queueKeyRow, t *ticketRow, stands queueStanding) {
	t.stands, t.since, t.overtakes = stands, o.now, false
	if t.via != "" && o.partitionOf != nil {
		k.starters |= starterBit(o.homeOf(t.via))
	}
	t.position = k.line(stands).push(o.store, o.orderPrefix(stands, k.name), encodeQueueRecord(&t.ticketName))
	o.countRuns(stands, 1)
	o.writeTicket(k, t)
}

func (o *queueOwner) leaveLine(k *queueKeyRow, t *ticketRow) {
	if t.stands == standsArriving {
		o.leaveArrivals(k, t)
		return
	}
	k.line(t.stands).remove(o.store, o.orderPrefix(t.stands, k.name), t.position)
	o.countRuns(t.stands, -1)
}

func (o *queueOwner) countRuns(stands queueStanding, n int64) {
	switch stands {
	case standsHolding:
		o.holding += n
	case standsAway, standsUndecided:
		o.aside += n
	default:
		o.waiting += n
	}
}

func (o *queueOwner) writeTicket(k *queueKeyRow, t *ticketRow) {
	o.store.Set(o.ticketKey(k.name, t.ticketName), encodeQueueRecord(t))
}

// writeKey gives a key a turn or takes it away, as its row now says, and writes or deletes that row.
func (o *queueOwner) writeKey(k *queueKeyRow) {
	stands, due := o.turnDue(k)
	if k.hasTurn && (!due || k.turnIn != stands) {
		o.endTurn(k)
	}
	if due && !k.hasTurn {
		k.hasTurn, k.turnIn = true, stands
		k.turn = o.turnLine(stands).push(o.store, o.turnPrefix(stands), encodeQueueRecord(&turnRow{k.name}))
	}
	if k.undecided() == 0 { // a round ends with its last ask
		k.lines[standsUndecided], k.round, k.echoes, k.covered = queueLine{}, 0, 0, 0
	}
	needed := k.runs()+k.undecided()+k.arriving > 0 || k.set != history.QueueSettings{}
	if needed {
		o.store.Set(o.keyKey(k.name), encodeQueueRecord(k))
	}
	if needed && !k.stored {
		o.keys++
	} else if !needed && k.stored {
		o.store.Delete(o.keyKey(k.name))
		o.keys--
	}
	k.stored = needed
}

func (o *queueOwner) endTurn(k *queueKeyRow) {
	o.turnLine(k.turnIn).remove(o.store, o.turnPrefix(k.turnIn), k.turn)
	k.hasTurn = false
}

// tell adds a message for a run, and returns its body.
func (o *queueOwner) tell(key string, t *ticketRow, op history.QueueOp) *history.QueueMessage {
	body := &history.QueueMessage{
		Op: op, Entry: history.QueueEntry{Queue: o.addr.Name, Key: key}, Ticket: history.Ticket{Run: t.run, Number: t.number},
		Ordered: o.lastAge != 0 || t.via != "", Age: t.age, Unconfirmed: t.unconfirmed,
	}
	body.Frees = op == history.QueueGrant && o.declared.Frees()
	body.Ordered = body.Ordered || body.Frees
	to := t.instance
	if t.via != "" {
		to, body.For = t.via, t.instance
	}
	o.messages = append(o.messages, rows.OutboxMessage{
		Hub: o.addr.Hub, From: o.owner.ID, To: to, Event: history.Event{ID: history.NoID, Time: o.now, Body: body},
	})
	return body
}
