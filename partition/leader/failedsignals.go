package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// FailedSignalsRequest lists the failed signals of one partition, in the order of their entities' IDs.
type FailedSignalsRequest struct {
	Partition uint32
	Hub       history.TaskHub
	Prefix    history.InstanceID // of the IDs; empty: all
	After     history.InstanceID // Next of the page before; empty: the first page
	// Events lists the dropped events instead.
	Events bool `msgpack:",omitempty"`
}

// FailedSignalsPage has all kept signals of some entities; those of one entity the newest first.
type FailedSignalsPage struct {
	Signals []history.FailedSignal
	Next    history.InstanceID // After of the next request; empty at the end
}

// failedPerPage is the length from which a page takes no further entity.
const failedPerPage = 100

// FailedSignals lists failed signals. It sees everything that was committed before the call.
func (l *Leader) FailedSignals(ctx context.Context, req FailedSignalsRequest) (page FailedSignalsPage, err error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return page, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	err = l.loop.readers.readConfirmed(ctx, func(s partition.Reader) error {
		bytes, list := 0, partition.ListFailedEntities
		if req.Events {
			list = partition.ListDroppedEvents
		}
		return list(s, l.loop.cfg.Partition, req.Hub, req.Prefix, req.After, func(a partition.Address) (bool, error) {
			if n := len(page.Signals); n >= failedPerPage || bytes >= maxPageBytes {
				page.Next = page.Signals[n-1].Entity
				return false, nil
			}
			kept, _, err := partition.ReadFailedSignals(s, a)
			for _, f := range kept {
				bytes += len(f.Input) + f.Failure.Bytes()
			}
			page.Signals = append(page.Signals, kept...)
			return true, err
		})
	})
	return page, err
}

// DismissRequest deletes the signals of an entity that failed up to a time, or the dropped events for the ID of an
// orchestration. A second copy changes nothing, so it has no identity.
type DismissRequest struct {
	Entity InstanceRef
	Until  time.Time
	// Checks dismisses the steps to check of an orchestration instead.
	Checks bool `msgpack:",omitempty"`
}

// DismissFailedSignals returns when the signals are deleted. It is no error if there are none.
func (l *Leader) DismissFailedSignals(ctx context.Context, req DismissRequest) error {
	validate := validateAny
	if req.Checks {
		validate = validateTarget
	}
	if err := validate(req.Entity, RequestIdentity{}); err != nil {
		return err
	}
	if req.Until.IsZero() {
		return fmt.Errorf("%w: the time is missing up to which to dismiss", ErrInvalid)
	}
	_, err := l.call(ctx, &request{instance: req.Entity, command: &req})
	return err
}

func (r *DismissRequest) do(l *loop, q *request, in *loadedInstance) error {
	if r.Checks {
		return r.dismissChecks(l, q, in)
	}
	if err := partition.DismissFailedSignals(&l.state, in.addr, r.Until); err != nil {
		return err
	}
	l.answer(q, StartAnswer{}, nil)
	return nil
}

// failedSignals counts and keeps the signals whose operations have failed, and deletes them when they are too old.
// For that it goes through the task hubs that have any, when the leadership begins and when one is due.
type failedSignals struct {
	*base
	oldest time.Time       // when the oldest kept signal failed, as far as the round has seen; zero: there is none
	done   bool            // no round is under way
	after  history.TaskHub // the last one that the round has finished
	lookAt time.Duration   // the next step begins no earlier, by the loop's uptime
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
	fs.noteKept(fs.now)
	return partition.KeepFailedSignals(&fs.state, in.addr, failed)
}

// keepEvent adds an event that has found no open run to the open entry. from names its sender.
func (fs *failedSignals) keepEvent(in *loadedInstance, from string, event *history.EventRaised) error {
	why := &history.Failure{Message: from + " sent it, but no run had the ID", NonRetriable: true}
	if in.record != nil {
		why.Type, why.Message = history.FailureEnded, fmt.Sprintf("%s sent it, but the run had ended as %s", from, in.record.Status)
	}
	fs.noteKept(fs.now)
	return partition.KeepFailedSignals(&fs.state, in.addr, []history.FailedSignal{{Operation: event.Name, Time: fs.now, Input: event.Input, Failure: why}})
}

// purge deletes what is kept for an ID, and reports whether there was any. It mostly needs no read.
func (fs *failedSignals) purge(in *loadedInstance) (bool, error) {
	if fs.done && fs.oldest.IsZero() {
		return false, nil
	}
	return partition.PurgeFailedSignals(&fs.state, in.addr)
}

func (fs *failedSignals) noteKept(failed time.Time) {
	if !failed.IsZero() && (fs.oldest.IsZero() || failed.Before(fs.oldest)) {
		fs.oldest = failed
	}
}

// keptFrom returns when the age of a signal begins. A restore begins it again, as it does for retention.
func (fs *failedSignals) keptFrom(failed time.Time) time.Time { return later(failed, fs.restored.At) }

func (fs *failedSignals) due() time.Duration {
	switch {
	case !fs.done:
		return fs.lookAt
	case fs.oldest.IsZero():
		return never
	}
	return max(fs.lookAt, fs.uptime+fs.keptFrom(fs.oldest).Add(history.FailedSignalAge).Sub(fs.now))
}

// step deletes some old signals of the next task hub.
func (fs *failedSignals) step() error {
	if fs.done {
		fs.done, fs.after, fs.oldest = false, "", time.Time{}
	}
	hub, err := partition.NextHubWithFailedSignals(&fs.state, fs.cfg.Partition, fs.after)
	if err != nil {
		return err
	}
	if hub == "" {
		fs.done, fs.lookAt = true, fs.uptime+retentionPause
		return nil
	}
	until := fs.now.Add(-history.FailedSignalAge)
	if fs.restored.At.After(until) {
		until = time.Time{}
	}
	oldest, err := partition.ExpireFailedSignals(&fs.state, fs.cfg.Partition, hub, until)
	if err != nil {
		return err
	}
	if oldest.IsZero() || oldest.After(until) {
		fs.after = hub
		fs.noteKept(oldest)
	}
	fs.lookAt = fs.uptime + purgeRest
	return fs.proposeIfFull()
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
func (r *PurgeRequest) purgeWithoutRecord(l *loop, q *request, in *loadedInstance) error {
	found, err := partition.FreeID(&l.state, l.cfg.secret(), in.addr, r.Parent)
	if err != nil {
		return err
	}
	if r.IsChild(nil) {
		kept, err := l.failedSignals.purge(in)
		if err == nil && in.entity != nil {
			err = partition.PurgeReplies(&l.state, in.addr)
		}
		if found = found || kept; err != nil {
			return err
		}
	}
	if found {
		l.answers.concludePurge(q, 1+r.Below, nil)
	} else {
		l.answers.concludePurge(q, 0, ErrNotFound)
	}
	return nil
}
