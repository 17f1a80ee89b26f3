package leader

import (
	"errors"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/partition"
)

// The local attempt behind a pause waits like any other; see notbegun.go. While no episode can have run it, it is
// among the [unnoted] or has its note, which is [partition.Record].UntriedIn.

func localAttemptOf(in *loadedInstance) taskRef { return taskRef{in.ref, history.NoID} }

// planUntried is called when the local attempt of a paused instance begins to wait.
func (wn *waitNotes) planUntried(in *loadedInstance, kind int) error {
	if wn.activities.handsOver() {
		return wn.noteUntried(in.ref)
	}
	wn.unnoted.add(localAttemptOf(in), kind, wn.uptime)
	return nil
}

// noteUntried writes the note, unless the instance has ended or can still do without.
func (wn *waitNotes) noteUntried(ref api.InstanceRef) error {
	in, err := wn.instances.load(ref)
	if err != nil || in.record == nil || in.fresh || in.record.Status.Ended() {
		return err
	}
	if in.inLine && !wn.activities.handsOver() && wn.unnoted.bytes < maxUnnotedBytes/2 { // the removal would cost it the memory that it waits for
		wn.unnoted.add(localAttemptOf(in), frontWait, wn.uptime)
		return nil
	}
	return partition.RecordUntried(&wn.state, in.addr, in.record, wn.epoch)
}

// removeUntried removes the note, and requests the turn again when that is committed.
func (ep *episodes) removeUntried(in *loadedInstance) error {
	if sameEra(in.record.UntriedIn, ep.epoch) {
		ep.activities.notes.unnoted.add(localAttemptOf(in), frontWait, ep.uptime)
	}
	if err := partition.RecordUntried(&ep.state, in.addr, in.record, 0); err != nil {
		return err
	}
	in.resting, in.losesNote = true, true
	ep.whenCommitted(func() {
		in.resting, in.losesNote = false, false
		ep.instances.checkIdle(in)
		ep.instances.requestTurn(in)
	})
	return nil
}

// stillUntried reports whether a job has failed before its local attempt.
func (j *job) stillUntried() bool {
	_, lacksMemory := j.claim.lacks()
	return j.request.Untried && (lacksMemory || errors.Is(j.err, contract.ErrUntried))
}

// runsLocal reports whether an episode runs that began with such an attempt.
func (in *loadedInstance) runsLocal() bool {
	return in.job != nil && len(in.job.messages) > 0 && in.job.messages[0].EndsPause() && in.record.Looks.Last == ""
}
