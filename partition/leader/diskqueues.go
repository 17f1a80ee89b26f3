package leader

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/partition/leader/internal/state"
)

// diskQueues holds the queues that do not fit into memory, in the order of [activityQueue]. It is an index
// of pending activities that only this leadership uses; see [state.Scratch]. Its rows are:
//
//	attempt   queue, priority, fairness key, ticket  →  flag, key of the activity's row
//	activity  key of the activity's row              →  key of its attempt row
//	key       queue, priority, fairness key          →  ticket of its turn, ticket of its oldest attempt
//	turn      queue, priority, ticket of the turn    →  fairness key
//
// A seek is slow if it passes deleted rows, and a queue leaves many behind. So seeks begin at a known row:
// the oldest attempt of a key, or the end of [diskQueue].turns.
type diskQueues struct {
	rows     state.Scratch
	open     map[queueID]*diskQueue
	attempts int // in all queues
	counts   workCounts[queueID]
}

// The first bytes of the keys.
const (
	attemptRow  = 'a'
	activityRow = 'r'
	keyRow      = 'k'
	turnRow     = 't'
)

// queueID is a hash of a [queueKey].
type queueID [16]byte

func (k queueKey) id() queueID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s%q%q%q%q%q%q%.0d", k.home, k.name, k.version, k.labels, k.hub, k.limiter, k.limiterKey, k.caller))
	return queueID(sum[:])
}

// diskQueue is what is in memory of a queue on the disk: a copy of its first turn rows.
type diskQueue struct {
	id    queueID
	turns []keyTurn // sorted
	rest  []byte    // the other turn rows begin at this key; nil: there are none
}

// maxCopiedTurns bounds [diskQueue].turns.
const maxCopiedTurns = 16

// keyTurn is a turn row.
type keyTurn struct {
	row  []byte
	rank rank
}

// diskAttempt is an attempt on the disk.
type diskAttempt struct {
	activity []byte // the key of its row in the state
	rank     rank
	ticket   ticket
	turn     ticket // of its fairness key; see [attempt.claim]
	// unchecked is set if it has come straight from the state, and [activityRecovery.begin] has not seen it.
	unchecked bool
}

// keyState is the value of a key row.
type keyState struct{ turn, first ticket }

func (q *diskQueue) empty() bool { return len(q.turns) == 0 && q.rest == nil }

// openQueue returns a queue. If isNew is set, the caller knows that it has no rows.
func (d *diskQueues) openQueue(id queueID, isNew bool) *diskQueue {
	q := &diskQueue{id: id}
	if !isNew {
		q.rest = queueStart(turnRow, id)
	}
	if d.open == nil {
		d.open = make(map[queueID]*diskQueue)
	}
	d.open[id] = q
	return q
}

// push adds an attempt, unless its activity is there already.
func (d *diskQueues) push(queue *activityQueue, a diskAttempt, refused bool) error {
	q := queue.disk
	if there, err := d.rows.Get(append([]byte{activityRow}, a.activity...)); err != nil || there != nil {
		return err
	}
	old, found, err := d.readKey(q.id, a.rank)
	if err != nil {
		return err
	}
	now := keyState{a.turn, a.ticket}
	if found {
		now.turn = turnWith(old.turn, old.first, a.turn, refused)
		if old.first.compare(a.ticket) < 0 {
			now.first = old.first
		}
	}
	d.writeAttempt(queue, a)
	d.writeKey(q.id, a.rank, old, now)
	return d.rows.Commit()
}

// pushKey adds all attempts of a fairness key that has none on the disk, the oldest first. It reads no rows, so it is
// several times as fast as [diskQueues.push] for each.
func (d *diskQueues) pushKey(queue *activityQueue, all []diskAttempt) error {
	if len(all) == 0 {
		return nil
	}
	if err := d.rows.Open(); err != nil {
		return err
	}
	d.writeKey(queue.disk.id, all[0].rank, keyState{}, keyState{all[0].turn, all[0].ticket})
	for page := range slices.Chunk(all, rowsPerPage) {
		for _, a := range page {
			d.writeAttempt(queue, a)
		}
		if err := d.rows.Commit(); err != nil {
			return err
		}
	}
	return nil
}

func (d *diskQueues) writeAttempt(queue *activityQueue, a diskAttempt) {
	row, flag := attemptKey(queue.disk.id, a.rank, a.ticket), byte(0)
	if a.unchecked {
		flag = 1
	}
	d.rows.Set(row, append([]byte{flag}, a.activity...))
	d.rows.Set(append([]byte{activityRow}, a.activity...), row)
	d.attempts++
	d.countAdded(queue, a)
}

// nextRank returns whose turn it is. It returns false if the queue is empty.
func (d *diskQueues) nextRank(q *diskQueue) (rank, bool, error) {
	if len(q.turns) == 0 && q.rest != nil {
		from := q.rest
		q.rest = nil
		err := d.rows.Scan(from, queueEnd(turnRow, q.id), func(key, value []byte) bool {
			if len(q.turns) == maxCopiedTurns {
				q.rest = bytes.Clone(key)
				return false
			}
			q.turns = append(q.turns, keyTurn{bytes.Clone(key), rank{priorityOf(key), string(value)}})
			return true
		})
		if err != nil {
			return rank{}, false, err
		}
	}
	if len(q.turns) == 0 {
		return rank{}, false, nil
	}
	return q.turns[0].rank, true, nil
}

// front returns the oldest attempt of a fairness key that has any.
func (d *diskQueues) front(id queueID, r rank) (diskAttempt, error) {
	k, _, err := d.readKey(id, r)
	if err != nil {
		return diskAttempt{}, err
	}
	value, err := d.rows.Get(attemptKey(id, r, k.first))
	if err != nil {
		return diskAttempt{}, err
	}
	if value == nil {
		return diskAttempt{}, fmt.Errorf("read a queue of activities: fairness key %q has a turn, but no attempt", r.fairnessKey)
	}
	return diskAttempt{activity: value[1:], rank: r, ticket: k.first, turn: k.turn, unchecked: value[0] == 1}, nil
}

// remove removes an attempt, and gives its fairness key the next turn. With the zero ticket, the key keeps its turn.
func (d *diskQueues) remove(id queueID, a diskAttempt, next ticket) error {
	old, _, err := d.readKey(id, a.rank)
	if err != nil {
		return err
	}
	row, now := attemptKey(id, a.rank, a.ticket), old
	if next != (ticket{}) {
		now.turn = next
	}
	if old.first == a.ticket {
		turn := now.turn
		now = keyState{}
		last := ticket(bytes.Repeat([]byte{0xff}, len(ticket{})))
		err := d.rows.Scan(append(slices.Clip(row), 0), attemptKey(id, a.rank, last), func(key, _ []byte) bool {
			now = keyState{turn, ticket(key[len(key)-len(ticket{}):])}
			return false
		})
		if err != nil {
			return err
		}
	}
	d.rows.Delete(row)
	d.rows.Delete(append([]byte{activityRow}, a.activity...))
	d.writeKey(id, a.rank, old, now)
	d.attempts--
	d.countRemoved(id, a)
	return d.rows.Commit()
}

// forget removes the attempt of an activity, if it is there.
func (d *diskQueues) forget(activity []byte) error {
	if d.attempts == 0 {
		return nil
	}
	row, err := d.rows.Get(append([]byte{activityRow}, activity...))
	if err != nil || row == nil {
		return err
	}
	end := len(row) - len(ticket{})
	r := rank{priorityOf(row), string(row[priorityEnd+2 : end])}
	return d.remove(queueID(row[1:]), diskAttempt{activity: activity, rank: r, ticket: ticket(row[end:])}, ticket{})
}

// nextQueue finds the first queue whose attempt rows begin at from or later; nil is the beginning. It returns the
// key of one of its activities, and where the next queue begins. Both are nil if there is no such queue.
func (d *diskQueues) nextQueue(from []byte) (activity, next []byte, err error) {
	if d.attempts == 0 {
		return nil, nil, nil
	}
	if from == nil {
		from = []byte{attemptRow}
	}
	err = d.rows.Scan(from, []byte{attemptRow + 1}, func(key, value []byte) bool {
		activity, next = bytes.Clone(value[1:]), queueEnd(attemptRow, queueID(key[1:]))
		return false
	})
	return activity, next, err
}

func (d *diskQueues) readKey(id queueID, r rank) (k keyState, found bool, err error) {
	value, err := d.rows.Get(rankKey(keyRow, id, r))
	if err != nil || value == nil {
		return k, false, err
	}
	return keyState{ticket(value), ticket(value[len(ticket{}):])}, true, nil
}

// writeKey changes the key row and the turn row of a fairness key. With the zero state, the key has no rows.
func (d *diskQueues) writeKey(id queueID, r rank, old, now keyState) {
	switch now {
	case old:
	case keyState{}:
		d.rows.Delete(rankKey(keyRow, id, r))
	default:
		d.rows.Set(rankKey(keyRow, id, r), slices.Concat(now.turn[:], now.first[:]))
	}
	if old.turn == now.turn {
		return
	}
	if old != (keyState{}) {
		row := append(priorityKey(turnRow, id, r.priority), old.turn[:]...)
		d.rows.Delete(row)
		d.open[id].removeTurn(row)
	}
	if now != (keyState{}) {
		row := append(priorityKey(turnRow, id, r.priority), now.turn[:]...)
		d.rows.Set(row, []byte(r.fairnessKey))
		d.open[id].addTurn(keyTurn{row, r})
	}
}

// addTurn notes a new turn row. q is nil if the queue is not open.
func (q *diskQueue) addTurn(t keyTurn) {
	if q == nil || q.rest != nil && bytes.Compare(t.row, q.rest) >= 0 {
		return
	}
	i, _ := slices.BinarySearchFunc(q.turns, t.row, func(t keyTurn, row []byte) int { return bytes.Compare(t.row, row) })
	if q.turns = slices.Insert(q.turns, i, t); len(q.turns) > maxCopiedTurns {
		q.rest, q.turns = q.turns[maxCopiedTurns].row, q.turns[:maxCopiedTurns]
	}
}

// removeTurn notes that a turn row is gone. q is nil if the queue is not open.
func (q *diskQueue) removeTurn(row []byte) {
	if q != nil {
		q.turns = slices.DeleteFunc(q.turns, func(t keyTurn) bool { return bytes.Equal(t.row, row) })
	}
}

func queueStart(kind byte, id queueID) []byte {
	return append(append(make([]byte, 0, 64), kind), id[:]...)
}

// queueEnd returns a key behind all rows of one kind and queue. Neither a ticket nor the length of a
// fairness key is all ones.
func queueEnd(kind byte, id queueID) []byte {
	return append(queueStart(kind, id), bytes.Repeat([]byte{0xff}, 4+len(ticket{}))...)
}

// priorityEnd is the length of what [priorityKey] returns.
const priorityEnd = 1 + len(queueID{}) + 4

// priorityKey begins a key. The highest priority sorts first.
func priorityKey(kind byte, id queueID, priority int32) []byte {
	return binary.BigEndian.AppendUint32(queueStart(kind, id), uint32(priority)^(1<<31-1))
}

func priorityOf(key []byte) int32 {
	return int32(binary.BigEndian.Uint32(key[priorityEnd-4:]) ^ (1<<31 - 1))
}

func rankKey(kind byte, id queueID, r rank) []byte {
	key := binary.BigEndian.AppendUint16(priorityKey(kind, id, r.priority), uint16(len(r.fairnessKey)))
	return append(key, r.fairnessKey...)
}

func attemptKey(id queueID, r rank, t ticket) []byte {
	return append(rankKey(attemptRow, id, r), t[:]...)
}
