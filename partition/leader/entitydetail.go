package leader

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Bounds of each list in a [history.EntityDetail].
const (
	maxDetailReads = 10_000   // operations that are looked at
	maxDetailBytes = 64 << 20 // of their inputs
	shownInput     = 256      // bytes of one input
)

// DescribeEntity reads an entity with what waits for it, and its failed signals. The answer is linearizable. An
// entity that was never used is not an error.
func (l *Leader) DescribeEntity(ctx context.Context, ref api.InstanceRef) (history.EntityDetail, error) {
	d := history.EntityDetail{ID: ref.ID}
	if err := validateEntity(ref, api.RequestIdentity{}); err != nil {
		return d, err
	}
	addr := partition.NewAddress(l.loop.cfg.Partition, ref.Hub, ref.ID)
	err := l.loop.readers.readConfirmed(ctx, func(s partition.Reader) error {
		var err error
		if d.Failed, d.FailedCount, err = partition.ReadFailedSignals(s, addr); err != nil {
			return err
		}
		rec, err := partition.ReadRecord(s, addr)
		if err != nil || rec == nil || rec.Entity == nil {
			return err
		}
		d.Exists, d.Modified, d.Parked = rec.Entity.State != 0, rec.Entity.Modified, rec.Parked.Reason
		if by := rec.Entity.LockedBy; by != nil {
			d.LockedBy, d.LockedSince = by.Instance, rec.LockedSince
		}
		state, err := partition.ReadState(s, addr, rec)
		if err != nil {
			return err
		}
		d.State = history.JSONPayload(state)
		if err := addQueue(s, addr, rec, &d); err != nil {
			return err
		}
		return addScheduled(s, addr, rec, &d)
	})
	return d, err
}

// addQueue adds the stored messages in the order of an [entityInbox]: those of the critical section first.
func addQueue(s partition.Reader, addr partition.Address, rec *partition.Record, d *history.EntityDetail) error {
	d.QueueLength = rec.Stored
	var section, others []history.QueuedOperation
	var read backlog
	err := partition.ScanInbox(s, addr, func(m *partition.InboxMessage) bool {
		list := &others
		if ofSection(rec, m.Event.Body) {
			list = &section
		}
		if m.Event.Body.Kind() == history.KindEntityUnlockSent {
			d.QueueLength--
		} else if len(*list) < history.MaxQueuedOperations {
			*list = append(*list, queuedOperation(m.Event))
		}
		return mayReadOn(&read, m.Event)
	})
	d.Queue = firstOperations(append(section, others...))
	d.Incomplete = d.Incomplete || read.operations < rec.Stored
	return err
}

// addScheduled adds the operations that are due first. They are stored in the order in which they came.
func addScheduled(s partition.Reader, addr partition.Address, rec *partition.Record, d *history.EntityDetail) error {
	var all []history.QueuedOperation
	var read backlog
	err := partition.ScanSignals(s, addr, func(e history.Event) bool {
		all = append(all, queuedOperation(e))
		return mayReadOn(&read, e)
	})
	slices.SortStableFunc(all, func(x, y history.QueuedOperation) int { return x.Time.Compare(y.Time) })
	d.Scheduled, d.ScheduledCount = firstOperations(all), rec.Entity.Scheduled
	d.Incomplete = d.Incomplete || read.operations < rec.Entity.Scheduled
	return err
}

// mayReadOn counts a message as read, and reports whether the bounds allow another one.
func mayReadOn(read *backlog, e history.Event) bool {
	read.operations++
	read.bytes += int64(len(history.PayloadOf(e.Body)))
	return read.operations < maxDetailReads && read.bytes < maxDetailBytes
}

func firstOperations(all []history.QueuedOperation) []history.QueuedOperation {
	return all[:min(len(all), history.MaxQueuedOperations)]
}

func queuedOperation(e history.Event) history.QueuedOperation {
	input := history.PayloadOf(e.Body)
	brief := history.Shorten(string(input[:min(len(input), shownInput+1)]), shownInput)
	if input.Encrypted() {
		brief = history.EncryptedText
	}
	op := history.QueuedOperation{Time: e.Time, Input: strings.ToValidUTF8(brief, "\ufffd")}
	var from *history.ParentInstance
	switch b := e.Body.(type) {
	case *history.EntityOperationSignaled:
		op.Operation, op.Time = cmp.Or(b.Operation, "(unnamed)"), later(e.Time, b.ScheduledTime) // empty stands for a lock
	case *history.EntityOperationCalled:
		op.Operation, op.Client, from = b.Operation, b.Request != "", b.Caller
	case *history.EntityLockRequested:
		from = b.Holder
	}
	if from != nil {
		op.From = from.Instance
	}
	return op
}
