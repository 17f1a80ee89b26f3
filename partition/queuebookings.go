package partition

import (
	"encoding/binary"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
)

// A run with a start time asks for its place at that time, but its partition may be late. So it books when it is
// created. Before the owner puts a run in line, it puts those there that have booked an earlier time. Such a run ignores
// a grant or a refusal: its own ask finds the ticket, and gets the answer again.

// bookingsPerAsk bounds the bookings that one ask puts in line. The others overtake it later.
const bookingsPerAsk = 16

// BookPlace returns the booking of a new instance with a start time, if it needs one. The caller writes the record. It
// needs [history.EffectsLevel].
func BookPlace(a Address, r *Record, now time.Time) []OutboxMessage {
	p := r.Place
	if p == nil || r.scheduledAge() == 0 || WhyNotQueued(a, r) != nil {
		return nil
	}
	p.Ticket.Number++
	p.Away = true
	return []OutboxMessage{MessageToQueue(a, &history.QueueMessage{Op: history.QueueBook, Entry: *p.Queue(), Ticket: p.Ticket, Age: r.scheduledAge()}, now)}
}

// scheduledAge returns the start time as an age, or 0 if there is none that fits.
func (r *Record) scheduledAge() history.QueueAge {
	if n := r.ScheduledStart.UnixNano(); n > 0 && time.Unix(0, n).Equal(r.ScheduledStart) {
		return history.QueueAge(n)
	}
	return 0
}

type bookingRow struct{ number uint64 } // of the ticket

func (*bookingRow) fieldCount() int        { return 1 }
func (b *bookingRow) fields(c *pack.Codec) { pack.Number(c, &b.number) }

func (k queueKeys) bookingKey(key string, at history.QueueAge, t ticketName) []byte {
	row := appendText(k.owner.key(TableQueueBookings, len(key)+len(t.instance)+len(t.run)+10), key)
	return append(appendText(binary.BigEndian.AppendUint64(row, uint64(at)), t.instance), t.run...)
}

func (o *queueOwner) book(k *queueKeyRow, t *ticketRow, at history.QueueAge) {
	o.store.Set(o.bookingKey(k.name, at, t.ticketName), encodeQueueRecord(&bookingRow{t.number}))
	o.booked++
	k.bookedFrom = min(k.bookedFrom, at)
}

// unbook deletes a booking, and reports whether there was one.
func (o *queueOwner) unbook(k *queueKeyRow, t *ticketRow, at history.QueueAge) (bool, error) {
	if o.booked == 0 || at == 0 {
		return false, nil
	}
	key := o.bookingKey(k.name, at, t.ticketName)
	value, err := o.reader.Get(key)
	if value != nil {
		o.store.Delete(key)
		o.booked--
	}
	return value != nil, err
}

// callBooked asks for the runs of a key whose start times are before an age.
func (o *queueOwner) callBooked(k *queueKeyRow, before history.QueueAge) error {
	if o.booked == 0 || before <= k.bookedFrom {
		return nil
	}
	var due []*ticketRow
	from, to := o.bookingKey(k.name, k.bookedFrom, ticketName{}), o.bookingKey(k.name, before, ticketName{})
	err := Scan(o.reader, from, to, func(key, value []byte) (bool, error) {
		var b bookingRow
		n, err := parseQueueRow(key)
		if err == nil {
			err = decodeQueueRecord(value, &b)
		}
		due = append(due, &ticketRow{ticketName: n.ticket, number: b.number, age: history.QueueAge(n.number)})
		return len(due) < bookingsPerAsk, err
	})
	if err != nil {
		return err
	}
	if k.bookedFrom = before; len(due) == bookingsPerAsk {
		k.bookedFrom = due[len(due)-1].age
	}
	for _, t := range due {
		if _, err := o.unbook(k, t, t.age); err != nil {
			return err
		}
		if err := o.judge(k, t, &history.QueueMessage{Ordered: true, Tentative: true, MayRefuse: true}); err != nil {
			return err
		}
	}
	return nil
}
