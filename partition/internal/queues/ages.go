package queues

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// In a queue that cancels, the newest runs of a key stay. A run displaces others only when its start is confirmed.
// Whenever a key is full, the age of its oldest run becomes its floor. Nothing below the floor comes back, even when the
// key is empty again.

// floorPeriod is how long a floor is remembered at least. A queue has the floors of two periods.
const floorPeriod = history.QueueAge(30 * 24 * time.Hour)

type floorRow struct{ age history.QueueAge }

func (*floorRow) fieldCount() int        { return 1 }
func (f *floorRow) fields(c *pack.Codec) { pack.Number(c, &f.age) }

// floorKey is that of a floor that was noted at a time.
func (k queueKeys) floorKey(at history.QueueAge, key string) []byte {
	return appendText(binary.BigEndian.AppendUint64(rows.Key(k.owner, rows.TableQueueFloors, 9+len(key)), uint64(at/floorPeriod)), key)
}

// advanceAge makes lastAge a new one.
func (o *queueOwner) advanceAge() error {
	was := o.lastAge
	o.lastAge = max(was+1, history.QueueAge(o.now.UnixNano()))
	if was == 0 || was/floorPeriod == o.lastAge/floorPeriod {
		return nil
	}
	return rows.DeleteAll(o.store, o.floorKey(0, ""), o.floorKey(o.lastAge-floorPeriod, ""))
}

func (o *queueOwner) readFloor(key string) (history.QueueAge, error) {
	var f floorRow
	found, err := readQueueRecord(o.reader, o.floorKey(o.lastAge, key), &f)
	if !found && err == nil {
		_, err = readQueueRecord(o.reader, o.floorKey(o.lastAge-floorPeriod, key), &f)
	}
	return f.age, err
}

// isDisplaced reports whether a run that asks is too old. One without an age is, if its key is full.
func (o *queueOwner) isDisplaced(k *queueKeyRow, t *ticketRow, returning bool) (bool, error) {
	if t.age == o.lastAge || !o.limits().WhenFull.Cancels() || returning && !o.declared.CountsAway() {
		return false, nil
	}
	_, oldest, err := o.surplus(k, 0)
	if err != nil || t.age == 0 {
		return oldest != nil, err
	}
	floor, err := o.readFloor(k.name)
	if oldest != nil && oldest.age == 0 && t.again { // it has asked before there were ages
		floor = max(floor, history.QueueAge(oldest.since.UnixNano()))
	}
	if err == nil && t.age >= floor && oldest != nil && t.age < oldest.age { // rare; an older one may have come back
		_, oldest, err = o.surplus(k, comparedRuns)
	}
	return t.age < floor || oldest != nil && t.age < oldest.age, err
}

func (o *queueOwner) refuseDisplaced(k *queueKeyRow, t *ticketRow) {
	o.evictions++
	o.tell(k.name, t, history.QueueRefuse).Failure = &history.Failure{Type: history.FailureCanceled, NonRetriable: true, Message: displacedText(o.addr)}
}

func displacedText(a Address) string {
	return fmt.Sprintf("a newer run has taken its place in queue %q; restart it to make it the newest", a.Name)
}

// ReadDisplacement returns why the owner would refuse a rewound or forked run of an age, or "". r must not change
// meanwhile.
func ReadDisplacement(r rows.Reader, a Address, key string, age history.QueueAge, now time.Time) (string, error) {
	q, err := readQueue(r, a)
	if err != nil {
		return "", err
	}
	k, err := q.readKey(key)
	if err != nil {
		return "", err
	}
	o := queueOwner{storedQueue: q}
	o.lastAge = max(o.lastAge+1, history.QueueAge(now.UnixNano()))
	if displaced, err := o.isDisplaced(k, &ticketRow{age: min(age, o.lastAge), again: true}, false); err != nil || !displaced {
		return "", err
	}
	return displacedText(a), nil
}

// confirm notes that the start of a run has succeeded.
func (o *queueOwner) confirm(k *queueKeyRow, t *ticketRow) error {
	if !t.unconfirmed {
		return nil
	}
	if t.unconfirmed = false; !t.evicted {
		k.unconfirmed--
		if err := o.countForFloors(k, t); err != nil {
			return err
		}
	}
	if o.writeTicket(k, t); !o.limits().WhenFull.Cancels() {
		return nil
	}
	return o.makeRoom(k, t)
}

// pendingFloor remembers that a key was full with its unconfirmed starts when a run left it. The release can overtake
// their confirmations, which would then find room.
type pendingFloor struct {
	age   history.QueueAge // of the oldest run that is known to have been there
	at    history.QueueAge // the starts of that moment were admitted before it
	lacks int64            // so many of these starts must still succeed
}

func (p *pendingFloor) fields(c *pack.Codec) {
	c.Array(3)
	pack.Number(c, &p.age)
	pack.Number(c, &p.at)
	pack.Number(c, &p.lacks)
}

// maxPendingFloors bounds those of a key. The oldest goes first: any later one that holds is at least as high.
const maxPendingFloors = 64

// noteFull adds a pending floor if the key that a run leaves is full with its unconfirmed starts.
func (o *queueOwner) noteFull(k *queueKeyRow, leaving *ticketRow) error {
	if k.unconfirmed == 0 || leaving.unconfirmed || leaving.evicted || !o.limits().WhenFull.Cancels() {
		return nil
	}
	hoped := *k
	hoped.unconfirmed = 0
	runs, last, err := o.surplus(&hoped, comparedRuns)
	if last != nil {
		runs = append(runs, last)
	}
	if err != nil || len(runs) == 0 {
		return err
	}
	oldest := runs[max(0, slices.IndexFunc(runs, func(t *ticketRow) bool { return !t.unconfirmed }))]
	lacks := int64(o.limitsOf(k).PerKey) - (k.runs() - k.evicted - k.unconfirmed)
	if !o.declared.CountsAway() {
		away, err := o.ticketsIn(k, standsAway, 0, comparedRuns)
		if err != nil {
			return err
		}
		lacks += int64(len(slices.DeleteFunc(away, func(t *ticketRow) bool { return t.evicted })))
	}
	if lacks <= 0 {
		return o.raiseFloor(k.name, oldest.age)
	}
	if err := o.advanceAge(); err != nil {
		return err
	}
	k.floors = append(k.floors[max(0, len(k.floors)+1-maxPendingFloors):], pendingFloor{oldest.age, o.lastAge, lacks})
	return nil
}

// countForFloors counts a start that has succeeded for the pending floors of its time. Those that lack no more hold.
func (o *queueOwner) countForFloors(k *queueKeyRow, start *ticketRow) error {
	var floor history.QueueAge
	for i := range k.floors {
		if p := &k.floors[i]; start.admitted < p.at {
			if p.age, p.lacks = min(p.age, start.age), p.lacks-1; p.lacks == 0 {
				floor = max(floor, p.age)
			}
		}
	}
	k.floors = slices.DeleteFunc(k.floors, func(p pendingFloor) bool { return p.age <= floor })
	return o.raiseFloor(k.name, floor)
}

// comparedRuns bounds the search for the oldest run of a line. That can be its last one, if it has come back.
const comparedRuns = 1024

// surplus returns the oldest runs of a key beyond its limit, at most [evictionsPerAsk], and the oldest one after them.
// That is nil unless the key is full. It reads the front of each line, and up to more runs behind that.
func (o *queueOwner) surplus(k *queueKeyRow, more int) (beyond []*ticketRow, oldest *ticketRow, err error) {
	count, limit := k.runs()-k.evicted-k.unconfirmed, o.limitsOf(k).PerKey
	if !limitReached(count, limit) {
		return nil, nil, nil
	}
	var all []*ticketRow
	for _, stands := range k.linesWith(standsAway) {
		line := k.line(stands)
		first, err := o.ticketsIn(k, stands, line.spared, 2*evictionsPerAsk+min(limit, more))
		if err != nil {
			return nil, nil, err
		}
		for ; len(first) > 0 && first[0].evicted; first = first[1:] {
			line.spared = first[0].position + 1
		}
		first = slices.DeleteFunc(first, func(t *ticketRow) bool { return t.evicted })
		if stands == standsAway && !o.declared.CountsAway() { // they have left under other limits
			count -= int64(len(first))
			break
		}
		all = append(all, first...)
	}
	if !limitReached(count, limit) {
		return nil, nil, nil
	}
	slices.SortStableFunc(all, func(a, b *ticketRow) int { return cmp.Compare(a.age, b.age) })
	for i, t := range all {
		if !t.unconfirmed {
			count--
		}
		if count < int64(limit) || i == evictionsPerAsk {
			return all[:i], t, nil
		}
	}
	return all, nil, nil
}

// makeRoom evicts the oldest runs of a key until the others fit its limit. That takes several if they came under other
// limits. What is beyond [evictionsPerAsk] is left to the next starts.
//
// A run that has come back behind a newer start that was not confirmed yet is refused: it would run after that one.
// So it could if the two have different priorities.
func (o *queueOwner) makeRoom(k *queueKeyRow, start *ticketRow) error {
	beyond, oldest, err := o.surplus(k, comparedRuns)
	// If no new run waits, the surplus has returned from WithoutPlace since the start got its place. Such runs are
	// evicted only if the queue counts them while they are away.
	if k.unbegun() > 0 || o.declared.CountsAway() {
		for _, t := range beyond {
			isAhead := func(newer *ticketRow) bool {
				return t.age < newer.age && (newer.age < t.asked || newer.priority != t.priority)
			}
			if t.again && t.stands.isNew() && (isAhead(start) || slices.ContainsFunc(beyond, isAhead)) {
				o.forget(k, t)
				o.refuseDisplaced(k, t)
			} else {
				o.evict(k, t)
			}
		}
	}
	if err != nil || oldest == nil {
		return err
	}
	return o.raiseFloor(k.name, oldest.age)
}

// raiseFloorIfFull follows the return of a run from WithoutPlace, which can fill a key and displaces nobody.
func (o *queueOwner) raiseFloorIfFull(k *queueKeyRow) error {
	_, oldest, err := o.surplus(k, comparedRuns)
	if err != nil || oldest == nil {
		return err
	}
	return o.raiseFloor(k.name, oldest.age)
}

func (o *queueOwner) raiseFloor(key string, age history.QueueAge) error {
	if age == 0 {
		return nil
	}
	floor, err := o.readFloor(key)
	o.store.Set(o.floorKey(o.lastAge, key), encodeQueueRecord(&floorRow{max(floor, age)}))
	return err
}

// evict has a run canceled. It stays where it is until its release: it may need its place to end.
func (o *queueOwner) evict(k *queueKeyRow, t *ticketRow) {
	if line := k.line(t.stands); t.position == max(line.first, line.spared) {
		line.spared = t.position + 1
	}
	if t.evicted = true; t.unconfirmed {
		k.unconfirmed--
	}
	k.evicted++
	o.evictions++
	o.writeTicket(k, t)
	o.tell(k.name, t, history.QueueEvict)
}
