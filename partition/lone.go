package partition

import (
	"bytes"
	"fmt"
	"math"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/pack"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// An activity is lone if it was scheduled while no other one was pending, and nothing has been noted about it since. Its
// key has no task ID, so it comes before those of the instance's other activities.
//
// A plain step that completes it may leave the row there. The row then stands for the activity that this step has
// scheduled. So a sequence of activities writes one row and deletes one, and a new leader still finds it in the table.
// The first change of a lone activity moves it to the key with its ID.

func loneKey(a Address) []byte { return rows.Key(a, TableActivities, 0) }

// isLoneKey reports whether a key of [TableActivities] ends with its instance.
func isLoneKey(key []byte) bool {
	owner, ok := VisibleOwner(string(key))
	return ok && len(key) == rows.TableHeader+len(owner)
}

// loneRow is a lone activity with its ID.
type loneRow struct {
	id int32
	*Activity
}

var blankActivity = pack.NewBlank(new(Activity).fields)

func (l loneRow) encode() []byte {
	activity := blankActivity.Shrink(l.Encode())
	c := pack.NewRecord(16+len(activity), 2)
	pack.Number(c, &l.id)
	pack.Binary(c, &activity)
	return c.W.Bytes()
}

// decodeLone reads the stored form. For nil, the result has no activity.
func decodeLone(value []byte) (l loneRow, err error) {
	if value == nil {
		return l, nil
	}
	var activity []byte
	c := pack.OpenRecord(value)
	pack.Number(c, &l.id)
	pack.Binary(c, &activity)
	if err = c.Close(); err == nil {
		activity, err = blankActivity.Expand(activity)
	}
	if err != nil {
		return l, fmt.Errorf("decode lone activity: %w", err)
	}
	if l.Activity, err = DecodeActivity(activity); err == nil {
		l.lone = true
	}
	return l, err
}

// readLone returns the row as it is stored.
func readLone(r Reader, a Address) (loneRow, error) {
	value, err := r.Get(loneKey(a))
	if err != nil {
		return loneRow{}, err
	}
	return decodeLone(value)
}

// after returns what the row stands for after a step in this episode. The steps in between make no difference.
func (l loneRow) after(step plainStep, episode int64) loneRow {
	next, b := *l.Activity, step.scheduled
	next.Name, next.Retry, next.Options, next.Episode, next.First = b.Name, b.Retry, b.Options, episode, step.began
	next.setCaller(l.Caller(), l.Home())
	return loneRow{step.completed + 1, &next}
}

// follow returns what a stored row stands for after the episodes below end.
func (l loneRow) follow(r Reader, a Address, end int64) (loneRow, error) {
	for n := 0; n < maxStepsBehind && l.Activity != nil && l.Episode+1 < end; n++ {
		step, ok, err := readPlainStep(r, a, l.Execution, l.Episode+1, l.id)
		if !ok {
			return l, err
		}
		l = l.after(step, l.Episode+1)
	}
	return l, nil
}

// ReadActivity returns a pending activity, or nil if there is none. The reader must not change meanwhile.
func ReadActivity(r Reader, a Address, taskID int32) (*Activity, error) {
	return readActivity(r, a, taskID, math.MaxInt64)
}

// readActivity is [ReadActivity] for a history that ends before an episode.
func readActivity(r Reader, a Address, taskID int32, end int64) (*Activity, error) {
	value, err := r.Get(a.ActivityKey(taskID))
	if err != nil {
		return nil, err
	}
	if value != nil {
		return DecodeActivity(value)
	}
	l, err := readLone(r, a)
	if err == nil && l.id <= taskID && taskID-l.id <= maxStepsBehind {
		l, err = l.follow(r, a, end)
	}
	if err != nil || l.id != taskID {
		return nil, err
	}
	return l.Activity, nil
}

// ActivityOfRow returns the pending activity for which a row of [TableActivities] stands.
func ActivityOfRow(r Reader, key, value []byte) (a Address, taskID int32, _ *Activity, err error) {
	if !isLoneKey(key) {
		if a, taskID, err = ParseActivityKey(key); err != nil {
			return a, 0, nil, err
		}
		activity, err := DecodeActivity(value)
		return a, taskID, activity, err
	}
	if a, _, err = ParseAddress(key); err != nil {
		return a, 0, nil, err
	}
	l, err := decodeLone(value)
	if err == nil {
		l, err = l.follow(r, a, math.MaxInt64)
	}
	return a, l.id, l.Activity, err
}

// loneOfResult returns the stored row if it stands for the activity whose outcome m is, and the turn before has
// scheduled that. Otherwise the result has no activity. It reads no history.
func loneOfResult(s Store, a Address, r *Record, m *InboxMessage) (loneRow, error) {
	id, ok := history.OutcomeOf(m.Event.Body)
	if !ok || m.Number != 0 || !savesSteps(r) || r.Activities != 1 || id != r.LastID {
		return loneRow{}, nil
	}
	l, err := readLone(s, a)
	if err != nil || l.Activity == nil || l.Episode+int64(id-l.id) != r.Episodes-1 {
		return loneRow{}, err
	}
	return l, nil
}

// takeTurn is [takeMessages], but a plain step leaves the row of a lone activity for [writeScheduled]. step is zero for
// other turns.
func takeTurn(s Store, a Address, r *Record, t Turn, step plainStep, fx *Effects) (err error) {
	fx.lone.wanted = schedulesOne(t.Episode.Decided)
	if step.scheduled != nil && len(t.Messages) == 1 && r.guard == nil && refusedCall(r, t.Episode.Decided[0]) == nil { // it is carried out
		if fx.lone.left, err = loneOfResult(s, a, r, t.Messages[0]); err != nil {
			return err
		}
	}
	if fx.lone.left.Activity == nil {
		return takeMessages(s, a, r, t.Messages)
	}
	fx.lone.step = step
	r.Activities--
	noteActivityEnd(s, a, step.completed)
	return nil
}

// lonePlan is what a turn knows about the row of a lone activity.
type lonePlan struct {
	wanted bool // the last decision of the turn is its only activity
	left   loneRow
	step   plainStep // it has completed left
}

// schedulesOne reports whether the last decision is an activity, and no other one is.
func schedulesOne(decided []history.Event) bool {
	for i, e := range decided {
		if e.Body.Kind() == history.KindTaskScheduled {
			return i == len(decided)-1
		}
	}
	return false
}

// writeScheduled writes a new activity, unless the row that its step has left stands for it. Timers, limiters and restores
// work on rows with an ID.
func writeScheduled(s Store, a Address, r *Record, l loneRow, plan lonePlan) {
	special := l.hasLimits() || l.Options != nil && (l.Options.AtMostOnce || l.Options.Limiter != nil)
	if l.lone = plan.wanted && savesSteps(r) && r.Activities == 0 && !special; !l.lone {
		if plan.left.Activity != nil {
			s.Delete(loneKey(a))
		}
		s.Set(a.ActivityKey(l.id), l.Encode())
		return
	}
	if left := plan.left; left.Activity == nil || l.id-left.id > maxStepsBehind || !bytes.Equal(left.after(plan.step, l.Episode).Encode(), l.Encode()) {
		s.Set(loneKey(a), l.encode())
	}
}

// ActivityWatcher is a [Store] that acts when the key of an activity is deleted. A lone activity has no such key.
type ActivityWatcher interface {
	// ActivityEnded gets the [Address.ActivityKey] of a lone activity that is not pending any more.
	ActivityEnded(key []byte)
}

func noteActivityEnd(s Store, a Address, taskID int32) {
	if w, ok := s.(ActivityWatcher); ok {
		w.ActivityEnded(a.ActivityKey(taskID))
	} else {
		s.Delete(a.ActivityKey(taskID)) // a watcher may be below the store
	}
}
