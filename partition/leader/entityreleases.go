package leader

import (
	"bytes"
	"math"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// The record of an entity names the release that has written its state. The executor knows which releases are older,
// and does not let them drop fields. If no other code runs the operation, the entity waits here.

// fieldDrop lets an older release drop fields.
type fieldDrop struct {
	reason   string
	bindings uint64 // when they change, the newer release may be back
}

// writerOf returns [EntityRequest].Writer for the next run.
func (ew *entityWaits) writerOf(in *loadedInstance) uint64 {
	if d := in.entity.drop; d != nil && d.bindings == ew.parking.bindingsChanges {
		return 0
	}
	in.entity.drop = nil
	if in.record.Writer == 0 && in.record.Entity.State != 0 && ew.cfg.atLevel(history.EffectsLevel) {
		return contract.UnknownWriter
	}
	return in.record.Writer
}

// awaitRelease parks an entity until [Limits].ReleaseWait after a newer release was last seen. While one is there, but
// does not run the operation, the time counts from the first try.
func (ew *entityWaits) awaitRelease(in *loadedInstance, j *job, older *contract.OlderReleaseError) error {
	in.entity.putBack(in.record, j.messages)
	if j.bindings != ew.parking.bindingsChanges {
		ew.instances.requestTurn(in)
		return nil
	}
	since := ew.now.Add(-older.Absent)
	if p := in.record.Parked; p.AwaitsRelease() {
		notes, err := partition.ReadTried(&ew.state, in.addr, p)
		if err != nil {
			return err
		}
		if noted, ok := sinceIn(notes); ok && (older.Absent == 0 || since.Sub(noted) < time.Second) {
			since = noted
		}
	}
	text := strings.ToValidUTF8(history.Shorten(older.Error(), maxUnfitBytes), "\ufffd")
	wait := ew.cfg.Limits.ReleaseWait
	end := ew.endOf(since, wait)
	if end <= ew.uptime {
		in.entity.drop = &fieldDrop{text, j.bindings}
		ew.instances.requestTurn(in)
		return nil
	}
	text = "a newer release has written its state, and only an older one runs the operation: " + text
	if wait != math.MaxInt64 {
		ew.firstEnd = min(ew.firstEnd, end)
		text += "; unknown fields are dropped at " + since.Add(wait).UTC().Format(time.RFC3339) + " unless the newer release runs it"
	}
	if ew.nextRetry == never { // the codec may have failed
		ew.nextRetry = ew.uptime + ew.retryPause
	}
	p := partition.Parked{Cause: partition.OperationUnbound, Name: in.record.Name, Version: partition.NewerRelease, Reason: text}
	return ew.parking.parkAs(in, p, []string{waitNote + since.UTC().Format(time.RFC3339Nano)})
}

// noteDrop is called before a run is recorded. It tells people if that has dropped fields.
func (ew *entityWaits) noteDrop(in *loadedInstance, j *job) error {
	d := in.entity.drop
	in.entity.drop = nil
	if d == nil || j.batch.Writer == in.record.Writer || bytes.Equal(j.batch.State, j.entity.State) {
		return nil
	}
	ew.logger.Warn("an older release of your code dropped fields of a state", "taskhub", string(in.ref.Hub), "entity", string(in.ref.ID), "reason", d.reason)
	return partition.NoteDropped(&ew.state, in.addr, d.reason, ew.now)
}

func (d *hubDeletion) deleteDropped(hub history.TaskHub) (int, error) {
	return partition.DeleteDropped(&d.state, d.cfg.Partition, hub)
}
