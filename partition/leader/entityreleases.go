package leader

import (
	"strings"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// The record of an entity names the release that has written its state. The executor knows which releases are older,
// and does not let them drop fields. If no other code runs the operation, the entity waits here.

// writerOf returns [contract.EntityRequest].Writer for the next run.
func writerOf(r *partition.Record) uint64 {
	if r.Writer == 0 && r.Entity.State != 0 {
		return contract.UnknownWriter
	}
	return r.Writer
}

// awaitRelease parks an entity until code that knows all its fields runs the operation.
func (ew *entityWaits) awaitRelease(in *loadedInstance, j *job, older *contract.OlderReleaseError) error {
	in.entity.putBack(in.record, j.messages)
	if j.bindings != ew.parking.bindingsChanges {
		ew.instances.requestTurn(in)
		return nil
	}
	if ew.nextRetry == never { // the codec may have failed
		ew.nextRetry = ew.uptime + ew.retryPause
	}
	text := "a newer release has written its state, and only an older one runs the operation: " +
		strings.ToValidUTF8(history.Shorten(older.Error(), maxUnfitBytes), "\ufffd")
	return ew.parking.parkAs(in, partition.Parked{Cause: partition.OperationUnbound, Name: in.record.Name, Version: partition.NewerRelease, Reason: text}, nil)
}

// deleteDropped deletes the rows in which older releases of Reprise have counted states that lost fields.
func (d *hubDeletion) deleteDropped(hub history.TaskHub) (int, error) {
	return partition.DeleteDropped(&d.state, d.cfg.Partition, hub)
}
