package engine

import (
	"time"

	"github.com/reprise-run/reprise/history"
)

// An episode runs before its events are committed. After a crash, the code may get them in another order, and decide
// something else. So the execution pauses before a local activity whose effect must stay tied to its call: the episode
// ends there. No coroutine runs and no event is applied until it goes on, so the code notices only a later time.

// pause is the state of these pauses.
type pause struct {
	active bool
	// upToLocal is this episode as it was just after the attempt that it began with; see savedlocal.go.
	upToLocal *history.Episode
	// wanted is set from [Locals.CommitBeforeLocal] until the next local activity.
	wanted bool
	// committed is set if the last pause has ended in an episode in which nothing arrived. A leader asks for that
	// only after the commit. A rewind and a fork end a pause, too, but may not be committed themselves.
	committed bool
	// interrupted is set if a rewind has ended the last pause, and the attempt behind it may have begun before that.
	interrupted bool
	// noteBytes is the size of the notes of the local attempts in this episode.
	noteBytes int
	// localTime is how long those attempts have taken.
	localTime time.Duration
	// look is the patch of the pause, if that is for a look; see looks.go. fetched has the looks that have got all their
	// events since the last wait or local activity.
	look    string
	fetched map[string]bool
}

// Above maxNoteBytes, the next local activity pauses, too. Recorded inputs must not make an episode too large,
// and items of streams must not stay in memory while it waits.
const maxNoteBytes = 1 << 20

// maxClockLag is how much time local activities may take in one episode before it pauses behind one. The clock is set only
// when an episode begins, and a sleep or a time limit counts from that. A lower bound would cost more commits.
const maxClockLag = 10 * time.Millisecond

// CommitBeforeLocal makes each attempt of the next local activity wait until all that led to it is committed.
func (lo *Locals) CommitBeforeLocal() {
	if !lo.x.readOnly {
		lo.pause.wanted = true
	}
}

// pauseBefore ends the episode before a local activity, and returns in a later one.
func (lo *Locals) pauseBefore(activity string) { lo.pauseWith(history.LocalBegins(activity)) }

func (lo *Locals) pauseWith(patch string) {
	lo.x.notes.again = lo.x.kept.decisions.again
	lo.x.handle.decide(&history.PatchApplied{Patch: patch})
	if r := lo.x.replay; r.active {
		lo.x.kept.decisions.again = lo.x.noteOf(r.recorded[r.cursor-1]).Again
	}
	lo.pause.active, lo.pause.interrupted = true, false
	lo.x.block()
}

// endPause lets paused code go on, unless the episode only suspends, resumes or terminates it. It first applies the
// events that the code does not notice.
func (lo *Locals) endPause(arrived []history.Event) {
	goesOn := len(arrived) == 1
	for lo.x.applied < len(arrived) && isUnnoticed(arrived[lo.x.applied]) {
		if b, ok := arrived[lo.x.applied].Body.(*history.ExecutionRewound); ok {
			goesOn, lo.pause.interrupted = true, b.Fork == "" && lo.x.hasStrays(arrived[lo.x.applied])
		}
		lo.x.apply(arrived[lo.x.applied])
		lo.x.applied++
	}
	if (goesOn || lo.x.applied < len(arrived)) && lo.x.err == nil && !lo.x.ended {
		lo.pause.active, lo.pause.committed = false, len(arrived) == 1
		lo.x.resume()
	}
}

// isUnnoticed reports whether an event that arrives runs no code.
func isUnnoticed(e history.Event) bool {
	switch e.Body.(type) {
	case history.OrchestratorStarted, *history.ExecutionRewound, *history.ExecutionSuspended, *history.ExecutionResumed, *history.ExecutionTerminated:
		return true
	}
	return false
}
