package queues

import (
	"encoding/binary"
	"fmt"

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
// When a partition learns that an orchestrator declares the queue, others may have its starts without tickets. The
// owner announces that to all partitions, and all new runs stay among the arrivals until each has answered.

// arrivals is the part of a [queueRow] that describes them.
type arrivals struct {
	count  int64
	booked int64            // of them: those whose start time has not come
	from   history.QueueAge // none is older; reading from there avoids the traces of deleted rows
	// leaving is set if the key of the first one may be known.
	leaving bool
	// unanswered counts the announcements without an answer. The last ones were for the orchestrator announced.
	unanswered int64
	announced  string
}

func (a *arrivals) matters() bool { return a.count > 0 || a.unanswered > 0 }

func (a *arrivals) fields(c *pack.Codec) {
	rows.NestedField(c, a.matters(), 6, func() {
		pack.Number(c, &a.count)
		pack.Number(c, &a.booked)
		pack.Number(c, &a.from)
		c.Bool(&a.leaving)
		pack.Number(c, &a.unanswered)
		pack.Text(c, &a.announced)
	})
}

func (a *arrivals) describe() (text string) {
	if a.count > 0 {
		text = fmt.Sprintf(" arrivals=%d", a.count)
	}
	if a.unanswered > 0 {
		text += fmt.Sprintf(" announced=%q unanswered=%d", a.announced, a.unanswered)
	}
	return text
}

// arrivalsPerMessage is how many arrivals one message lets get in line. [Serve] goes on.
const arrivalsPerMessage = 8

func (k queueKeys) arrivalKey(at history.QueueAge, key string, t ticketName) []byte {
	row := binary.BigEndian.AppendUint64(rows.Key(k.owner, rows.TableQueueArrivals, len(key)+len(t.instance)+len(t.run)+10), uint64(at))
	return append(appendText(appendText(row, key), t.instance), t.run...)
}

// scanArrivals calls fn with the arrivals, the oldest first, until it returns false.
func (q *storedQueue) scanArrivals(fn func(queueRowName) bool) error {
	if q.arrivals.count == 0 {
		return nil
	}
	from := q.arrivalKey(q.arrivals.from, "", ticketName{})
	return rows.Scan(q.reader, from, rows.PrefixEnd(rows.Key(q.owner, rows.TableQueueArrivals, 0)), func(key, _ []byte) (bool, error) {
		n, err := parseQueueRow(key)
		return err == nil && fn(n), err
	})
}

// firstArrival returns the oldest arrival, or nil.
func (q *storedQueue) firstArrival() (first *queueRowName, err error) {
	err = q.scanArrivals(func(n queueRowName) bool {
		first, q.arrivals.from = &n, history.QueueAge(n.number)
		return false
	})
	return first, err
}

// mustArrive reports whether a run that wants its first place could overtake a start whose key is not known.
func (q *storedQueue) mustArrive(t *ticketRow) (bool, error) {
	if q.arrivals.unanswered > 0 {
		return true, nil
	}
	first, err := q.firstArrival()
	return first != nil && history.QueueAge(first.number) < t.rank(), err
}

// arrive adds a run to the arrivals. If it must wait, its key counts it from now on, so that later starts are refused.
func (o *queueOwner) arrive(k *queueKeyRow, t *ticketRow) {
	t.stands, t.since, t.position = standsArriving, o.now, uint64(t.rank())
	if o.arrivals.count == 0 || t.rank() < o.arrivals.from {
		o.arrivals.from = t.rank()
	}
	o.countArrival(k, t, 1)
	o.store.Set(o.arrivalKey(t.rank(), k.name, t.ticketName), rows.EmptyValue)
	o.writeTicket(k, t)
}

func (o *queueOwner) leaveArrivals(k *queueKeyRow, t *ticketRow) {
	o.countArrival(k, t, -1)
	o.store.Delete(o.arrivalKey(history.QueueAge(t.position), k.name, t.ticketName))
}

func (o *queueOwner) countArrival(k *queueKeyRow, t *ticketRow, n int64) {
	o.arrivals.count += n
	k.arriving += n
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
		first, err := o.firstArrival()
		if err != nil {
			return err
		}
		if o.arrivals.leaving = first != nil && first.key != history.UnknownKey; !o.arrivals.leaving || n == most {
			return nil
		}
		k, err := o.readKey(first.key)
		if err != nil {
			return err
		}
		t, err := o.ticketNamed(k.name, first.ticket)
		if err != nil {
			return err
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

// applyWithoutKey records a message of a run whose key is not known. Its grant only tells it its age.
func (o *queueOwner) applyWithoutKey(t *ticketRow, m *history.QueueMessage) error {
	k := &queueKeyRow{name: history.UnknownKey} // never written
	known, err := o.readTicket(k.name, t.ticketName)
	switch {
	case err != nil:
		return err
	case m.Op == history.QueueRelease && known != nil && known.number == t.number:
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
	arriving, promised, booked := make(map[string]int64), make(map[string]int64), int64(0)
	for _, n := range all {
		t, err := q.ticketNamed(n.key, n.ticket)
		if err != nil {
			return err
		}
		if t.stands != standsArriving || t.position != n.number {
			c.bad("%s arrives in queue %s at %d, its ticket says %s", t.instance, q.addr, n.number, t.describe())
		}
		if arriving[n.key]++; t.mustWait {
			promised[n.key]++
		}
		if t.booked {
			booked++
		}
	}
	for _, k := range keys {
		if k.arriving != arriving[k.name] || k.promised != promised[k.name] {
			c.bad("key %q of queue %s has %d arrivals, and counts %d", k.name, q.addr, arriving[k.name], k.arriving)
		}
	}
	a := q.arrivals
	if int64(len(all)) != a.count || booked != a.booked {
		c.bad("queue %s has %d arrivals, %d of them booked; its row says %d and %d", q.addr, len(all), booked, a.count, a.booked)
	}
	if len(all) > 0 && all[0].key != history.UnknownKey && !a.leaving && a.unanswered == 0 {
		c.bad("%s could get in line in queue %s, but nothing lets it", all[0].ticket.instance, q.addr)
	}
	return nil
}
