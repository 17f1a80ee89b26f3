package leader

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/suspicion"
	"github.com/reprise-run/reprise/partition"
)

// An attempt may be lost because it has ended its own process. So the leader counts the losses of each attempt in
// its row; package suspicion has the levels. From the first loss on, an intent is committed before the attempt
// begins, as for one that runs at most once. A new leader counts a loss if it finds an intent, no node has the
// attempt, and a process has died.

// crashSlack allows for clocks that differ, when a death is compared with the last entry of the leader before.
const crashSlack = 5 * time.Second

// noDeath stands for the time that a lost attempt had run, if no process has died with it. So does any negative time.
const noDeath = time.Duration(-1)

// maxReportedNames bounds the names of which a new leader tells the warden that they may have been lost.
const maxReportedNames = 64

// suspectOf describes an attempt to the warden.
func suspectOf(id contract.AttemptID, row *partition.Activity, level int) suspicion.Attempt {
	return suspicion.Attempt{
		Task: suspicion.Task{Hub: id.Hub, Instance: id.Instance, ID: id.TaskID}, Partition: id.Partition,
		Work: activityWork(id.Hub, row), Options: row.Options,
		Level: level, Own: row.Losses.Level, Ran: row.Losses.Ran, Programs: row.Losses.Programs,
	}
}

// levelOf returns the level at which an attempt must run now.
func (ac *activities) levelOf(a *attempt) int {
	if ac.cfg.Warden == nil {
		return 0
	}
	work := activityWork(a.id.Hub, a.row)
	level := max(a.row.Losses.Level, ac.cfg.Warden.Level(work))
	switch {
	case level >= suspicion.Suspect && atMostOnce(a.row):
		return max(level, suspicion.Alone) // another suspect must not make it fail
	case level == 0 && a.row.MayHaveActed && ac.mayBeLostUnseen(work, a.row):
		return suspicion.Watched
	}
	return level
}

// crashBefore returns when a process has died that may have had attempts of the leader before; zero: none has.
// Call it after the survey.
func (ac *activities) crashBefore() time.Time {
	s := &ac.suspects
	if !s.crashKnown {
		since := ac.clock.ContinuedFrom()
		if wall := ac.cfg.Clock().Add(-ac.uptime); wall.Before(since) { // the partition's clock is ahead
			since = wall
		}
		if crash := ac.cfg.Warden.Crash(""); !crash.IsZero() && ac.wallTime(crash).After(since.Add(-crashSlack)) {
			s.crash = ac.wallTime(crash)
		}
		s.crashKnown = true
	}
	return s.crash
}

// wallTime returns what the wall clock of the configuration has shown at a moment of this process.
func (ac *activities) wallTime(t time.Time) time.Time { return ac.cfg.Clock().Add(-time.Since(t)) }

// mayBeLostUnseen reports whether an attempt without an intent may have been lost in a death before this leadership.
// It may as well have waited, so that raises it no higher than [suspicion.Watched].
func (ac *activities) mayBeLostUnseen(work history.Work, row *partition.Activity) bool {
	return ac.recovery.surveyed && !ac.recovery.isFirstDispatch(row) && !ac.crashBefore().IsZero() && ac.cfg.Warden.MayCrashNode(work)
}

// recoverLosses looks at a pending activity that is only in the state, and that no node runs. It counts the loss
// that an earlier leader has not counted. It returns true if the caller has nothing left to do.
func (ac *activities) recoverLosses(addr partition.Address, taskID int32, row *partition.Activity) (done bool, err error) {
	if ac.cfg.Warden == nil {
		return false, nil
	}
	id := contract.AttemptID{Partition: addr.Partition, Hub: addr.Hub, Instance: addr.ID, Execution: row.Execution, TaskID: taskID}
	work, l := activityWork(addr.Hub, row), &row.Losses
	switch s := &ac.suspects; {
	case l.Running > 0:
		if crash := ac.crashBefore(); !crash.IsZero() && ac.cfg.Warden.MayCrashNode(work) {
			ac.countLoss(addr, id, row, crash.Sub(l.Since))
		}
		l.EndRun()
		partition.RecordLosses(&ac.state, addr, taskID, row)
	case ac.recovery.nextPending == nil || row.NextAttempt.After(ac.now) || !row.Outside.IsZero(), atMostOnce(row) && row.MayHaveBegun.IsZero():
	case len(s.reported) < maxReportedNames && !slices.Contains(s.reported, work) && ac.mayBeLostUnseen(work, row):
		s.reported = append(s.reported, work)
		ac.cfg.Warden.Lost(suspectOf(id, row, suspicion.Watched))
	}
	if l.Level >= suspicion.Held && !atMostOnce(row) {
		ac.readers.held.add(id, row, ac.now)
	}
	if l.Level < suspicion.Suspect || row.NextAttempt.After(ac.now) || !row.Outside.IsZero() {
		return false, nil
	}
	in, err := ac.instances.load(api.InstanceRef{Hub: addr.Hub, ID: addr.ID}) // a suspect waits in no queue with others
	if err != nil {
		return true, err
	}
	if in.record == nil {
		return true, withoutRecord(in.ref, taskID)
	}
	return true, ac.recovery.begin(ac.newAttempt(in, taskID, row))
}

// endLostRun notes that a running attempt is lost. ran is as in [activities.replace]. It
// returns true if the attempt is held now.
func (ac *activities) endLostRun(a *attempt, ran time.Duration) (held bool) {
	l := &a.row.Losses
	if ran < 0 && l.Running == 0 {
		return false
	}
	if ran >= 0 {
		held = ac.countLoss(a.instance.addr, a.id, a.row, ran)
	}
	l.EndRun()
	partition.RecordLosses(&ac.state, a.instance.addr, a.id.TaskID, a.row)
	return held
}

// ranUntilCrash returns how long an attempt had run when its node died. It is [noDeath] if the node has stopped on
// purpose, was dead before, or cannot have died of it.
func (ac *activities) ranUntilCrash(a *attempt, node string) time.Duration {
	if ac.cfg.Warden == nil || !ac.cfg.Warden.MayCrashNode(activityWork(a.id.Hub, a.row)) {
		return noDeath
	}
	crash := ac.cfg.Warden.Crash(node)
	if crash.IsZero() {
		return noDeath
	}
	switch ago := time.Since(crash); {
	case !a.began.IsZero():
		return ac.now.Sub(a.began) + ac.elapsed() - ac.uptime - ago // the loop has read its clock a moment ago
	case ago > ac.uptime+crashSlack: // it was adopted after that
		return noDeath
	default:
		return max(ac.wallTime(crash).Sub(a.row.Losses.Since), 0)
	}
}

// countLoss raises the level of an attempt whose process has died. It returns true if it holds the attempt.
func (ac *activities) countLoss(addr partition.Address, id contract.AttemptID, row *partition.Activity, ran time.Duration) (held bool) {
	l := &row.Losses
	if l.Running == 0 { // a first loss says nothing about how long a culprit takes
		ran = 0
	}
	l.Level, l.Ran = max(l.Level, l.Running)+1, max(ran, 0)
	ac.cfg.Warden.Lost(suspectOf(id, row, l.Level))
	if l.Level <= suspicion.Suspect { // there may be thousands
		return false
	}
	log := ac.logger.With("taskhub", string(id.Hub), "instance", string(id.Instance), "activity", row.Name, "task", id.TaskID)
	if l.Level < suspicion.Held || atMostOnce(row) {
		log.Warn("a process ended during the trial of an activity", "level", l.Level)
		return false
	}
	until := ac.now.Add(suspicion.Pause(l.Level - suspicion.Held))
	ac.timers.addAll(partition.RecordHeld(&ac.state, addr, id.TaskID, row, until))
	ac.readers.held.add(id, row, ac.now)
	log.Error("quarantined an activity, because it ends its process", "until", until)
	return true
}

// noteReturned notes that the function of an attempt has ended without harm. The caller writes the row.
func (ac *activities) noteReturned(a *attempt) {
	if ac.cfg.Warden != nil {
		ac.cfg.Warden.Returned(activityWork(a.id.Hub, a.row), a.row.Losses.Running)
		a.row.Losses = partition.Losses{}
	}
}

// AttemptsCleared says that attempts have outlived their trials, so their losses count no more. It ignores those
// of other partitions, and does not block.
func (l *Leader) AttemptsCleared(ids []contract.AttemptID) {
	_ = l.loop.inputs.push(clearedAttempts(ids), internalInputs) // after the end, they keep their levels
}

// clearedAttempts is an input.
type clearedAttempts []contract.AttemptID

func (clearedAttempts) fail() {}

func (ids clearedAttempts) handle(l *loop) error {
	for _, id := range ids {
		if a := l.activities.runningAttempt(id); a != nil {
			a.row.Losses = partition.Losses{}
			partition.RecordLosses(&l.state, a.instance.addr, id.TaskID, a.row)
		}
	}
	return nil
}
