package leader

import (
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// queueOwners gives out the places of the queues that the partition owns. Their runs are only in the state.
type queueOwners struct {
	*base
	lanes *lanes

	// unfinished are the queues that have more places to grant than one step has granted. They take turns.
	unfinished []partition.QueueAddress
	// A search goes through all queues for the unfinished ones: when the leadership begins, and after some did not fit.
	searched bool
	after    partition.QueueAddress // the last one that the search has seen
	missed   bool
	// later has the queues that need a step at a later time, by the loop's uptime. It may be too early.
	later map[partition.QueueAddress]time.Duration
}

// maxUnfinishedQueues bounds the queues that are served in turns.
const maxUnfinishedQueues = 256

func (qo *queueOwners) address(hub history.TaskHub, queue string) partition.QueueAddress {
	return partition.QueueAddress{Partition: qo.cfg.Partition, Hub: hub, Name: queue}
}

// deliverToOwner records a message of a run, with all that follows from it, in the open entry.
func (dl *delivery) deliverToOwner(sent *partition.OutboxMessage, body *history.QueueMessage, m *message) error {
	a := dl.queueOwners.address(sent.Hub, body.Entry.Queue)
	if body.Entry.Limits != nil && dl.cfg.Hub(sent.Hub).Canary.IsSet() { // a start names no release, so it may be the canary's
		body = new(*body)
		body.OldLimits = true
	}
	effects, err := partition.ApplyQueueMessage(dl.cfg.PartitionOf, &dl.state, a, sent.From, body, dl.now)
	if err != nil {
		return err
	}
	dl.discardRecorded(m)
	dl.state.open.needed = true // it writes how far the lane is, also if the message has changed nothing
	dl.episodes.timers.addQueueGraces(effects.Armed, sent.Event.Time)
	return dl.queueOwners.carryOut(a, effects)
}

// endGrace stops waiting for the activities of a run that has ended.
func (qo *queueOwners) endGrace(t partition.Timer) error {
	a, effects, err := partition.EndQueueGrace(&qo.state, t, qo.now)
	if err != nil {
		return err
	}
	return qo.carryOut(a, effects)
}

func (qo *queueOwners) carryOut(a partition.QueueAddress, effects partition.QueueEffects) error {
	if effects.Unfinished {
		qo.noteUnfinished(a)
	}
	qo.noteDue(a, effects.Due)
	return qo.lanes.send(effects.Messages)
}

func (qo *queueOwners) noteDue(a partition.QueueAddress, due time.Time) {
	if due.IsZero() {
		delete(qo.later, a)
		return
	}
	if qo.later == nil {
		qo.later = make(map[partition.QueueAddress]time.Duration)
	}
	qo.later[a] = qo.uptime + min(max(due.Sub(qo.now), time.Millisecond), history.KeyPatience)
}

func (qo *queueOwners) noteUnfinished(a partition.QueueAddress) {
	switch {
	case slices.Contains(qo.unfinished, a):
	case len(qo.unfinished) < maxUnfinishedQueues:
		qo.unfinished = append(qo.unfinished, a)
	default:
		qo.missed = true
	}
}

func (qo *queueOwners) due() time.Duration {
	at := dueIf(len(qo.unfinished) > 0 || !qo.searched || qo.missed)
	for _, later := range qo.later {
		at = min(at, later)
	}
	return at
}

// step serves a page of one queue, or searches a page of queues.
func (qo *queueOwners) step() error {
	if qo.logBusy() {
		return nil
	}
	var due []partition.QueueAddress
	for a, at := range qo.later {
		if at <= qo.uptime {
			due = append(due, a)
		}
	}
	slices.SortFunc(due, func(a, b partition.QueueAddress) int { return strings.Compare(a.String(), b.String()) })
	for _, a := range due {
		delete(qo.later, a)
		qo.noteUnfinished(a)
	}
	if len(qo.unfinished) == 0 {
		return qo.search()
	}
	a := qo.unfinished[0]
	qo.unfinished = slices.Delete(qo.unfinished, 0, 1)
	effects, err := partition.ServeQueue(&qo.state, a, qo.now)
	if err != nil {
		return err
	}
	if err := qo.carryOut(a, effects); err != nil {
		return err
	}
	return qo.proposeIfFull()
}

func (qo *queueOwners) search() error {
	if qo.searched || qo.after.Name == "" {
		qo.after, qo.missed = qo.address("", ""), false
	}
	rows := 0
	err := partition.ScanQueues(&qo.state, qo.after, func(q partition.ListedQueue) bool {
		if qo.after = q.Address; q.Unfinished {
			qo.noteUnfinished(q.Address)
		}
		qo.noteDue(q.Address, q.Due)
		rows++
		return rows < rowsPerPage
	})
	qo.searched = rows < rowsPerPage
	return err
}
