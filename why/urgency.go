package why

import (
	"cmp"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/reason"
)

// urgency says how likely a cause needs a person. It decides which of several causes an answer follows.
type urgency int

const (
	explored   urgency = iota // another trail has the explanation
	listening                 // an update: code often handles them while it waits for something else
	sleeping                  // a timer: it is often the time limit of something else
	holding                   // a rewound run holds work and timers back, until its running steps have ended
	moving                    // work is being done
	outside                   // somebody outside the cluster must act
	skipped                   // an event has come, but did not fit
	unexplored                // the walk has read too many instances to find out
	throttled                 // a limit holds work back
	failing                   // a step fails
	blocked                   // nothing happens until a person acts
)

func urgencyOf(c history.Cause) urgency {
	switch c.Kind {
	case history.WaitsForUpdate:
		return listening
	case history.WaitsForTimer:
		if c.State == history.CodeBacksOff {
			return failing
		}
		return sleeping
	case history.WaitsForEvent, history.WaitsForCancel:
		if codeOf(c) == reason.SkippedEvent {
			return skipped
		}
		return outside
	case history.WaitsForActivity:
		return urgencyOfActivity(c)
	case history.WaitsForQueue:
		return urgencyOfPlace(c)
	case history.WaitsForDecision:
		if c.State == history.WorkHeld {
			return holding
		}
		return blocked
	case history.WaitsForTurn:
		if c.NeedsPerson {
			return blocked
		}
		if c.State == history.TurnQueued {
			return throttled
		}
	case history.WaitsForCapacity, history.WaitsForCode, history.WaitsForResume, history.WaitsForLeader:
		return blocked
	}
	return moving
}

func urgencyOfActivity(c history.Cause) urgency {
	switch {
	case c.State == history.ActivityUnbound, c.State == history.ActivityHeld, heldForGood(c), codeOf(c) == reason.WorkerCutOff:
		return blocked
	case c.State == history.ActivityByToken:
		return outside
	case c.LastFailure != "", codeOf(c).Is(reason.Idle):
		return failing
	case c.State == history.ActivityQueued, c.State == history.ActivityLimited, c.State == history.ActivityHubLimited, c.State == history.ActivitySuspect,
		c.State == history.ActivityNeedsPermit:
		return throttled
	}
	return moving
}

// byUrgency compares trails. Of two timers, the earlier one is more urgent.
func byUrgency(a, b trail) int {
	if a.urgency == sleeping && b.urgency == sleeping {
		return b.links[len(b.links)-1].Cause.Until.Compare(a.links[len(a.links)-1].Cause.Until)
	}
	return cmp.Compare(a.urgency, b.urgency)
}

// works reports whether a trail ends in work that the cluster does or tries.
func (t trail) works() bool {
	return t.urgency == moving || t.urgency == throttled || t.urgency == failing
}

// listens reports whether a trail ends in an event for which the instance itself waits.
func (t trail) listens(id history.InstanceID) bool {
	return t.last().Instance == id && t.last().Cause.Kind == history.WaitsForEvent
}

// stopsCode reports whether a cause keeps the code of its instance from running. Then the other causes do
// not matter.
func stopsCode(c history.Cause) bool {
	switch c.Kind {
	case history.WaitsForResume, history.WaitsForCode, history.WaitsForCapacity, history.WaitsForUnlock:
		return true
	case history.WaitsForDecision:
		return c.State != history.WorkHeld
	}
	return c.Kind == history.WaitsForTurn && !c.Began.IsZero()
}
