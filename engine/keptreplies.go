package engine

import "github.com/reprise-run/reprise/history"

// A rewind keeps the replies that callers have got. The leader must learn whether the code gives the same again.

func (kp *KeptSteps) keptReply(u *history.UpdateRequested) *keptGroup {
	return kp.decisions.groups[history.ReplyIntent(u.Name, u.Request)]
}

// noteSameReply notes it if the next decision repeats the result of a kept reply. An unreadable result counts as
// another one, so that the operator can decide. So does another time: the code goes on with a value that the caller lacks.
func (kp *KeptSteps) noteSameReply(u *Update, result history.Payload) {
	group := kp.keptReply(u.UpdateRequested)
	if group == nil {
		return
	}
	ways := []Inputs{sameBytes{}}
	if u.Results != nil {
		ways = append(ways, u.Results)
	}
	for _, way := range ways {
		if same, _ := group.find(way, result, kp.x.nextID, func(history.InstanceID) bool { return true }); same != nil {
			kp.decisions.repeats = append(kp.decisions.repeats, history.Repeat{ID: kp.x.nextID, Ref: same.Ref})
			return
		}
	}
}

// mayBeEarly reports whether the code has replied to an update before a rewind, and has no handler for it now. A rewind
// delivers its messages all at once, so such an update must wait. It is checked when the code takes it.
func (kp *KeptSteps) mayBeEarly(u *history.UpdateRequested) bool {
	if kp.x.rules.hasOldRules() || len(kp.decisions.groups) == 0 || kp.keptReply(u) == nil {
		return false
	}
	q := kp.x.updates.arrivals.queues[u.Name]
	return q == nil || !kp.x.updates.goesToHandler(q, kp.x.arrivedAt)
}
