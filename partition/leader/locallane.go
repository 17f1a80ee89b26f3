package leader

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// localLane holds the messages of the partition to itself that are not delivered yet. They are
// delivered before they are committed, because their effects are committed later.
type localLane struct {
	queue     []localMessage
	next      uint64 // the number after the last message that was put into the queue
	delivered uint64 // all messages up to here are delivered
	bytes     int    // of the payloads in queue
	usage     usage
	more      bool // messages from next on may be only in the state
}

// localMessage is a message of the partition to itself.
type localMessage struct {
	message *partition.OutboxMessage
	number  uint64
	pieces  int // of its row
}

// maxLocalMessages and maxLocalBytes bound the messages of the partition to itself that are held in memory. The last
// one may exceed the bytes.
const (
	maxLocalMessages = 4096
	maxLocalBytes    = 1 << 20
)

func (m localMessage) payloadBytes() int {
	return len(history.PayloadOf(m.message.Event.Body)) + len(m.message.Event.Extra)
}

// add takes a new message, or leaves it in the state if there is no room.
func (q *localLane) add(m localMessage) {
	if q.more || len(q.queue) >= maxLocalMessages || q.bytes >= maxLocalBytes {
		q.more = true
		return
	}
	q.queue = append(q.queue, m)
	q.bytes += m.payloadBytes()
	q.next = m.number + 1
}

func (ls *lanes) localDue() time.Duration {
	room := ls.instances.takesMessages() && ls.state.open.size() < ls.cfg.Limits.EntryBytes && len(ls.inFlight) < maxInFlight
	return dueIf(room && (len(ls.local.queue) > 0 || ls.local.more) && ls.mayDeliver(&ls.local.usage))
}

// deliverLocal delivers messages of the partition to itself as long as there is room.
func (ls *lanes) deliverLocal() error {
	q := &ls.local
	for ls.localDue() == atOnce {
		if len(q.queue) == 0 {
			if err := ls.readLocalPage(); err != nil {
				return err
			}
			continue
		}
		next := q.queue[0]
		q.queue[0] = localMessage{}
		q.queue = q.queue[1:]
		q.bytes -= next.payloadBytes()
		q.delivered = next.number
		m := &message{}
		m.OutboxNumber, m.Pieces = next.number, next.pieces
		ls.noteDelivered(&q.usage)
		if err := ls.delivery.deliver(next.message, m); err != nil {
			return err
		}
		if err := ls.proposeIfFull(); err != nil {
			return err
		}
	}
	if len(q.queue) == 0 {
		q.queue = nil
	}
	return nil
}

// readLocalPage reads messages of the partition to itself from the state.
func (ls *lanes) readLocalPage() error {
	q := &ls.local
	q.more = false
	var failed error
	err := partition.ReadOutbox(&ls.state, ls.cfg.Partition, ls.cfg.Partition, q.next, func(number uint64, data []byte, pieces int) bool {
		m, err := partition.DecodeOutboxMessage(data)
		if err != nil {
			failed = err
			return false
		}
		q.add(localMessage{m, number, pieces})
		if len(q.queue) == rowsPerPage || q.bytes >= maxLocalBytes {
			q.more = true
		}
		return !q.more
	})
	if err == nil {
		err = failed
	}
	return err
}
