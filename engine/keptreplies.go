package engine

import "github.com/reprise-run/reprise/history"

// A rewind keeps the replies that callers have got. The leader must learn whether the code gives the same again.

func (x *Execution) keptReply(u *history.UpdateRequested) *keptGroup {
	return x.kept.groups[history.ReplyIntent(u.Name, u.Request)]
}

// noteSameReply notes it if the next decision repeats the result of a kept reply. An unreadable result counts as
// another one, so that the operator can decide. So does another time: the code goes on with a value that the caller lacks.
func (x *Execution) noteSameReply(u *Update, result history.Payload) {
	group := x.keptReply(u.UpdateRequested)
	if group == nil {
		return
	}
	ways := []Inputs{sameBytes{}}
	if u.Results != nil {
		ways = append(ways, u.Results)
	}
	for _, way := range ways {
		if same, _ := group.find(way, result, x.nextID, func(history.InstanceID) bool { return true }); same != nil {
			x.kept.repeats = append(x.kept.repeats, history.Repeat{ID: x.nextID, Ref: same.Ref})
			return
		}
	}
}

// mayBeEarly reports whether the code has replied to an update before a rewind, and has no handler for it now. A rewind
// delivers its messages all at once, so such an update must wait. It is checked when the code takes it.
func (x *Execution) mayBeEarly(u *history.UpdateRequested) bool {
	if x.hasOldRules() || len(x.kept.groups) == 0 || x.keptReply(u) == nil {
		return false
	}
	q := x.updates.arrivals.queues[u.Name]
	return q == nil || !x.goesToHandler(q, x.arrivedAt)
}
