package partition

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// longWait is how long an orchestration may wait for an entity, or for the second attempt of an activity,
// before that counts as trouble.
const longWait = time.Minute

// longQueue is the same for an attempt that waits for room.
const longQueue = 5 * time.Second

// countedKinds are the waits that an overview counts.
var countedKinds = []history.WaitKind{
	history.WaitsForEvent, history.WaitsForUpdate, history.WaitsForActivity, history.WaitsForChild,
	history.WaitsForEntity, history.WaitsForLock, history.WaitsForTimer, history.WaitsForQueue, history.WaitsForResend,
}

// countedWait says how many orchestrations stand still and wait for the same.
type countedWait struct {
	history.Wait
	rows int64
}

func (w countedWait) size() int64 { return w.rows }

// findStanding counts the waits of orchestrations that stand still. It reads only those that wait for an
// activity, an entity or an event that they have skipped: other events, timers, children and places are no trouble, however many wait for them.
func (f *finder) findStanding() error {
	var suspects []countedWait
	for _, kind := range countedKinds {
		waits, all, err := f.waits(kind)
		if err != nil {
			return err
		}
		for _, w := range waits {
			f.found.Waits[w.String()] += w.rows
		}
		if kind == history.WaitsForActivity || kind == history.WaitsForEntity || kind == history.WaitsForLock || kind == history.WaitsForResend {
			suspects = append(suspects, waits...)
			if !all {
				f.leaveOut(1)
			}
		}
	}
	return share(f.Records, suspects, countedWait.size, func(w countedWait, most int) error {
		f.leaveOut(w.rows - int64(most))
		return f.readPicked(f.state, waitPrefix(f.Partition, f.Hub, w.Wait, 0), w.rows, most, func(a Address, rec *Record) error {
			return f.checkWait(a, rec, w.Wait)
		})
	})
}

// leaveOut notes that n orchestrations are not checked. It does not add them up, because the same ones
// can be left out of several groups.
func (f *finder) leaveOut(n int64) { f.found.Unchecked = max(f.found.Unchecked, n) }

// waits returns the counts of a kind of wait, and whether these are all.
func (f *finder) waits(kind history.WaitKind) (waits []countedWait, all bool, err error) {
	from := append(tallyPrefix(f.Partition, TableWaits, f.Hub), byte(kind))
	all = true
	err = Scan(f.state, from, rows.PrefixEnd(from), func(key, value []byte) (bool, error) {
		if all = len(waits) < maxSampledTargets; !all {
			return false, nil
		}
		target, _, err := rows.CutText(key[len(from):])
		if err != nil {
			return false, err
		}
		t, err := DecodeTally(value)
		waits = append(waits, countedWait{history.Wait{Kind: kind, Target: target}, t.Rows})
		return true, err
	})
	return waits, all, err
}

// findMoving counts and checks the waits of orchestrations that have no rows for them yet; see [Settle].
func (f *finder) findMoving(lists []countedList) error {
	return share(f.Records, lists, countedList.size, func(l countedList, most int) error {
		f.leaveOut(l.rows - int64(most))
		return f.readPicked(f.state, l.prefix(f.Partition, 0), l.rows, most, func(a Address, rec *Record) error {
			rows := int(min(rec.Activities, maxWaitRows) + min(rec.Calls, maxWaitRows))
			if rows > 0 && f.rows <= 0 {
				f.leaveOut(1)
				return nil
			}
			waits, err := ReadWaits(f.state, a, rec)
			for _, w := range waits {
				if err == nil && slices.Contains(countedKinds, w.Kind) {
					f.found.Waits[w.String()]++
					err = f.checkWait(a, rec, w)
				}
			}
			f.rows -= rows
			return err
		})
	})
}

// checkWait notes an orchestration if it has trouble with something that it waits for.
func (f *finder) checkWait(a Address, rec *Record, w history.Wait) error {
	if rec.IsSuspended() {
		return nil // it would not go on anyway
	}
	if rec.Calls > maxWaitRows {
		f.leaveOut(1)
	}
	t := history.Trouble{Name: w.Target, Count: 1, Example: a.ID, Filter: history.Filter{WaitsFor: w.String()}}
	for _, r := range rec.Retries {
		if r.Wait() == w && r.Kind != history.WaitsForChild && !r.AwaitsRepair() && f.keepsFailing(r.Attempt, r.First, r.Due) {
			t.Kind, t.Title, t.Detail, t.Oldest = history.TroubleActivity, r.Step()+" is failing", detail(r.LastFailure), r.First
			f.found.note(t)
			return nil
		}
	}
	switch w.Kind {
	case history.WaitsForActivity:
		return f.checkActivities(a, rec, t)
	case history.WaitsForResend:
		u, _ := rec.OutstandingEvent(w.Target)
		t.Kind, t.Code, t.Oldest = history.TroubleSkipped, string(reason.SkippedEvent), u.Arrived
		t.Title, t.Detail = reason.SkippedEvent.Title(fmt.Sprintf("event %q", w.Target)), detail(reason.SkippedEvent.Text(u.Skipped))
		f.found.note(t)
		return nil
	case history.WaitsForLock:
		t.Title = "long wait for the lock of " + w.Target
	case history.WaitsForEntity:
		t.Title = "long wait for an answer of " + w.Target
	default:
		return nil
	}
	since, err := waitsForEntitySince(f.state, a, rec, w)
	if !since.IsZero() && f.Now.Sub(since) >= longWait { // without a time, it waits between two attempts
		t.Kind, t.Oldest = history.TroubleLock, since
		f.found.note(t)
	}
	return err
}

// keepsFailing reports whether a step has failed twice, or once and waits long for its next attempt.
func (f *finder) keepsFailing(attempt int, first, next time.Time) bool {
	return attempt > 2 || attempt == 2 && next.After(f.Now) && next.Sub(first) >= longWait
}

// checkActivities completes and notes t if an activity with its name keeps failing, is held, or has no node or no room.
func (f *finder) checkActivities(a Address, rec *Record, t history.Trouble) error {
	left := min(rec.Activities, maxWaitRows, int64(max(f.rows, 1)))
	if left < rec.Activities {
		f.leaveOut(1)
	}
	return ReadActivities(f.state, a, func(id int32, x *Activity) bool {
		left, f.rows = left-1, f.rows-1
		if f.noteIdle(a, rec, id, x, t) {
			return false
		}
		if x.Name != t.Name || !x.Outside.IsZero() || x.Canceled {
			return left > 0
		}
		t.Kind = history.TroubleActivity
		var held *history.LimiterWait
		if f.Held != nil {
			held = f.Held(a, id, x)
		}
		switch err := f.NoNode(x); {
		case err != nil:
			t.Title, t.Detail = reason.ActivityUnbound.Title(fmt.Sprintf("activity %q", x.Name)), detail(err.Error())
			why := reason.Of(err).Or(reason.ActivityUnbound)
			t.Code, t.Subject = string(why.Code), detail(why.Subject)
		case x.AwaitsRepair():
			t.Title, t.Code = x.WhyRepair().Title(fmt.Sprintf("activity %q", x.Name)), string(x.WhyRepair())
			t.Detail = detail(x.LastFailure)
			for _, r := range rec.Retries {
				if r.Decision == id {
					t.Detail = detail(r.LastFailure)
				}
			}
		case held != nil:
			t.Kind, t.Name, t.Title = history.TroubleHeld, held.Limiter, fmt.Sprintf("limiter %q is held, and activity %q waits", held.Limiter, x.Name)
			t.Detail = detail(fmt.Sprintf(`The %v. "reprise limiter open" ends the hold.`, held))
		case f.keepsFailing(x.Attempt, x.First, x.NextAttempt), strings.HasPrefix(x.LastFailure, history.FailureNoKey): // which counts as no attempt
			t.Title, t.Detail = fmt.Sprintf("activity %q is failing", x.Name), detail(strings.TrimPrefix(x.LastFailure, history.FailureNoKey+": "))
			c := history.Cause{Kind: history.WaitsForActivity, State: history.ActivityBacksOff, LastFailure: x.LastFailure}.WithCode()
			if t.Code, t.Subject = c.Code, c.Subject; reason.Code(c.Code).IsOfType() {
				t.Title = reason.Code(c.Code).Title(fmt.Sprintf("activity %q", x.Name))
			}
		default:
			if err = f.longWithoutRoom(a, id, x); err == nil {
				return left > 0
			}
			why := reason.Of(err).Or(reason.Queued)
			if t.Code, t.Subject, t.Detail = string(why.Code), detail(why.Subject), detail(err.Error()); why.Code == reason.ActivityReleaseAway {
				t.Title = why.Code.Title(fmt.Sprintf("activity %q", x.Name))
			} else {
				t.Kind, t.Title = history.TroubleCapacity, fmt.Sprintf("no room to run activity %q", x.Name)
			}
		}
		t.Oldest = x.First
		f.found.note(t)
		return false
	})
}

// longWithoutRoom returns why an attempt has waited long for room; nil if it has not.
func (f *finder) longWithoutRoom(a Address, taskID int32, x *Activity) error {
	if f.NoRoom == nil || f.Now.Sub(x.First) < longQueue || f.Now.Sub(x.NextAttempt) < longQueue {
		return nil
	}
	return f.NoRoom(a, taskID, x)
}
