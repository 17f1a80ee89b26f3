package partition

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// scheduleActivity writes a pending activity that a turn has decided.
func scheduleActivity(s Store, a Address, r *Record, taskID int32, b *history.TaskScheduled, t Turn, fx *Effects) error {
	return scheduleFrom(s, a, r, taskID, b, r.Episodes, t.Began, r.ratesInInput(), t.Caller, fx)
}

// scheduleFrom writes a pending activity that was decided in the given episode. declared is [Activity].Declared.
func scheduleFrom(s Store, a Address, r *Record, taskID int32, b *history.TaskScheduled, episode int64, now, declared time.Time, caller uint64, fx *Effects) error {
	activity := &Activity{
		Execution: r.Execution, Name: b.Name, Version: cmp.Or(b.Version, r.Version),
		Episode: episode, Attempt: 1, First: now, Retry: b.Retry, Options: withQueueKey(r, b.Options),
	}
	if fx.again != nil {
		activity.TaskKey, activity.MayHaveActed = fx.again.TaskKey, fx.again.Unclear
		if err := resumeProgress(s, a, r, taskID, activity); err != nil {
			return err
		}
	}
	if b.Options != nil && b.Options.Limiter != nil {
		activity.Declared = declared
	}
	activity.setLimits(now)
	activity.setCaller(caller, r.Home)
	writeScheduled(s, a, r, loneRow{taskID, activity}, fx.lone)
	for _, timer := range activity.Timers(a, taskID) {
		rows.ArmTimer(s, timer)
		fx.Armed = append(fx.Armed, timer)
	}
	r.Activities++
	if activity.hasLimits() {
		r.Limited++
	}
	fx.Tasks = append(fx.Tasks, Task{ID: taskID, Scheduled: b, Activity: activity})
	return nil
}

// cancelActivity deletes a pending activity, or its result if that still waits.
func cancelActivity(s Store, a Address, r *Record, b *history.TaskCanceled, waiting []*InboxMessage, fx *Effects) error {
	fx.Canceled = append(fx.Canceled, b)
	fx.Tasks = slices.DeleteFunc(fx.Tasks, func(t Task) bool { return t.ID == b.TaskID })
	if err := removeActivity(s, a, r, b.TaskID); err != nil {
		return err
	}
	return dropOutcome(s, a, r, b.TaskID, waiting, fx)
}

// removeActivity deletes a pending activity with its timers and its progress, if it is there. It retracts its open items.
func removeActivity(s Store, a Address, r *Record, taskID int32) error {
	return endActivity(s, a, r, taskID, &InboxMessage{})
}

// endActivity is like removeActivity, but does not retract the items of an attempt whose success m reports.
func endActivity(s Store, a Address, r *Record, taskID int32, m *InboxMessage) error {
	l, err := loneOfResult(s, a, r, m)
	activity := l.Activity
	if err == nil && activity == nil {
		activity, err = readActivity(s, a, taskID, r.Episodes) // the row of the present turn may be there already
	}
	if err != nil || activity == nil {
		return err
	}
	reported, err := writingOf(m.Event)
	if err != nil {
		return err
	}
	if reported == nil || !rewind.Succeeded(m.Event.Body) {
		if err := closeWriters(s, a, r, activity.Writing, false); err != nil {
			return err
		}
	}
	for _, t := range activity.Timers(a, taskID) {
		s.Delete(t.Key())
	}
	if activity.Progress {
		if err := leaveProgress(s, a, r, taskID, activity); err != nil {
			return err
		}
	}
	if activity.lone {
		s.Delete(loneKey(a))
		noteActivityEnd(s, a, taskID)
	} else {
		s.Delete(a.ActivityKey(taskID))
	}
	r.Activities--
	if activity.hasLimits() && r.Limited > 0 { // records of older versions do not count them
		r.Limited--
	}
	return nil
}

// update changes the row of a pending activity and adapts its timers. It returns the timers
// that it armed.
func (a *Activity) update(s Store, of Address, taskID int32, change func()) (armed []Timer) {
	before := a.Timers(of, taskID)
	change()
	now := a.Timers(of, taskID)
	for _, t := range before {
		if !containsTimer(now, t) {
			s.Delete(t.Key())
		}
	}
	if a.lone {
		a.lone = false
		s.Delete(loneKey(of))
	}
	s.Set(of.ActivityKey(taskID), a.Encode())
	for _, t := range now {
		if !containsTimer(before, t) {
			rows.ArmTimer(s, t)
			armed = append(armed, t)
		}
	}
	return armed
}

// containsTimer reports whether t is one of the timers of its activity.
func containsTimer(all []Timer, t Timer) bool {
	return slices.ContainsFunc(all, func(x Timer) bool { return x.Kind == t.Kind && x.Due.Equal(t.Due) })
}

// RecordIntent records that an attempt is about to begin. It is needed for activities that
// are attempted at most once. The zero fence records that the attempt did not begin.
func RecordIntent(s Store, of Address, taskID int32, a *Activity, fence history.Fence) {
	a.update(s, of, taskID, func() { a.MayHaveBegun = fence })
}

// RecordWaits records that no node has got the present attempt. With waits, none gets it before a call without.
func RecordWaits(s Store, of Address, taskID int32, a *Activity, epoch uint64, waits bool) {
	a.update(s, of, taskID, func() { a.WaitedIn, a.Waits = epoch, waits })
}

// RecordCaller records to which release the attempts of a pending activity belong.
func RecordCaller(s Store, of Address, taskID int32, a *Activity, release uint64) {
	a.update(s, of, taskID, func() { a.setCaller(release, a.Home()) })
}

// RecordBegun records that the attempt has begun, so that it cannot begin too late any more.
func RecordBegun(s Store, of Address, taskID int32, a *Activity) {
	a.update(s, of, taskID, func() { a.StartBy = time.Time{} })
}

// RecordRequeued records that the attempt waits for a node again, after a node had it. It
// returns the timers that were armed.
func RecordRequeued(s Store, of Address, taskID int32, a *Activity, now time.Time) []Timer {
	return a.update(s, of, taskID, func() { a.setLimits(now) })
}

// RecordMayHaveActed records that an attempt whose end will never be known may have had its effect.
func RecordMayHaveActed(s Store, of Address, taskID int32, a *Activity) {
	a.update(s, of, taskID, func() { a.MayHaveActed = true })
}

// RecordRuledOut records that a lost attempt must not be adopted. It does not count as a failure.
func RecordRuledOut(s Store, of Address, taskID int32, a *Activity, fence history.Fence) {
	a.update(s, of, taskID, func() { a.LastFailed = fence })
}

// RecordOutside records that an attempt is completed from outside, and that it times out at limit.
// With a zero limit it only times out without heartbeats, if the activity has a heartbeat timeout. It
// returns the timers that were armed.
func RecordOutside(s Store, of Address, taskID int32, a *Activity, fence history.Fence, limit, now time.Time) []Timer {
	return a.update(s, of, taskID, func() {
		a.Outside, a.MayHaveBegun = fence, history.Fence{}
		a.OutsideLimit = rows.NormalTime(limit)
		a.OutsideDeadline = a.outsideDeadline(now)
		a.StartBy = time.Time{} // it has begun
	})
}

// outsideDeadline returns when an outside attempt times out whose last heartbeat came now.
func (a *Activity) outsideDeadline(now time.Time) time.Time {
	due := a.OutsideLimit
	if a.Options != nil && a.Options.HeartbeatTimeout > 0 {
		if silent := rows.NormalTime(now.Add(a.Options.HeartbeatTimeout)); due.IsZero() || silent.Before(due) {
			due = silent
		}
	}
	return due
}

// RecordHeartbeat records a heartbeat of an attempt with its progress. Nil progress keeps the
// saved one. It returns the timers that were armed.
func RecordHeartbeat(s Store, of Address, taskID int32, a *Activity, progress history.Payload, now time.Time) (armed []Timer) {
	due := a.OutsideDeadline
	if !a.Outside.IsZero() {
		due = a.outsideDeadline(now)
	}
	first := progress != nil && !a.Progress
	if first || !due.Equal(a.OutsideDeadline) {
		armed = a.update(s, of, taskID, func() { a.OutsideDeadline, a.Progress = due, a.Progress || first })
	}
	if progress != nil {
		s.Set(progressKey(of, taskID), encodeProgress(progress))
	}
	return armed
}

func progressKey(a Address, taskID int32) []byte { return rows.NumberedKey(a, TableProgress, taskID) }

// ReadProgress returns the progress that attempts of a pending activity saved, or nil.
func ReadProgress(r Reader, of Address, taskID int32) (history.Payload, error) {
	value, err := r.Get(progressKey(of, taskID))
	if err != nil || value == nil {
		return nil, err
	}
	return decodeProgress(value)
}

func encodeProgress(progress history.Payload) []byte {
	c := pack.NewRecord(8+len(progress), 1)
	pack.Binary(c, (*[]byte)(&progress))
	return c.W.Bytes()
}

func decodeProgress(value []byte) (history.Payload, error) {
	var progress history.Payload
	c := pack.OpenRecord(value)
	pack.Binary(c, (*[]byte)(&progress))
	if err := c.Close(); err != nil {
		return nil, fmt.Errorf("decode progress of an activity: %w", err)
	}
	return progress, nil
}
