package queues

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A start whose key no worker has computed yet may belong to any key. So no later start may get in line before it. The
// arrivals of a queue are these starts and the ones behind them, sorted by age. They leave from the front, as far as
// their keys are known, and then get in line like any ask. So the keys see their starts in the right order, in whatever
// order workers compute them.
//
// A ticket with the [history.UnknownKey] has no row of a key, counts for no limit, and leaves only by its release. One
// with a start time has that as its age, so it holds nobody back before. A run that wants its place back is no arrival.
//
// An orchestrator may have no worker. So if known keys have waited for [history.KeyPatience] behind the same first
// arrival, its orchestrator gets a list of its own, until that is empty again. Its arrivals move there as they reach the
// front. They keep their order there, and hold back no others.
//
// When a partition learns that an orchestrator declares the queue, others may have its starts without tickets. The
// owner announces that to all partitions, and all new runs stay among the arrivals until each has answered.

// arrivals is the part of a [queueRow] that describes them.
type arrivals struct {
	count  int64 // in all lists
	booked int64 // of them: those whose start time has not come
	common arrivalList
	aside  []arrivalList // of single orchestrators
	// held counts the known keys in the common list. They have waited for the same first arrival since heldSince.
	held      int64
	heldSince time.Time
	// leaving is set if the first one of a list may be able to leave it.
	leaving bool
	// unanswered counts the announcements without an answer. The last ones were for the orchestrator announced.
	unanswered int64
	announced  string
}

// arrivalList describes arrivals that are sorted by age.
type arrivalList struct {
	id    uint64 // 0 for the common list; see [ticketRow.ownList]
	count int64
	from  history.QueueAge // none is older; reading from there avoids the traces of deleted rows
}

func (l *arrivalList) fields(c *pack.Codec) {
	c.Array(3)
	pack.Number(c, &l.id)
	pack.Number(c, &l.count)
	pack.Number(c, &l.from)
}

// ownList returns the ID that the list of the run's orchestrator would have.
func (t *ticketRow) ownList() uint64 { return t.orchestrator + 1 }

// list returns the list with an ID, or nil.
func (a *arrivals) list(id uint64) *arrivalList {
	if id == 0 {
		return &a.common
	}
	if i := slices.IndexFunc(a.aside, func(l arrivalList) bool { return l.id == id }); i >= 0 {
		return &a.aside[i]
	}
	return nil
}

// due returns when the first arrival must step aside; zero if nothing waits for that.
func (a *arrivals) due() time.Time {
	if a.held == 0 || a.unanswered > 0 {
		return time.Time{}
	}
	return a.heldSince.Add(history.KeyPatience)
}

func (a *arrivals) isOverdue(now time.Time) bool { return !a.due().IsZero() && !now.Before(a.due()) }

func (a *arrivals) matters() bool { return a.count > 0 || a.unanswered > 0 }

func (a *arrivals) fields(c *pack.Codec) {
	rows.NestedField(c, a.matters(), 10, func() {
		pack.Number(c, &a.count)
		pack.Number(c, &a.booked)
		pack.Number(c, &a.common.count)
		pack.Number(c, &a.common.from)
		rows.ItemsField(c, &a.aside, (*arrivalList).fields)
		pack.Number(c, &a.held)
		c.Time(&a.heldSince)
		c.Bool(&a.leaving)
		pack.Number(c, &a.unanswered)
		pack.Text(c, &a.announced)
	})
}

func (a *arrivals) describe() (text string) {
	if a.count > 0 {
		text = fmt.Sprintf(" arrivals=%d", a.count)
	}
	if len(a.aside) > 0 {
		text += fmt.Sprintf(" aside=%d", a.count-a.common.count)
	}
	if a.unanswered > 0 {
		text += fmt.Sprintf(" announced=%q unanswered=%d", a.announced, a.unanswered)
	}
	return text
}

// arrivalsPerMessage is how many arrivals one message lets get in line. [Serve] goes on.
const arrivalsPerMessage = 8

func (k queueKeys) arrivalPrefix(list uint64) []byte {
	return binary.BigEndian.AppendUint64(rows.Key(k.owner, rows.TableQueueArrivals, 8), list)
}

func (k queueKeys) arrivalKey(list uint64, at history.QueueAge, key string, t ticketName) []byte {
	row := binary.BigEndian.AppendUint64(k.arrivalPrefix(list), uint64(at))
	return append(appendText(appendText(row, key), t.instance), t.run...)
}

// scanList calls fn with the arrivals of a list, the oldest first, until it returns false. l may be nil.
func (q *storedQueue) scanList(l *arrivalList, fn func(queueRowName) bool) error {
	if l == nil || l.count == 0 {
		return nil
	}
	return rows.Scan(q.reader, q.arrivalKey(l.id, l.from, "", ticketName{}), rows.PrefixEnd(q.arrivalPrefix(l.id)), func(key, _ []byte) (bool, error) {
		n, err := parseQueueRow(key)
		return err == nil && fn(n), err
	})
}

// scanArrivals is scanList for all lists, the common one last.
func (q *storedQueue) scanArrivals(fn func(queueRowName) bool) (err error) {
	more := true
	for _, l := range append(slices.Clone(q.arrivals.aside), q.arrivals.common) {
		if more && err == nil {
			err = q.scanList(&l, func(n queueRowName) bool { more = fn(n); return more })
		}
	}
	return err
}

// firstOf returns the oldest arrival of a list, or nil.
func (q *storedQueue) firstOf(l *arrivalList) (first *queueRowName, err error) {
	err = q.scanList(l, func(n queueRowName) bool {
		first, l.from = &n, history.QueueAge(n.number)
		return false
	})
	return first, err
}

// firstBefore returns an arrival that a run must not overtake, or nil.
func (q *storedQueue) firstBefore(t *ticketRow) (*queueRowName, error) {
	for _, id := range []uint64{t.ownList(), 0} {
		if first, err := q.firstOf(q.arrivals.list(id)); err != nil || first != nil && history.QueueAge(first.number) < t.rank() {
			return first, err
		}
	}
	return nil, nil
}

// mustArrive reports whether a run that wants its first place could overtake a start whose key is not known.
func (q *storedQueue) mustArrive(t *ticketRow) (bool, error) {
	if q.arrivals.unanswered > 0 {
		return true, nil
	}
	first, err := q.firstBefore(t)
	return first != nil, err
}

// arrive adds a run to the arrivals. If it must wait, its key counts it from now on, so that later starts are refused.
func (o *queueOwner) arrive(k *queueKeyRow, t *ticketRow) {
	t.stands, t.since, t.position = standsArriving, o.now, uint64(t.rank())
	if o.arrivals.held == 0 {
		o.arrivals.heldSince = o.now
	}
	if o.arrivals.list(t.ownList()) != nil && o.arrivals.unanswered == 0 {
		o.arrivals.leaving = true
	}
	o.enterList(k, t, 0)
}

// enterList adds a ticket to a list, which it creates if necessary.
func (o *queueOwner) enterList(k *queueKeyRow, t *ticketRow, id uint64) {
	if o.arrivals.list(id) == nil {
		o.arrivals.aside = append(o.arrivals.aside, arrivalList{id: id})
	}
	at := history.QueueAge(t.position)
	if l := o.arrivals.list(id); l.count == 0 || at < l.from {
		l.from = at
	}
	t.list = id
	o.countArrival(k, t, 1)
	o.store.Set(o.arrivalKey(id, at, k.name, t.ticketName), rows.EmptyValue)
	o.writeTicket(k, t)
}

func (o *queueOwner) leaveArrivals(k *queueKeyRow, t *ticketRow) {
	o.countArrival(k, t, -1)
	o.store.Delete(o.arrivalKey(t.list, history.QueueAge(t.position), k.name, t.ticketName))
	o.arrivals.aside = slices.DeleteFunc(o.arrivals.aside, func(l arrivalList) bool { return l.count == 0 })
	t.list = 0
}

func (o *queueOwner) countArrival(k *queueKeyRow, t *ticketRow, n int64) {
	o.arrivals.count += n
	o.arrivals.list(t.list).count += n
	k.arriving += n
	if t.list == 0 && k.name != history.UnknownKey {
		o.arrivals.held += n
	}
	if t.mustWait {
		k.promised += n
	}
	if t.booked {
		o.arrivals.booked += n
	}
}

// promisedToWait counts the arrivals of a key that cannot be refused, and for which it has no free place.
func (q *queueRow) promisedToWait(k *queueKeyRow) int64 {
	free := k.promised
	if l := q.limitsOf(k); l.PerKey > 0 {
		free = min(free, int64(l.PerKey)-k.holding())
	}
	if l := q.limits(); l.InAll > 0 {
		free = min(free, int64(l.InAll)-q.holding)
	}
	if !q.hasRoom() || !q.keyHasRoom(k) {
		free = 0
	}
	return k.promised - max(free, 0)
}

// admitArrivals lets the first arrivals get in line, as far as their keys are known.
func (o *queueOwner) admitArrivals(most int) error {
	o.arrivals.leaving = o.arrivals.unanswered == 0
	for n := 0; o.arrivals.leaving; n++ {
		k, t, stepsAside, err := o.nextToLeave()
		if o.arrivals.leaving = t != nil; err != nil || t == nil || n == most {
			return err
		}
		if stepsAside {
			o.leaveArrivals(k, t)
			o.enterList(k, t, t.ownList())
			continue
		}
		o.forget(k, t)
		if err := o.judge(k, t, &history.QueueMessage{Ordered: true, Tentative: true, MayRefuse: !t.mustWait}); err != nil {
			return err
		}
		if err := o.serveKey(k); err != nil {
			return err
		}
	}
	return nil
}

// nextToLeave returns the first arrival of a list that can get in line, or must move to the list of its orchestrator.
// t is nil if there is none.
func (o *queueOwner) nextToLeave() (k *queueKeyRow, t *ticketRow, stepsAside bool, err error) {
	for i := -1; i < len(o.arrivals.aside); i++ {
		l := &o.arrivals.common
		if i >= 0 {
			l = &o.arrivals.aside[i]
		}
		first, err := o.firstOf(l)
		if err != nil {
			return nil, nil, false, err
		} else if first == nil {
			continue
		}
		if t, err = o.ticketNamed(first.key, first.ticket); err != nil {
			return nil, nil, false, err
		}
		known := first.key != history.UnknownKey
		stepsAside = i < 0 && (o.arrivals.list(t.ownList()) != nil && t.rank() <= o.lastAge || !known && o.arrivals.isOverdue(o.now))
		if known && i >= 0 { // an older start may have come back to the common list
			if older, err := o.firstBefore(t); err != nil {
				return nil, nil, false, err
			} else if older != nil {
				continue
			}
		}
		if known || stepsAside {
			k, err = o.readKey(first.key)
			return k, t, stepsAside, err
		}
	}
	return nil, nil, false, nil
}

// applyWithoutKey records a message of a run whose key is not known. Its grant only tells it its age.
func (o *queueOwner) applyWithoutKey(t *ticketRow, m *history.QueueMessage) error {
	k := &queueKeyRow{name: history.UnknownKey} // never written
	known, err := o.readTicket(k.name, t.ticketName)
	switch {
	case err != nil:
		return err
	case m.Op == history.QueueRelease && known != nil && known.number == t.number:
		if known.list == 0 && history.QueueAge(known.position) <= o.arrivals.common.from { // the others move up
			o.arrivals.heldSince = o.now
		}
		o.forget(k, known)
		return o.admitArrivals(arrivalsPerMessage)
	case m.Op == history.QueueBook:
		t.age, t.booked = m.Age, true
	case m.Op == history.QueueAsk:
		if err := o.giveAge(t, m); err != nil {
			return err
		}
	default:
		return nil
	}
	if known == nil {
		o.arrive(k, t)
	} else if t.age = known.age; t.via == "" && t.number >= known.number { // the run itself asks after its starter, or once more
		if known.booked && !t.booked {
			known.booked = false
			o.arrivals.booked--
		}
		known.number, known.via = t.number, ""
		o.writeTicket(k, known)
	}
	if m.Op == history.QueueAsk {
		o.tell(k.name, t, history.QueueGrant)
	} else {
		o.answerBooking(k, t, m)
	}
	return nil
}

// inheritRank lets the ask of a run whose key was just computed count as a retry if its start was one.
func (o *queueOwner) inheritRank(t *ticketRow) error {
	if o.arrivals.count == 0 {
		return nil
	}
	before, err := o.readTicket(history.UnknownKey, t.ticketName)
	if before != nil && before.again {
		t.again, t.asked = true, before.asked
	}
	return err
}

// announce tells all partitions that an orchestrator declares the queue, unless that is under way.
func (o *queueOwner) announce(orchestrator string) {
	if o.arrivals.unanswered > 0 && o.arrivals.announced == orchestrator {
		return
	}
	all := o.standIns(&queueKeyRow{})
	if o.partitionOf == nil { // there is only this partition
		all = all[:1]
	}
	for _, t := range all {
		o.tell(orchestrator, t, history.QueueAnnounce)
	}
	o.arrivals.unanswered += int64(len(all))
	o.arrivals.announced, o.arrivals.leaving = orchestrator, false
}

// maxReadArrivals bounds the search for the arrivals of one key.
const maxReadArrivals = 10_000

// arrivalsOf returns the first arrivals of a key.
func (q *storedQueue) arrivalsOf(k *queueKeyRow, most int) (all []*ticketRow, err error) {
	var names []ticketName
	read := 0
	if most = min(most, int(k.arriving)); most > 0 {
		err = q.scanArrivals(func(n queueRowName) bool {
			if read++; n.key == k.name {
				names = append(names, n.ticket)
			}
			return len(names) < most && read < maxReadArrivals
		})
	}
	for _, name := range names {
		t, err := q.ticketNamed(k.name, name)
		if err != nil {
			return nil, err
		}
		all = append(all, t)
	}
	return all, err
}

// checkArrivals verifies that the arrivals, their tickets and their counts agree.
func (c *checker) checkArrivals(q *storedQueue, keys []*queueKeyRow) error {
	var all []queueRowName
	if err := q.scanArrivals(func(n queueRowName) bool { all = append(all, n); return true }); err != nil {
		return err
	}
	arriving, promised, booked, held := make(map[string]int64), make(map[string]int64), int64(0), int64(0)
	for _, n := range all {
		t, err := q.ticketNamed(n.key, n.ticket)
		if err != nil {
			return err
		}
		if t.stands != standsArriving || t.position != n.number || t.list != n.list {
			c.bad("%s arrives in queue %s at %d, its ticket says %s", t.instance, q.addr, n.number, t.describe())
		}
		if arriving[n.key]++; t.mustWait {
			promised[n.key]++
		}
		if t.booked {
			booked++
		}
		if n.list == 0 && n.key != history.UnknownKey {
			held++
		}
	}
	for _, k := range keys {
		if k.arriving != arriving[k.name] || k.promised != promised[k.name] {
			c.bad("key %q of queue %s has %d arrivals, and counts %d", k.name, q.addr, arriving[k.name], k.arriving)
		}
	}
	a := q.arrivals
	if int64(len(all)) != a.count || booked != a.booked || held != a.held {
		c.bad("queue %s has %d arrivals, %d of them booked and %d held; its row says %d, %d and %d", q.addr, len(all), booked, held, a.count, a.booked, a.held)
	}
	_, t, _, err := (&queueOwner{storedQueue: q}).nextToLeave()
	if t != nil && !a.leaving && a.unanswered == 0 && (t.list != 0 || a.list(t.ownList()) == nil) {
		c.bad("%s could get in line in queue %s, but nothing lets it", t.instance, q.addr)
	}
	return err
}
