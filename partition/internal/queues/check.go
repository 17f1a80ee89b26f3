package queues

import (
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

type checker struct {
	bad    func(format string, args ...any)
	graces int // timers that no ticket has accounted for yet
}

// Check verifies the queues of a partition that has so many timers of the kind [rows.QueueTimer]. It reports violations to bad.
func Check(r rows.Reader, partition uint32, graces int, bad func(format string, args ...any)) error {
	c := checker{bad, graces}
	counted := make(map[rows.Table]int64) // that the queues account for
	var queues []Address
	err := Scan(r, Address{Partition: partition}, func(q Listed) bool {
		queues = append(queues, q.Address)
		return true
	})
	if err != nil {
		return err
	}
	for _, a := range queues {
		q, err := readQueue(r, a)
		if err == nil {
			err = c.checkQueue(q, counted)
		}
		if err != nil {
			return fmt.Errorf("check queue %s: %w", a, err)
		}
	}
	if c.graces != 0 {
		c.bad("queues have %d timers more than their tickets count", c.graces)
	}
	for _, t := range []rows.Table{rows.TableQueueKeys, rows.TableTickets, rows.TableQueueOrder, rows.TableQueueTurns, rows.TableQueueBookings, rows.TableQueueArrivals} {
		found := int64(0)
		from, to := rows.TableRange(partition, t)
		if err := r.Scan(from, to, func(_, _ []byte) bool { found++; return true }); err != nil {
			return err
		}
		if found != counted[t] {
			c.bad("table %s has %d rows, the queues count %d", t, found, counted[t])
		}
	}
	return nil
}

// rowsOfQueue returns how many rows a queue says it has in the other tables.
func rowsOfQueue(q *queueRow) map[rows.Table]int64 {
	runs := q.holding + q.waiting + q.aside
	return map[rows.Table]int64{
		rows.TableQueueKeys: q.keys, rows.TableTickets: runs + q.arrivals.count, rows.TableQueueOrder: runs, rows.TableQueueTurns: q.turnCount(),
		rows.TableQueueBookings: q.booked, rows.TableQueueArrivals: q.arrivals.count,
	}
}

func (c *checker) checkQueue(q *storedQueue, counted map[rows.Table]int64) error {
	for t, n := range rowsOfQueue(&q.queueRow) {
		counted[t] += n
	}
	var keys []*queueKeyRow
	if err := q.scanKeys("", func(k *queueKeyRow) bool { keys = append(keys, k); return true }); err != nil {
		return err
	}
	var holding, waiting int64
	turns, turnCount := make(map[queueStanding]int64), int64(0)
	for _, k := range keys {
		holding, waiting = holding+k.holding(), waiting+k.waiting()
		if k.hasTurn {
			turns[k.turnIn]++
			turnCount++
		}
		if err := c.checkTurnOf(q, k); err != nil {
			return err
		}
		if err := c.checkRunsOf(q, k); err != nil {
			return err
		}
	}
	for _, stands := range append(q.priorities.occupied(q.turns[:]), standsReturning) {
		if n := q.turnLine(stands).count; n != turns[stands] {
			c.bad("queue %s has %d turns %s, and counts %d", q.addr, turns[stands], stands, n)
		}
	}
	if holding != q.holding || waiting != q.waiting || int64(len(keys)) != q.keys || turnCount != q.turnCount() {
		c.bad("queue %s has holding=%d waiting=%d keys=%d turns=%d, its row says %s", q.addr, holding, waiting, len(keys), turnCount, q.describe())
	}
	return c.checkArrivals(q, keys)
}

// checkTurnOf verifies that a key that can be served has its turn, or gets it by a review.
func (c *checker) checkTurnOf(q *storedQueue, k *queueKeyRow) error {
	stands, due := q.turnDue(k)
	if !k.hasTurn {
		if reviewed := q.reviews > 1 || q.reviews == 1 && k.name >= q.reviewFrom; due && !reviewed {
			c.bad("key %q of queue %s can be served, but has no turn", k.name, q.addr)
		}
		return nil
	}
	var turn turnRow
	found, err := readQueueRecord(q.reader, lineKey(q.turnPrefix(k.turnIn), k.turn), &turn)
	if line := q.turnLine(k.turnIn); !found || turn.key != k.name || k.turn < line.first || k.turn >= line.next || k.turnIn != stands || k.waiting() == 0 {
		c.bad("key %q of queue %s has a wrong turn: %s", k.name, q.addr, k.describe())
	}
	return err
}

// checkRunsOf verifies that the lines of a key and its tickets agree.
func (c *checker) checkRunsOf(q *storedQueue, k *queueKeyRow) error {
	var evicted, ending, unconfirmed, referred int64
	for _, stands := range k.linesWith(standsAway, standsUndecided) {
		line, count := k.line(stands), int64(0)
		for number := line.first; ; number++ {
			var value []byte
			var err error
			if number, value, err = line.seek(q.reader, q.orderPrefix(stands, k.name), number); err != nil {
				return err
			}
			if value == nil {
				break
			}
			t, err := q.ticketNamedBy(k.name, value)
			if err != nil {
				return err
			}
			if t.stands != stands || t.position != number || number < line.spared && !t.evicted || stands.isNew() && stands != waitsWith(t.priority) {
				c.bad("%s stands %s #%d in queue %s, its ticket says %s", t.instance, stands, number, q.addr, t.describe())
			}
			if count++; t.evicted {
				evicted++
			} else if t.unconfirmed {
				unconfirmed++
			}
			if t.referred() && count == 1 {
				referred++
			}
			if c.graces -= t.graces; t.graces > 0 {
				ending++
			}
		}
		if count != line.count {
			c.bad("key %q of queue %s has %d runs %s, and counts %d", k.name, q.addr, count, stands, line.count)
		}
	}
	if ending != k.ending || unconfirmed != k.unconfirmed || k.echoes+referred == 0 && k.undecided() > 0 {
		c.bad("key %q of queue %s has %d ending and %d unconfirmed runs, its row says %s", k.name, q.addr, ending, unconfirmed, k.describe())
	}
	if evicted != k.evicted || k.runs()+k.undecided()+k.arriving == 0 && k.set == (history.QueueSettings{}) {
		c.bad("key %q of queue %s has %d evicted runs, its row says %s", k.name, q.addr, evicted, k.describe())
	}
	return nil
}
