package leader

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// A run that exceeds a limit of events or streams fails. If its code cleans up, the leader drops what does not fit, and
// cancels the run, so that its sagas undo their steps. Each further episode gets the failure with which it must end.
// The leader ends any other run without its code. See [partition.Record.CleansUp].

// overrun returns the failure with which an instance must end, or nil.
func (in *loadedInstance) overrun() *history.Failure { return cmp.Or(in.newOverrun, in.record.Overrun) }

// missesOverrun reports whether an episode ends a run that must fail, and has not known that.
func (j *job) missesOverrun() bool {
	return j.request.Overrun == nil && j.instance.overrun() != nil && j.episode.Completion() != nil
}

// cancelForOverrun writes the failure and the request to end into the open entry.
func (dl *delivery) cancelForOverrun(in *loadedInstance, why *history.Failure, droppedEvents int64) error {
	first := in.record.Overrun == nil
	in.newOverrun = nil
	if err := partition.NoteOverrun(&dl.state, in.addr, in.record, why, droppedEvents); err != nil || !first {
		return err
	}
	cancel := newMessage(dl.now, &history.ExecutionCancelRequested{Reason: "it has exceeded a limit: " + why.Type})
	cancel.Event.Extra = history.Note{Overrun: true}.Extra()
	if err := dl.postCancel(in, cancel); err != nil {
		return err
	}
	return dl.instances.store(in)
}

// deliverToFlooded drops an event for an instance that has too many. Its cleanup may wait for an event, so those with
// an awaited name have room up to twice the limits.
func (dl *delivery) deliverToFlooded(in *loadedInstance, m *message, why *history.Failure) error {
	r, limits := in.record, &dl.cfg.Limits
	if r.Overrun != nil && awaits(r, m.Event.Body.(*history.EventRaised).Name) &&
		r.Buffered+int64(untaken(in)) < 2*int64(limits.FullEvents) &&
		in.buffered()+r.StoredBytes+int64(in.unstoredBytes) < 2*int64(limits.FullBytes) {
		return dl.instances.post(in, m)
	}
	dl.stats.DroppedEvents++
	if err := dl.failedSignals.keepEvent(in, "somebody", m.Event.Body.(*history.EventRaised)); err != nil {
		return err
	}
	if err := dl.cancelForOverrun(in, cmp.Or(in.overrun(), why), 1); err != nil {
		return err
	}
	dl.discardRecorded(m)
	return nil
}

// nameSteps adds the steps that a person must check to the failure of a run that ends without its code.
func nameSteps(r *partition.Record, episode history.Episode) {
	end := episode.Completion()
	if end == nil || end.Failure == nil || episode.Decided[0].ID != history.NoID {
		return
	}
	if steps := r.ToCheckAtEnd(); len(steps) > 0 {
		end.Failure = new(*end.Failure)
		end.Failure.Message += "; check these steps: " + history.DescribeSteps(steps)
	}
}
