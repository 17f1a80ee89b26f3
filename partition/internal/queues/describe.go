package queues

import (
	"encoding/binary"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func (s queueStanding) String() string {
	if s == standsArriving {
		return "arriving"
	}
	if s >= standings && s.isNew() {
		return fmt.Sprintf("waiting(%d)", s.priority())
	}
	if s >= standings {
		return fmt.Sprintf("standing-%d", byte(s))
	}
	return [...]string{"returning", "waiting", "holding", "away", "undecided"}[s]
}

// queueRowName is the key of a row of a queue, taken apart. Only the parts that its table has are set.
type queueRowName struct {
	queue  Address
	key    string
	ticket ticketName
	stands queueStanding
	number uint64
	list   uint64 // of an arrival
}

func parseQueueRow(key []byte) (n queueRowName, err error) {
	var rest []byte
	if n.queue, rest, err = parseQueueKey(key); err != nil {
		return n, err
	}
	t := rows.TableOf(key)
	if t == rows.TableQueueOrder || t == rows.TableQueueTurns {
		if len(rest) < 9 {
			return n, rows.ErrShortKey
		}
		n.stands, n.number, rest = queueStanding(rest[0]), binary.BigEndian.Uint64(rest[len(rest)-8:]), rest[1:len(rest)-8]
	}
	if t == rows.TableQueueArrivals {
		if len(rest) < 8 {
			return n, rows.ErrShortKey
		}
		n.list, rest = binary.BigEndian.Uint64(rest), rest[8:]
	}
	if t == rows.TableQueueFloors || t == rows.TableQueueArrivals {
		if len(rest) < 8 {
			return n, rows.ErrShortKey
		}
		n.number, rest = binary.BigEndian.Uint64(rest), rest[8:]
	}
	if t != rows.TableQueues && t != rows.TableQueueTurns {
		n.key, rest, err = rows.CutText(rest)
	}
	if t == rows.TableQueueBookings && err == nil {
		if len(rest) < 8 {
			return n, rows.ErrShortKey
		}
		n.number, rest = binary.BigEndian.Uint64(rest), rest[8:]
	}
	if (t == rows.TableTickets || t == rows.TableQueueBookings || t == rows.TableQueueArrivals) && err == nil {
		var instance string
		instance, rest, err = rows.CutText(rest)
		n.ticket, rest = ticketName{history.InstanceID(instance), history.ExecutionID(rest)}, nil
	}
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("key ends with %q", rest)
	}
	return n, err
}

// Describe returns one line about a row of a queue, for people. With a nil value it describes the key alone.
func Describe(key, value []byte) (string, error) {
	t := rows.TableOf(key)
	n, err := parseQueueRow(key)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("%s %s", t, n.queue)
	var row interface {
		queueRecord
		describe() string
	}
	switch t {
	case rows.TableQueues:
		row = &queueRow{}
	case rows.TableQueueKeys:
		text, row = fmt.Sprintf("%s %q", text, n.key), &queueKeyRow{}
	case rows.TableTickets:
		text, row = fmt.Sprintf("%s %s %s", text, describeKey(n.key), n.ticket.describe()), &ticketRow{}
	case rows.TableQueueOrder:
		text, row = fmt.Sprintf("%s %q %s #%d", text, n.key, n.stands, n.number), &ticketName{}
	case rows.TableQueueFloors:
		text, row = fmt.Sprintf("%s %q period=%d", text, n.key, n.number), &floorRow{}
	case rows.TableQueueBookings:
		text, row = fmt.Sprintf("%s %q age=%d %s", text, n.key, n.number, n.ticket.describe()), &bookingRow{}
	case rows.TableQueueArrivals:
		if n.list != 0 {
			text += " aside"
		}
		return fmt.Sprintf("%s age=%d %s %s", text, n.number, describeKey(n.key), n.ticket.describe()), nil
	default:
		text, row = fmt.Sprintf("%s %s #%d", text, n.stands, n.number), &turnRow{}
	}
	if value == nil {
		return text, nil
	}
	if err := decodeQueueRecord(value, row); err != nil {
		return "", err
	}
	return text + ": " + row.describe(), nil
}

func describeKey(key string) string {
	if key == history.UnknownKey {
		return "key-unknown"
	}
	return fmt.Sprintf("%q", key)
}

func (q *queueRow) describe() string {
	text := fmt.Sprintf("holding=%d waiting=%d keys=%d", q.holding, q.waiting, q.keys)
	if l := q.declared; l != nil {
		text += fmt.Sprintf(" per-key=%d in-all=%d max-waiting=%d when-full=%v", l.PerKey, l.InAll, l.MaxWaiting, l.WhenFull)
	}
	if q.declared.Frees() {
		text += " free-while-waiting"
	}
	if d := q.declarers; d.Counts != "" {
		text += fmt.Sprintf(" release=%q of %q", d.Counts, d.Heard)
	}
	if q.reviews > 0 {
		text += fmt.Sprintf(" reviews=%d from=%q", q.reviews, q.reviewFrom)
	}
	return text + q.arrivals.describe() + q.priorities.describe() + describeQueueSettings(q.set)
}

func (k *queueKeyRow) describe() string {
	text := fmt.Sprintf("holding=%d waiting=%d", k.holding(), k.waiting())
	if k.evicted > 0 {
		text += fmt.Sprintf(" evicted=%d", k.evicted)
	}
	for i, n := range []int64{k.away(), k.undecided(), k.unconfirmed, k.ending, k.echoes, k.arriving} {
		if n != 0 {
			text += fmt.Sprintf(" %s=%d", [...]string{"away", "undecided", "unconfirmed", "ending", "echoes", "arriving"}[i], n)
		}
	}
	if k.hasTurn {
		text += fmt.Sprintf(" turn=%s#%d", k.turnIn, k.turn)
	}
	return text + k.priorities.describe() + describeQueueSettings(k.set)
}

func describeQueueSettings(s history.QueueSettings) (text string) {
	for i, limit := range []*int{s.PerKey, s.InAll, s.MaxWaiting} {
		if limit != nil {
			text += fmt.Sprintf(" set-%s=%d", [...]string{"per-key", "in-all", "max-waiting"}[i], *limit)
		}
	}
	if s.Paused {
		text += " paused"
	}
	return text
}

func (t *ticketRow) describe() string {
	text := fmt.Sprintf("number=%d %s #%d since=%s", t.number, t.stands, t.position, rows.ClockText(t.since))
	if t.priority != 0 {
		text += fmt.Sprintf(" priority=%d", t.priority)
	}
	if t.evicted {
		text += " evicted"
	}
	return text
}

func (t *ticketName) describe() string { return fmt.Sprintf("%s %s", t.instance, t.run) }
func (t *turnRow) describe() string    { return fmt.Sprintf("%q", t.key) }
func (b *bookingRow) describe() string { return fmt.Sprintf("number=%d", b.number) }
func (f *floorRow) describe() string   { return fmt.Sprintf("age=%d", f.age) }
