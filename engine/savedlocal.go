package engine

import "github.com/reprise-run/reprise/history"

// An episode that parks its instance records nothing. Each trial would repeat the effect of its local activity,
// perhaps after days, when the service has forgotten the key. So if the history says that the attempt begins, the
// episode ends with a pause just after it, and only the next one parks. That records no new choice of the code, so the
// previous release can still continue.

// noActivity stands for the name in that pause.
const noActivity = ""

// afterLocal is called when an attempt has its decision. It also pauses to let the clock catch up; see [maxClockLag].
func (lo *Locals) afterLocal(task *LocalTask) {
	if lo.nextBeginsLocal(noActivity) || lo.approval.required && task.Announced && !lo.x.replay.active || lo.pause.localTime >= maxClockLag {
		lo.pauseBefore(noActivity)
		lo.pause.committed = false // the next activity gets its own pause, which tells a rewind that the code has gone on
	} else if task.Announced && !lo.x.replay.active {
		lo.pause.upToLocal = new(lo.x.episodeSoFar())
	}
}

// saveLocal returns that part of an episode that has stopped, and otherwise its error. upToLocal may be nil.
func (lo *Locals) saveLocal(upToLocal *history.Episode, arrived []history.Event) (history.Episode, error) {
	if upToLocal == nil || len(arrived) > 1 {
		return history.Episode{}, lo.x.err
	}
	episode := *upToLocal
	run := episode.Decided[len(episode.Decided)-1]
	episode.Decided = append(episode.Decided, history.Event{ID: run.ID + 1, Time: run.Time, Body: &history.PatchApplied{Patch: history.LocalBegins(noActivity)}})
	lo.x.ended = true // its code is ahead of the history
	return episode, nil
}
