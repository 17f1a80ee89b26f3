package leader

import (
	"container/list"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An attempt writes nothing when it begins, so a new leader must assume that a pending activity may have acted. For
// one that has only waited, that would make a saga undo what never happened. So an attempt that has waited for a
// while gets a note in its row, [partition.Activity].Waits, and begins only when the removal of the note is committed.
// Before a planned end of the leadership, all attempts that wait get the note.

// waitNotes writes the notes that say that an attempt has not begun, and removes them before it begins.
type waitNotes struct {
	*base
	activities *activities
	instances  *instances
	waiting    *waitingAttempts
	recovery   *activityRecovery

	unnoted unnoted
}

// The kinds of waits, and after how long an attempt gets its note.
const (
	longWait  = iota // for a limiter or a deployment, or in a suspended instance
	slotWait         // often short, and then not worth two writes
	frontWait        // it has had its turn, and may be offered again and again
)

var noteAfter = [...]time.Duration{longWait: 100 * time.Millisecond, slotWait: time.Second, frontWait: time.Minute}

// Above maxUnnotedBytes, the oldest attempts get their notes early.
const maxUnnotedBytes = 2 << 20

// unnoted has the attempts that wait without a note. Some of them may have ended.
type unnoted struct {
	lines  [len(noteAfter)]list.List // of unnotedAttempt, the oldest first
	byTask map[taskRef]*list.Element
	bytes  int
}

type taskRef struct {
	api.InstanceRef
	task int32
}

func (t taskRef) bytes() int { return 192 + len(t.ID) }

type unnotedAttempt struct {
	taskRef
	kind int
	due  time.Duration // by the loop's uptime
}

// add adds an attempt that is not among them. now is the loop's uptime.
func (u *unnoted) add(t taskRef, kind int, now time.Duration) {
	if u.byTask[t] != nil {
		return
	}
	if u.byTask == nil {
		u.byTask = make(map[taskRef]*list.Element)
	}
	u.byTask[t] = u.lines[kind].PushBack(unnotedAttempt{t, kind, now + noteAfter[kind]})
	u.bytes += t.bytes()
}

func (u *unnoted) remove(t taskRef) (found bool) {
	e := u.byTask[t]
	if e != nil {
		u.lines[e.Value.(unnotedAttempt).kind].Remove(e)
		delete(u.byTask, t)
		u.bytes -= t.bytes()
	}
	return e != nil
}

// first returns the attempt that is due first. If there is none, that is [never].
func (u *unnoted) first() unnotedAttempt {
	first := unnotedAttempt{due: never}
	for i := range u.lines {
		if e := u.lines[i].Front(); e != nil && e.Value.(unnotedAttempt).due < first.due {
			first = e.Value.(unnotedAttempt)
		}
	}
	return first
}

// hasNote reports whether the row says that no node has got the present attempt.
func hasNote(row *partition.Activity, epoch uint64) bool {
	return row.Waits && sameEra(row.WaitedIn, epoch)
}

// notedIn is [hasNote] for a rewind.
func notedIn(epoch uint64) func(*partition.Activity) bool {
	return func(row *partition.Activity) bool { return hasNote(row, epoch) }
}

// needsNote reports whether the next leader would wrongly assume that an attempt may have acted.
func (wn *waitNotes) needsNote(a *attempt) bool {
	return !hasNote(a.row, wn.epoch) && !atMostOnce(a.row) && !a.row.MayHaveActed && !a.hasIntent() && wn.isUnsent(a)
}

// planNote is called when an attempt begins to wait.
func (wn *waitNotes) planNote(a *attempt, kind int) {
	if wn.needsNote(a) {
		wn.unnoted.add(taskRef{a.instance.ref, a.id.TaskID}, kind, wn.uptime)
	}
}

// kindOfWait returns the kind for an attempt that joins a queue.
func (wn *waitNotes) kindOfWait(q *activityQueue, a *attempt) int {
	switch {
	case a.refused && a.row.WaitedIn == wn.epoch:
		return frontWait
	case q.key.limiter != "" || q.asleep || wn.waiting.nobodyRuns(q):
		return longWait
	}
	return slotWait
}

// noteBackOff is called before the row of a failed attempt is written. The next attempt may begin at next.
func (wn *waitNotes) noteBackOff(a *attempt, next time.Time) {
	if !atMostOnce(a.row) && !a.row.MayHaveActed {
		a.row.WaitedIn, a.row.Waits = wn.epoch, next.Sub(wn.now) >= noteAfter[longWait] || wn.activities.handsOver()
	}
}

func (wn *waitNotes) notesDue() time.Duration {
	if u := &wn.unnoted; u.bytes == 0 || u.bytes <= maxUnnotedBytes && !wn.activities.handsOver() {
		return u.first().due
	}
	return atOnce
}

// writeNotes writes a page of the notes that are due.
func (wn *waitNotes) writeNotes() error {
	for n := 0; n < rowsPerPage && wn.notesDue() <= wn.uptime && !wn.logBusy(); n++ {
		t := wn.unnoted.first().taskRef
		wn.unnoted.remove(t)
		if err := wn.writeNote(t); err != nil {
			return err
		}
		if err := wn.proposeIfFull(); err != nil {
			return err
		}
	}
	return nil
}

func (wn *waitNotes) writeNote(t taskRef) error {
	if t.task == history.NoID {
		return wn.noteUntried(t.InstanceRef)
	}
	addr := partition.NewAddress(wn.cfg.Partition, t.Hub, t.ID)
	row, err := partition.ReadActivity(&wn.state, addr, t.task)
	if err != nil || row == nil {
		return err
	}
	a := &attempt{row: row}
	if in := wn.instances.loaded[t.InstanceRef]; in != nil && in.attempts[t.task] != nil {
		a = in.attempts[t.task]
	}
	if wn.needsNote(a) {
		partition.RecordWaits(&wn.state, addr, t.task, a.row, wn.epoch, true)
	}
	return nil
}

// removeNote removes the note of an attempt, if it has one. The attempt must not begin before that is committed.
func (wn *waitNotes) removeNote(a *attempt) {
	if hasNote(a.row, wn.epoch) {
		partition.RecordWaits(&wn.state, a.instance.addr, a.id.TaskID, a.row, wn.epoch, false)
		wn.waiting.serving.notesRemoved = true
	}
}

// dispatchNoted is like [activities.recordIntent] for an attempt with a note.
func (wn *waitNotes) dispatchNoted(a *attempt) bool {
	q := wn.waiting.queueOf(a.id.Hub, a.row)
	if !wn.activities.hasRoom(q.work, q.options, q.recordingIntent+1) {
		return false
	}
	wn.removeNote(a)
	q.recordingIntent++
	a.recordingIntent, a.admitted = true, true
	wn.activities.setState(a, attemptCommitting)
	wn.activities.dispatchWhenCommitted(a)
	return true
}

// isUnsent reports whether it is certain that no node has got the present attempt.
func (wn *waitNotes) isUnsent(a *attempt) bool {
	switch {
	case a.state == attemptRunning || a.state == attemptFinished || !a.row.Outside.IsZero() || a.hasIntent() && !a.recordingIntent:
		return false
	case atMostOnce(a.row):
		return true
	}
	return wn.recovery.isFirstDispatch(a.row)
}

// neverBegan reports whether an activity deserves the mark [history.FailureNotBegun] if it ends now. One with
// the TaskKey of another execution may have run before a rewind.
func (wn *waitNotes) neverBegan(a *attempt) bool {
	newKey := a.row.TaskKey == "" || a.row.TaskKey == history.TaskKey(a.id.Execution, a.id.TaskID)
	return wn.isUnsent(a) && !a.row.MayHaveActed && newKey && wn.knowsAllOf(a.instance)
}

// knowsAllOf reports whether the leader may say that a step of an instance never began. After a backup, the old
// cluster may have gone on.
func (b *base) knowsAllOf(in *loadedInstance) bool {
	return b.restored.AnswersSince.IsZero() || in.record.Created.After(b.restored.AnswersSince)
}

// notBegunIn returns [partition.Turn].NotBegun.
func (wn *waitNotes) notBegunIn(in *loadedInstance, t partition.Turn) (tasks map[int32]bool, err error) {
	for _, e := range t.Episode.Decided {
		timer, ok := e.Body.(*history.TimerCreated)
		if !ok || timer.Step == nil || timer.Step.Local || timer.Step.Child != "" {
			continue
		}
		if tasks == nil {
			tasks = failedUnbegun(t.Messages, t.Waiting)
		}
		task := timer.Step.TaskID
		a, err := wn.activities.pending(in, task)
		switch {
		case err != nil:
			return nil, err
		case tasks[task]:
		case a != nil:
			tasks[task] = wn.neverBegan(a)
		case task > in.record.LastID: // this turn schedules it, too
			tasks[task] = !in.record.MayRepeat() && wn.knowsAllOf(in)
		}
	}
	return tasks, nil
}

// failedUnbegun returns the activities that have failed without a beginning.
func failedUnbegun(lists ...[]*partition.InboxMessage) map[int32]bool {
	tasks := make(map[int32]bool)
	for _, messages := range lists {
		for _, m := range messages {
			if b, ok := m.Event.Body.(*history.TaskFailed); ok && b.Failure.NotBegun() {
				tasks[b.TaskID] = true
			}
		}
	}
	return tasks
}

// onlyQueued reports whether no code of an instance can have run. Outside a queue, a lost episode may have run a
// local activity.
func (b *base) onlyQueued(in *loadedInstance) bool {
	return in.record.Status == history.Pending && in.record.Place.Waits() && b.knowsAllOf(in)
}
