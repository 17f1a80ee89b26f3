package queues

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// Listed is what [Scan] finds.
type Listed struct {
	Address Address
	State   history.QueueState
	// Unfinished is set if [Serve] has something to do.
	Unfinished bool
	// Due is as in [Effects].
	Due time.Time
	// Refused and Evicted count runs since the queue was created.
	Refused, Evicted int64

	aside int64
}

// Scan calls fn with the queues of a partition, of all task hubs and in no useful order, until it returns false.
// It begins behind the queue after; without a name, that is the beginning.
func Scan(r rows.Reader, after Address, fn func(Listed) bool) error {
	from, to := rows.TableRange(after.Partition, rows.TableQueues)
	if after.Name != "" {
		from = rows.PrefixEnd(after.keys().queueKey())
	}
	return rows.Scan(r, from, to, func(key, value []byte) (bool, error) {
		var q queueRow
		a, _, err := parseQueueKey(key)
		if err = cmp.Or(err, decodeQueueRecord(value, &q)); err != nil {
			return false, fmt.Errorf("read queue %s: %w", a, err)
		}
		return fn(Listed{a, q.state(a.Name), q.unfinished(), q.arrivals.due(), q.refused, q.evictions, q.aside + q.arrivals.booked}), nil
	})
}

func (q *queueRow) state(name string) history.QueueState {
	return history.QueueState{Name: name, Declared: q.declared, Set: q.set, Limits: q.limits(), Holding: q.holding, Keys: q.keys,
		Waiting: q.waiting + q.arrivals.count - q.arrivals.booked}
}

func (q *queueRow) keyState(k *queueKeyRow) history.QueueKeyState {
	return history.QueueKeyState{Key: k.name, Set: k.set, Places: q.limitsOf(k).PerKey, Holding: k.holding(), Waiting: k.waiting() + k.arriving}
}

// Read answers a query whose Max is positive, or returns [ErrUnknown]. r must not change meanwhile.
func Read(r rows.Reader, a Address, query history.QueueQuery) (d history.QueueDetail, err error) {
	q, err := readQueue(r, a)
	if err == nil && !q.stored {
		err = ErrUnknown
	}
	if err != nil {
		return d, err
	}
	d.QueueState, d.Declarers = q.state(a.Name), q.declarers
	if query.Key == nil {
		err = q.scanKeys(query.From, func(k *queueKeyRow) bool {
			if len(d.KeyStates) == query.Max {
				d.Next = k.name
				return false
			}
			d.KeyStates = append(d.KeyStates, q.keyState(k))
			return true
		})
		return d, err
	}
	k, err := q.readKey(*query.Key)
	if err != nil {
		return d, err
	}
	d.KeyStates = []history.QueueKeyState{q.keyState(k)}
	if d.Holders, err = q.firstRuns(k, query.Max, standsHolding); err != nil {
		return d, err
	}
	d.Waiters, err = q.firstRuns(k, query.Max, slices.Concat([]queueStanding{standsReturning}, k.newLines(), []queueStanding{standsArriving})...)
	return d, err
}

// firstRuns returns the first runs in some lines of a key.
func (q *storedQueue) firstRuns(k *queueKeyRow, most int, lines ...queueStanding) (runs []history.QueuedRun, err error) {
	for _, stands := range lines {
		var tickets []*ticketRow
		if stands == standsArriving {
			tickets, err = q.arrivalsOf(k, most-len(runs))
		} else {
			tickets, err = q.ticketsIn(k, stands, 0, most-len(runs))
		}
		if err != nil {
			return nil, err
		}
		for _, t := range tickets {
			runs = append(runs, history.QueuedRun{
				Instance: t.instance, Key: k.name, Since: t.since, Returning: stands == standsReturning, Evicted: t.evicted && !t.ended(), Ending: t.ended(),
				Priority: t.priority,
			})
		}
	}
	return runs, nil
}

// The bounds of a [history.QueuePosition].
const (
	maxCountedWaiters = 10_000
	maxNamedHolders   = 10
)

// ReadPosition says where an instance waits, and what keeps it there. The state is empty if nothing does, or if
// the instance does not wait as far as the queue knows. r must not change meanwhile.
func ReadPosition(r rows.Reader, a Address, key string, id history.InstanceID) (p history.QueuePosition, state history.CauseState, err error) {
	p.Key = key
	q, err := readQueue(r, a)
	if err != nil {
		return p, "", err
	}
	k, err := q.readKey(key)
	if err != nil {
		return p, "", err
	}
	t, err := q.waitingTicket(key, id)
	if err != nil || t == nil {
		return p, "", err
	}
	if p.Priority = t.priority; t.stands == standsArriving {
		first, err := q.firstBefore(t)
		switch {
		case first != nil && first.key == history.UnknownKey:
			p.Holders = []history.InstanceID{first.ticket.instance}
		case q.arrivals.unanswered == 0: // it gets in line in a moment
			return p, "", err
		}
		return p, history.QueueBehindUnknown, err
	}
	if p.Number, p.AtLeast, err = q.numberOf(k, t); err != nil {
		return p, "", err
	}
	var holders []ticketName
	switch l := q.limitsOf(k); {
	case q.undeclared():
		state = history.QueueUndeclared
	case q.set.Paused:
		state = history.QueuePaused
	case k.set.Paused:
		state = history.QueueKeyPaused
	case !q.keyHasRoom(k):
		state, p.Limit = history.QueueKeyFull, l.PerKey
		for _, stands := range []queueStanding{standsHolding, standsAway} {
			tickets, failed := q.ticketsIn(k, stands, 0, maxNamedHolders-len(holders))
			for _, t := range tickets {
				holders = append(holders, t.ticketName)
			}
			err = cmp.Or(err, failed)
		}
	case !q.hasRoom():
		state, p.Limit = history.QueueAllFull, l.InAll
		prefix := append(rows.Key(q.owner, rows.TableQueueOrder, 1), byte(standsHolding))
		holders, err = q.holdersIn(prefix, rows.PrefixEnd(prefix), q.holding)
	}
	var ended []history.InstanceID
	for _, h := range holders {
		if p.Holders = append(p.Holders, h.instance); h.ended() {
			ended = append(ended, h.instance)
		}
	}
	if len(ended) > 0 && (p.Number <= int64(len(ended)) || len(ended) == len(holders)) {
		state, p.Holders = history.QueueRunEnding, ended
	}
	return p, state, err
}

// waitingTicket returns a ticket with which an instance waits, or nil.
func (q *storedQueue) waitingTicket(key string, id history.InstanceID) (found *ticketRow, err error) {
	from := q.ticketKey(key, ticketName{instance: id})
	err = rows.Scan(q.reader, from, rows.PrefixEnd(from), func(_, value []byte) (bool, error) {
		t := &ticketRow{}
		err := decodeQueueRecord(value, t)
		if t.stands.waits() || t.stands == standsArriving {
			found = t
		}
		return found == nil, err
	})
	return found, err
}

// numberOf returns the position of a ticket among the waiters of its key. All higher priorities count as ahead.
func (q *storedQueue) numberOf(k *queueKeyRow, t *ticketRow) (number int64, atLeast bool, err error) {
	line, ahead := k.line(t.stands), int64(0)
	if t.stands.isNew() {
		number = k.lines[standsReturning].count
		for _, stands := range k.newLines() {
			if stands.priority() > t.stands.priority() {
				number += k.line(stands).count
			}
		}
	}
	if line.count == int64(line.next-line.first) { // nobody has left from the middle
		return number + int64(t.position-line.first) + 1, false, nil
	}
	prefix := q.orderPrefix(t.stands, k.name)
	err = q.reader.Scan(lineKey(prefix, line.first), lineKey(prefix, t.position+1), func(_, _ []byte) bool {
		ahead++
		return ahead < maxCountedWaiters
	})
	return number + ahead, ahead == maxCountedWaiters, err
}

// holdersIn returns the first of so many holders in a range of [rows.TableQueueOrder].
func (q *storedQueue) holdersIn(from, to []byte, count int64) (names []ticketName, err error) {
	err = rows.Scan(q.reader, from, to, func(_, value []byte) (bool, error) {
		var name ticketName
		err := decodeQueueRecord(value, &name)
		names = append(names, name)
		return int64(len(names)) < min(count, maxNamedHolders), err
	})
	return names, err
}
