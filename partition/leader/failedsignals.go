package leader

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// DismissFailedSignals returns when the signals are deleted. It is no error if there are none.
func (l *Leader) DismissFailedSignals(ctx context.Context, req api.DismissRequest) error {
	validate := validateAny
	if req.Checks || req.Unread {
		validate = validateTarget
	}
	if err := validate(req.Entity, api.RequestIdentity{}); err != nil {
		return err
	}
	if req.Until.IsZero() {
		return fmt.Errorf("%w: the time is missing up to which to dismiss", api.ErrInvalid)
	}
	for {
		step := &dismissal{DismissRequest: req}
		if _, err := l.call(ctx, &request{instance: req.Entity, command: step}); err != nil || !step.more {
			return err
		}
	}
}

// dismissal is as much of a [api.DismissRequest] as one entry takes.
type dismissal struct {
	api.DismissRequest
	more bool
}

func (d *dismissal) do(l *loop, q *request, in *loadedInstance) (err error) {
	if d.Checks || d.Unread {
		return d.dismissOfRun(l, q, in)
	}
	if d.more, err = partition.DismissFailedSignals(&l.state, in.addr, d.Until); err != nil {
		return err
	}
	l.answer(q, api.StartAnswer{}, nil)
	return nil
}

// failedSignals keeps the signals whose operations have failed, and the events that no run gets.
type failedSignals struct {
	*base
	kept uint64 // in this leadership
	// none is set while the partition is known to have none. looked is set once it has been asked.
	none, looked bool
}

// keepsUnhandled reports whether the cluster has [history.UnhandledLevel].
func (b *base) keepsUnhandled() bool { return b.cfg.formatLevel() >= history.UnhandledLevel }

// keep adds signals or events to the open entry.
func (fs *failedSignals) keep(in *loadedInstance, failed ...history.FailedSignal) error {
	var first uint64
	if fs.keepsUnhandled() {
		first = fs.epoch<<24 + fs.kept // no earlier row has had it
	}
	fs.kept, fs.none = fs.kept+uint64(len(failed)), false
	return partition.KeepFailedSignals(&fs.state, in.addr, failed, first)
}

// record adds the failed signals of a run to the open entry.
func (fs *failedSignals) record(in *loadedInstance, j *job) error {
	var failed []history.FailedSignal
	for i, result := range j.batch.Results {
		if signal, ok := j.messages[i].Event.Body.(*history.EntityOperationSignaled); ok && result.Failure != nil {
			failed = append(failed, history.FailedSignal{Operation: signal.Operation, Time: fs.now, Input: signal.Input, Failure: result.Failure})
		}
	}
	if failed == nil {
		return nil
	}
	n := uint64(len(failed))
	fs.whenCommitted(func() { fs.stats.FailedSignals += n })
	return fs.keep(in, failed...)
}

// keepEvent adds an event that has found no open run to the open entry. from names its sender.
func (fs *failedSignals) keepEvent(in *loadedInstance, from string, event *history.EventRaised) error {
	why := &history.Failure{Message: from + " sent it, but no run had the ID", NonRetriable: true}
	switch {
	case in.record == nil:
	case in.record.Status.Ended():
		why.Type, why.Message = history.FailureEnded, fmt.Sprintf("%s sent it, but the run had ended as %s", from, in.record.Status)
	default:
		why.Type, why.Message = history.FailureFlooded, from+" sent it, but the run had too many unread events"
	}
	return fs.keep(in, history.FailedSignal{Operation: event.Name, Time: fs.now, Input: event.Input, Failure: why})
}

// purge deletes what is kept for an ID, and reports whether there was any. It mostly needs no read.
func (fs *failedSignals) purge(in *loadedInstance) (bool, error) {
	if !fs.looked {
		hub, err := partition.NextHubWithFailedSignals(&fs.state, fs.cfg.Partition, "")
		if err != nil {
			return false, err
		}
		fs.none, fs.looked = hub == "", true
	}
	if fs.none {
		return false, nil
	}
	return partition.PurgeFailedSignals(&fs.state, in.addr)
}

// deleteFailedSignals deletes the failed signals of a task hub. They count as one instance.
func (d *hubDeletion) deleteFailedSignals(hub history.TaskHub) (int, error) {
	found, err := partition.DeleteFailedSignals(&d.state, d.cfg.Partition, hub)
	if !found {
		return 0, err
	}
	return 1, err
}

// purgeWithoutRecord answers the purge of an instance that has no record. It may still have failed signals, dropped events,
// replies, or the mark of a used ID.
func (r *purgeCommand) purgeWithoutRecord(l *loop, q *request, in *loadedInstance) error {
	found, err := partition.FreeID(&l.state, l.cfg.secret(), in.addr, r.Parent)
	if err != nil {
		return err
	}
	past, err := partition.ReadPast(&l.state, l.cfg.secret(), in.addr, nil)
	if err != nil {
		return err
	}
	if past.Run == nil { // otherwise the last run with the ID was no child of this parent
		kept, err := l.failedSignals.purge(in)
		if err == nil && in.entity != nil {
			err = partition.PurgeReplies(&l.state, in.addr)
		}
		if found = found || kept && r.Parent == ""; err != nil {
			return err
		}
	}
	if found {
		l.answers.concludePurge(q, 1+r.Below, nil)
	} else {
		l.answers.concludePurge(q, 0, api.ErrNotFound)
	}
	return nil
}
