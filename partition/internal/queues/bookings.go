package queues

import (
	"encoding/binary"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// A run with a start time asks for its place at that time, but its partition may be late. So it books when it is
// created. Before the owner puts a run in line, it puts those there that have booked an earlier time. Such a run ignores
// a grant or a refusal: its own ask finds the ticket, and gets the answer again.
//
// That booking can be late, too. So the starter makes a tentative one first, as it would ask for a run without a start
// time. The run's partition always releases that, behind the run's own booking, which has a higher ticket number.

// bookingsPerAsk bounds the bookings that one message puts in line. If more are due, the ask becomes a booking behind them.
const bookingsPerAsk = 16

// bookingRow has the fields of the later [ticketRow].
type bookingRow struct {
	number   uint64
	via      history.InstanceID
	mustWait bool
	again    bool
	age      history.QueueAge // only with again; otherwise it is that of the booking
	priority int
}

func (b *bookingRow) fieldCount() int {
	return pack.Count(1, b.via != "", b.mustWait, b.again, b.again, b.priority != 0)
}

func (b *bookingRow) fields(c *pack.Codec) {
	pack.Number(c, &b.number)
	pack.Text(c, &b.via)
	c.Bool(&b.mustWait)
	c.Bool(&b.again)
	pack.Number(c, &b.age)
	pack.Number(c, &b.priority)
}

func (k queueKeys) bookingKey(key string, at history.QueueAge, t ticketName) []byte {
	row := appendText(rows.Key(k.owner, rows.TableQueueBookings, len(key)+len(t.instance)+len(t.run)+10), key)
	return append(appendText(binary.BigEndian.AppendUint64(row, uint64(at)), t.instance), t.run...)
}

// takeBooking records a [history.QueueBook]. known is the run's ticket, if it is in line already.
func (o *queueOwner) takeBooking(k *queueKeyRow, t, known *ticketRow, m *history.QueueMessage) error {
	o.answerBooking(k, t, m)
	if known == nil {
		return o.book(k, t, m.Age)
	}
	if known.number < t.number {
		known.number, known.via = t.number, ""
		o.writeTicket(k, known)
	}
	return nil
}

// answerBooking answers the booking of a starter.
func (o *queueOwner) answerBooking(k *queueKeyRow, t *ticketRow, m *history.QueueMessage) {
	if m.Tentative {
		answer := o.tell(k.name, t, history.QueueAccept)
		answer.Ordered, answer.Tentative, answer.Age = true, true, m.Age
	}
}

// book writes a booking, unless unbook has left a newer one.
func (o *queueOwner) book(k *queueKeyRow, t *ticketRow, at history.QueueAge) error {
	key := o.bookingKey(k.name, at, t.ticketName)
	if newer, err := o.reader.Get(key); newer != nil || err != nil {
		return err
	}
	o.store.Set(key, encodeQueueRecord(&bookingRow{t.number, t.via, t.mustWait, t.again, t.age, t.priority}))
	o.booked++
	k.bookedFrom = min(k.bookedFrom, at)
	return nil
}

// unbook deletes a booking that is not newer than the ticket, and reports whether there was one.
func (o *queueOwner) unbook(k *queueKeyRow, t *ticketRow, at history.QueueAge) (bool, error) {
	if o.booked == 0 || at == 0 {
		return false, nil
	}
	key := o.bookingKey(k.name, at, t.ticketName)
	var b bookingRow
	if found, err := readQueueRecord(o.reader, key, &b); !found || err != nil || b.number > t.number {
		return false, err
	}
	o.store.Delete(key)
	o.booked--
	return true, nil
}

// callLater makes the owner go on with callRest, by an echo to itself.
func (o *queueOwner) callLater(k *queueKeyRow, before history.QueueAge) {
	m := o.tell(k.name, &ticketRow{ticketName: ticketName{instance: o.owner.ID}, age: before}, history.QueueEcho)
	m.Again = true
}

func (o *queueOwner) callRest(k *queueKeyRow, before history.QueueAge) error {
	more, err := o.callBooked(k, before)
	if more {
		o.callLater(k, before)
	}
	return err
}

// callBooked asks for the first runs of a key whose start times are before an age, and reports whether there may be more.
func (o *queueOwner) callBooked(k *queueKeyRow, before history.QueueAge) (bool, error) {
	if o.booked == 0 || before <= k.bookedFrom {
		return false, nil
	}
	var due []*ticketRow
	from, to := o.bookingKey(k.name, k.bookedFrom, ticketName{}), o.bookingKey(k.name, before, ticketName{})
	err := rows.Scan(o.reader, from, to, func(key, value []byte) (bool, error) {
		var b bookingRow
		n, err := parseQueueRow(key)
		if err == nil {
			err = decodeQueueRecord(value, &b)
		}
		t := &ticketRow{ticketName: n.ticket, number: b.number, via: b.via, mustWait: b.mustWait, again: b.again, age: history.QueueAge(n.number), priority: b.priority}
		if b.again {
			t.asked, t.age = t.age, b.age
		}
		due = append(due, t)
		return len(due) < bookingsPerAsk, err
	})
	if err != nil {
		return false, err
	}
	more := len(due) == bookingsPerAsk
	if k.bookedFrom = before; more {
		k.bookedFrom = due[len(due)-1].rank()
	}
	for _, t := range due {
		if _, err := o.unbook(k, t, t.rank()); err != nil {
			return false, err
		}
		if err := o.enterAnew(k, t, &history.QueueMessage{Ordered: true, Tentative: true, MayRefuse: !t.mustWait}); err != nil {
			return false, err
		}
	}
	return more, nil
}

// overtakeLater moves a waiting run before those that count as later: the owner has learned of it after its start time.
// It passes a page of numbers, and goes on by an echo to itself.
func (o *queueOwner) overtakeLater(k *queueKeyRow, t *ticketRow) error {
	line, prefix := k.line(t.stands), o.orderPrefix(t.stands, k.name)
	front := min(max(line.first, line.spared), t.position)
	if !t.overtakes && t.position > front { // it is usually in order, which one ticket can show
		before, err := o.ticketsIn(k, t.stands, t.position-1, 1)
		if err != nil || before[0].position < t.position && before[0].rank() <= t.rank() && !before[0].overtakes {
			return err
		}
	}
	from := t.position - min(t.position-front, Page)
	page, err := o.ticketsIn(k, t.stands, from, int(t.position-from))
	if err != nil {
		return err
	}
	put := func(t *ticketRow) {
		o.store.Set(lineKey(prefix, t.position), encodeQueueRecord(&t.ticketName))
		o.writeTicket(k, t)
	}
	page = slices.DeleteFunc(page, func(other *ticketRow) bool { return other.position >= t.position })
	t.overtakes = from > front
	for _, other := range slices.Backward(page) {
		if other.rank() <= t.rank() {
			from, t.overtakes = t.position, other.overtakes // it follows that one
			break
		}
		t.position, other.position = other.position, t.position
		put(other)
	}
	if from < t.position { // the numbers between are free
		o.store.Delete(lineKey(prefix, t.position))
		t.position = from
	}
	if put(t); t.overtakes {
		o.tell(k.name, &ticketRow{ticketName: t.ticketName, via: o.owner.ID}, history.QueueEcho)
	}
	return nil
}
