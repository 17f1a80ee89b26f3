package queues

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// The keys of a queue's rows begin like those of an instance with the ID [history.QueueOwner]. They continue with:
//
//	queues       nothing                      a queueRow
//	queue-keys   key, 0                       a queueKeyRow
//	tickets      key, 0, instance, 0, run     a ticketRow
//	queue-order  standing, key, 0, number     a ticketName
//	queue-turns  standing, number             the key whose turn it is
//	queue-floors period, key, 0               a floorRow
//	queue-bookings key, 0, age, instance, 0, run: a bookingRow
//	queue-arrivals list, age, key, 0, instance, 0, run: nothing

// Address names a queue in the partition that owns it.
type Address struct {
	Partition uint32
	Hub       history.TaskHub
	Name      string
}

// String returns "hub/queue".
func (a Address) String() string { return string(a.Hub) + "/" + a.Name }

// queueKeys makes the keys of a queue's rows.
type queueKeys struct{ owner rows.Address }

func (a Address) keys() queueKeys {
	return queueKeys{rows.NewAddress(a.Partition, a.Hub, history.QueueOwner(a.Name))}
}

// parseQueueKey returns the queue to which a row belongs, and the rest of the key.
func parseQueueKey(key []byte) (Address, []byte, error) {
	a, rest, err := rows.ParseAddress(key)
	name, ok := strings.CutPrefix(string(a.ID), string(history.QueueOwner("")))
	if err == nil && !ok {
		err = fmt.Errorf("%s owns no queue", a)
	}
	return Address{a.Partition, a.Hub, name}, rest, err
}

func appendText[T ~string](key []byte, text T) []byte { return append(append(key, text...), 0) }

func (k queueKeys) queueKey() []byte { return rows.Key(k.owner, rows.TableQueues, 0) }

func (k queueKeys) keyKey(key string) []byte {
	return appendText(rows.Key(k.owner, rows.TableQueueKeys, len(key)+1), key)
}

func (k queueKeys) ticketKey(key string, t ticketName) []byte {
	row := rows.Key(k.owner, rows.TableTickets, len(key)+len(t.instance)+len(t.run)+2)
	return append(appendText(appendText(row, key), t.instance), t.run...)
}

func (k queueKeys) orderPrefix(s queueStanding, key string) []byte {
	return appendText(append(rows.Key(k.owner, rows.TableQueueOrder, len(key)+2), byte(s)), key)
}

func (k queueKeys) turnPrefix(s queueStanding) []byte {
	return append(rows.Key(k.owner, rows.TableQueueTurns, 1), byte(s))
}

// queueStanding says in which line of its key a run stands. The numbers are stored. [waitsWith] has more of them.
type queueStanding uint8

const (
	standsReturning queueStanding = 0 // waits to get a place back
	standsNew       queueStanding = 1 // waits for its first place, with priority 0
	standsHolding   queueStanding = 2
	standsAway      queueStanding = 3 // has given its place up, and still counts for its key
	standsUndecided queueStanding = 4 // waits for a round of probes, for its own ask, or behind such a run
	standings                     = 5
	// standsArriving is no line of a key; see arrivals.go. The position of such a ticket is its rank.
	standsArriving queueStanding = 5
)

// queueLine describes rows that are numbered in the order of their arrival: the runs of a key that have one
// standing, or the turns of keys. Rows leave it anywhere.
type queueLine struct {
	// first is at most the lowest number. Reading on from there avoids the traces of deleted rows.
	first, next uint64
	count       int64
	spared      uint64 // the runs with lower numbers are evicted
}

func lineKey(prefix []byte, number uint64) []byte {
	return binary.BigEndian.AppendUint64(slices.Clip(prefix), number)
}

// push adds a row at the end, and returns its number.
func (l *queueLine) push(s rows.Store, prefix, value []byte) uint64 {
	s.Set(lineKey(prefix, l.next), value)
	l.next++
	l.count++
	return l.next - 1
}

func (l *queueLine) remove(s rows.Store, prefix []byte, number uint64) {
	s.Delete(lineKey(prefix, number))
	if l.count--; l.count == 0 {
		l.first = l.next
	} else if number == l.first {
		l.first++
	}
}

// seek returns the first row whose number is at least from. The value is nil if there is none.
func (l *queueLine) seek(r rows.Reader, prefix []byte, from uint64) (number uint64, value []byte, err error) {
	if number = max(from, l.first); number >= l.next {
		return 0, nil, nil
	}
	if value, err = r.Get(lineKey(prefix, number)); value != nil || err != nil { // cheaper than a scan
		return number, value, err
	}
	err = r.Scan(lineKey(prefix, number), lineKey(prefix, l.next), func(k, v []byte) bool {
		number, value = binary.BigEndian.Uint64(k[len(prefix):]), slices.Clone(v)
		return false
	})
	return number, value, err
}

// front returns the value of the first row of a line that is not empty.
func (l *queueLine) front(r rows.Reader, prefix []byte) ([]byte, error) {
	number, value, err := l.seek(r, prefix, 0)
	if err == nil && value == nil {
		err = fmt.Errorf("%w: a line counts %d rows, but has none", pack.ErrMalformed, l.count)
	}
	l.first = number
	return value, err
}

func (l *queueLine) fields(c *pack.Codec) {
	rows.NestedField(c, l.count > 0, 4, func() { // an empty line begins again at 0
		pack.Number(c, &l.first)
		pack.Number(c, &l.next)
		pack.Number(c, &l.count)
		pack.Number(c, &l.spared)
	})
}

// queueRecord is the value of a row of a queue.
type queueRecord interface {
	fields(*pack.Codec)
	fieldCount() int
}

func encodeQueueRecord(r queueRecord) []byte {
	c := pack.NewRecord(64, r.fieldCount())
	r.fields(c)
	return c.W.Bytes()
}

func decodeQueueRecord(value []byte, into queueRecord) error {
	c := pack.OpenRecord(value)
	into.fields(c)
	return c.Close()
}

// readQueueRecord leaves into as it is if there is no row.
func readQueueRecord(r rows.Reader, key []byte, into queueRecord) (found bool, err error) {
	value, err := r.Get(key)
	if err != nil || value == nil {
		return false, err
	}
	return true, decodeQueueRecord(value, into)
}

// queueRow is a queue. It has a row while it has limits, settings, keys or bookings.
type queueRow struct {
	declared               *history.QueueLimits
	set                    history.QueueSettings
	holding, waiting, keys int64
	// turns have the keys that can be served as far as their own limit goes. A key whose limit was lowered since
	// may be among them.
	turns      [standsHolding]queueLine
	priorities priorities
	// reviews counts the passes over all keys that are left after the limit for each key was raised. They give the
	// keys their turns. The present pass goes on at the key reviewFrom.
	reviews    int
	reviewFrom string
	// refused and evictions count runs since the row exists.
	refused, evictions int64

	lastAge    history.QueueAge // the newest that was given; 0: only releases before 0.5 have written the row
	declaredAt int64            // like [history.QueueMessage].Prepared
	aside      int64            // runs that are away or undecided
	booked     int64
	declarers  history.Declarers
	arrivals   arrivals
}

func (q *queueRow) fieldCount() int {
	return pack.Count(11, q.lastAge != 0, q.declaredAt != 0, q.aside != 0, q.booked != 0, q.declarers.Counts != "", len(q.declarers.Heard) > 0,
		q.priorities.matters(q.turns[:]), q.declared.Frees(), q.arrivals.matters())
}

func (q *queueRow) fields(c *pack.Codec) {
	rows.NestedField(c, q.declared != nil, 4, func() {
		l := rows.OrNew(&q.declared)
		pack.Number(c, &l.PerKey)
		pack.Number(c, &l.InAll)
		pack.Number(c, &l.MaxWaiting)
		pack.Number(c, &l.WhenFull)
	})
	queueSettingsField(c, &q.set)
	pack.Number(c, &q.holding)
	pack.Number(c, &q.waiting)
	pack.Number(c, &q.keys)
	q.turns[standsReturning].fields(c)
	q.turns[standsNew].fields(c)
	pack.Number(c, &q.reviews)
	pack.Text(c, &q.reviewFrom)
	pack.Number(c, &q.refused)
	pack.Number(c, &q.evictions)
	pack.Number(c, &q.lastAge)
	pack.Number(c, &q.declaredAt)
	pack.Number(c, &q.aside)
	pack.Number(c, &q.booked)
	pack.Text(c, &q.declarers.Counts)
	pack.Texts(c, &q.declarers.Heard)
	q.priorities.fields(c, q.turns[:])
	frees := q.declared.Frees()
	if c.Bool(&frees); frees && c.R != nil {
		rows.OrNew(&q.declared).FreeWhileWaiting = true
	}
	q.arrivals.fields(c)
}

func (q *queueRow) turnLine(s queueStanding) *queueLine { return q.priorities.line(q.turns[:], s) }

// turnCount counts the keys that have a turn.
func (q *queueRow) turnCount() int64 {
	return q.turns[standsReturning].count + q.priorities.count(q.turns[:])
}

// queueSettingsField stores a limit that is not set as -1.
func queueSettingsField(c *pack.Codec, s *history.QueueSettings) {
	rows.NestedField(c, *s != history.QueueSettings{}, 4, func() {
		for _, limit := range []**int{&s.PerKey, &s.InAll, &s.MaxWaiting} {
			n := limitOr(*limit, -1)
			if pack.Number(c, &n); c.R != nil && n >= 0 {
				*limit = &n
			}
		}
		c.Bool(&s.Paused)
	})
}

func limitOr(set *int, otherwise int) int {
	if set != nil {
		return *set
	}
	return otherwise
}

// queueKeyRow is a key of a queue. It has a row while it has runs or settings.
type queueKeyRow struct {
	name   string // not in the value
	stored bool   // neither

	set     history.QueueSettings
	lines   [standings]queueLine
	evicted int64
	// hasTurn is set if the key is in the turns of the standing turnIn, with the number turn.
	hasTurn bool
	turnIn  queueStanding
	turn    uint64

	unconfirmed int64            // without the evicted runs
	ending      int64            // these also count as evicted
	bookedFrom  history.QueueAge // no booking is earlier; reading from there avoids the traces of deleted rows
	// A round of probes lacks so many echoes. It decides the undecided runs with numbers below covered.
	round   history.QueueAge
	echoes  int64
	covered uint64
	// starters has a [starterBit] for each partition through which one of its runs has been told.
	starters uint64
	floors   []pendingFloor // the oldest first
	// arriving counts its runs among the arrivals, and promised those of them that cannot be refused.
	arriving, promised int64

	priorities priorities
}

func (k *queueKeyRow) fieldCount() int {
	probes := k.undecided() > 0
	return pack.Count(6, k.unconfirmed > 0, k.ending > 0, k.bookedFrom != 0, k.away() > 0, probes, probes, probes, probes, k.starters != 0,
		len(k.floors) > 0, k.priorities.matters(k.lines[:]), k.arriving > 0, k.promised > 0)
}

func (k *queueKeyRow) fields(c *pack.Codec) {
	queueSettingsField(c, &k.set)
	for i := range standsAway {
		k.lines[i].fields(c)
	}
	pack.Number(c, &k.evicted)
	rows.NestedField(c, k.hasTurn, 2, func() {
		k.hasTurn = true
		pack.Number(c, &k.turnIn)
		pack.Number(c, &k.turn)
	})
	pack.Number(c, &k.unconfirmed)
	pack.Number(c, &k.ending)
	pack.Number(c, &k.bookedFrom)
	k.lines[standsAway].fields(c)
	k.lines[standsUndecided].fields(c)
	pack.Number(c, &k.round)
	pack.Number(c, &k.echoes)
	pack.Number(c, &k.covered)
	pack.Number(c, &k.starters)
	rows.ItemsField(c, &k.floors, (*pendingFloor).fields)
	k.priorities.fields(c, k.lines[:])
	pack.Number(c, &k.arriving)
	pack.Number(c, &k.promised)
	if c.R != nil && !k.turnIn.waits() {
		c.R.Fail("a key has a turn in a line that does not exist")
	}
}

// runs counts those that the queue has taken.
func (k *queueKeyRow) runs() int64      { return k.holding() + k.waiting() + k.away() }
func (k *queueKeyRow) away() int64      { return k.lines[standsAway].count }
func (k *queueKeyRow) undecided() int64 { return k.lines[standsUndecided].count }
func (k *queueKeyRow) holding() int64   { return k.lines[standsHolding].count }
func (k *queueKeyRow) waiting() int64   { return k.lines[standsReturning].count + k.unbegun() }
func (k *queueKeyRow) unbegun() int64   { return k.priorities.count(k.lines[:]) }

func (k *queueKeyRow) line(s queueStanding) *queueLine { return k.priorities.line(k.lines[:], s) }

// newLines returns the lines in which runs wait for their first place, the highest priority first.
func (k *queueKeyRow) newLines() []queueStanding { return k.priorities.occupied(k.lines[:]) }

// linesWith returns the lines of the runs that have a place or wait for one, and then more.
func (k *queueKeyRow) linesWith(more ...queueStanding) []queueStanding {
	return slices.Concat([]queueStanding{standsHolding, standsReturning}, k.newLines(), more)
}

// turnRow is the turn of a key.
type turnRow struct{ key string }

func (*turnRow) fieldCount() int        { return 1 }
func (t *turnRow) fields(c *pack.Codec) { pack.Text(c, &t.key) }

// ticketName finds a ticket among those of a key.
type ticketName struct {
	instance history.InstanceID
	run      history.ExecutionID
}

func (*ticketName) fieldCount() int { return 2 }

func (t *ticketName) fields(c *pack.Codec) {
	pack.Text(c, &t.instance)
	pack.Text(c, &t.run)
}

// ticketRow is a run that has a place, or waits for one.
type ticketRow struct {
	ticketName // not in the value

	number   uint64 // of the newest [history.Ticket] with which the run has asked
	stands   queueStanding
	position uint64    // its number in that line
	since    time.Time // it stands there
	evicted  bool

	age history.QueueAge
	// via is the instance that has asked for the run. Messages go through it, so that they arrive after the start.
	via         history.InstanceID
	unconfirmed bool             // its start may still fail
	again       bool             // see [history.QueueMessage]
	graces      int              // its armed timers, if the run has ended
	mustWait    bool             // it cannot be refused; this matters only while it is undecided or arriving
	asked       history.QueueAge // when it came again
	overtakes   bool             // it is on its way forward; see [queueOwner.overtakeLater]
	booked      bool             // it lacks its key, and its start time has not come
	admitted    history.QueueAge // when it got in line unconfirmed, if its key had a [pendingFloor] then
	priority    int
	// orchestrator is a [history.QueueGroup]. It matters only until the run is in line.
	orchestrator uint64
	list         uint64 // of the arrivals
}

// rank orders the runs that wait for their first place.
func (t *ticketRow) rank() history.QueueAge { return cmp.Or(t.asked, t.age) }

// referred reports whether the ticket only keeps a child's position, until the child asks or its partition releases it.
func (t *ticketRow) referred() bool { return t.stands == standsUndecided && t.via != "" }

func (t *ticketRow) fieldCount() int {
	return pack.Count(5, t.age != 0, t.via != "", t.unconfirmed, t.again, t.graces > 0, t.mustWait && (t.stands == standsUndecided || t.stands == standsArriving), t.asked != 0, t.overtakes,
		t.admitted != 0, t.priority != 0, t.booked, t.orchestrator != 0 && (t.stands == standsUndecided || t.stands == standsArriving), t.list != 0)
}

func (t *ticketRow) fields(c *pack.Codec) {
	pack.Number(c, &t.number)
	pack.Number(c, &t.stands)
	pack.Number(c, &t.position)
	c.Time(&t.since)
	c.Bool(&t.evicted)
	pack.Number(c, &t.age)
	pack.Text(c, &t.via)
	c.Bool(&t.unconfirmed)
	c.Bool(&t.again)
	pack.Number(c, &t.graces)
	c.Bool(&t.mustWait)
	pack.Number(c, &t.asked)
	c.Bool(&t.overtakes)
	pack.Number(c, &t.admitted)
	pack.Number(c, &t.priority)
	c.Bool(&t.booked)
	pack.Number(c, &t.orchestrator)
	pack.Number(c, &t.list)
	if c.R != nil && t.stands > standsArriving && !t.stands.isNew() {
		c.R.Fail("a ticket stands in a line that does not exist")
	}
}

// storedQueue reads the rows of one queue.
type storedQueue struct {
	queueRow
	queueKeys
	addr   Address
	reader rows.Reader
	stored bool // it has a row
}

func readQueue(r rows.Reader, a Address) (q *storedQueue, err error) {
	q = &storedQueue{queueKeys: a.keys(), addr: a, reader: r}
	q.stored, err = readQueueRecord(r, q.queueKey(), &q.queueRow)
	return q, err
}

// readKey returns an empty key if there is no row.
func (q *storedQueue) readKey(name string) (k *queueKeyRow, err error) {
	k = &queueKeyRow{name: name}
	k.stored, err = readQueueRecord(q.reader, q.keyKey(name), k)
	return k, err
}

// scanKeys calls fn with the keys from a name on, until it returns false.
func (q *storedQueue) scanKeys(from string, fn func(*queueKeyRow) bool) error {
	prefix := rows.Key(q.owner, rows.TableQueueKeys, 0)
	return rows.Scan(q.reader, q.keyKey(from), rows.PrefixEnd(prefix), func(key, value []byte) (bool, error) {
		k := &queueKeyRow{name: string(key[len(prefix) : len(key)-1]), stored: true}
		err := decodeQueueRecord(value, k)
		return err == nil && fn(k), err
	})
}

// readTicket returns nil if there is no such ticket.
func (q *storedQueue) readTicket(key string, name ticketName) (*ticketRow, error) {
	t := &ticketRow{ticketName: name}
	if found, err := readQueueRecord(q.reader, q.ticketKey(key, name), t); !found || err != nil {
		return nil, err
	}
	return t, nil
}

// ticketNamedBy returns the ticket that the value of a row in a line names.
func (q *storedQueue) ticketNamedBy(key string, value []byte) (*ticketRow, error) {
	var name ticketName
	if err := decodeQueueRecord(value, &name); err != nil {
		return nil, err
	}
	return q.ticketNamed(key, name)
}

// ticketNamed returns a ticket that must exist.
func (q *storedQueue) ticketNamed(key string, name ticketName) (*ticketRow, error) {
	t, err := q.readTicket(key, name)
	if err == nil && t == nil {
		err = fmt.Errorf("%w: %s stands in line for key %q without a ticket", pack.ErrMalformed, name.instance, key)
	}
	return t, err
}

// ticketsIn returns at most so many tickets of a line, from a number on.
func (q *storedQueue) ticketsIn(k *queueKeyRow, stands queueStanding, from uint64, most int) (all []*ticketRow, err error) {
	for line := k.line(stands); int64(len(all)) < min(int64(most), line.count); {
		number, value, err := line.seek(q.reader, q.orderPrefix(stands, k.name), from)
		if err != nil || value == nil {
			return all, err
		}
		t, err := q.ticketNamedBy(k.name, value)
		if err != nil {
			return nil, err
		}
		all, from = append(all, t), number+1
	}
	return all, nil
}
