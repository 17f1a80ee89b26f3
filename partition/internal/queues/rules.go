package queues

import "github.com/reprise-run/reprise/history"

// limits returns those that apply to the queue.
func (q *queueRow) limits() (l history.QueueLimits) {
	if q.declared != nil {
		l = *q.declared
	}
	l.PerKey, l.InAll = limitOr(q.set.PerKey, l.PerKey), limitOr(q.set.InAll, l.InAll)
	l.MaxWaiting = limitOr(q.set.MaxWaiting, l.MaxWaiting)
	return l
}

// limitsOf returns those that apply to a key.
func (q *queueRow) limitsOf(k *queueKeyRow) history.QueueLimits {
	l := q.limits()
	l.PerKey, l.MaxWaiting = limitOr(k.set.PerKey, l.PerKey), limitOr(k.set.MaxWaiting, l.MaxWaiting)
	return l
}

// undeclared reports whether nobody has said how many places the queue has. Then it has none.
func (q *queueRow) undeclared() bool {
	return q.declared == nil && q.set.PerKey == nil && q.set.InAll == nil
}

// limitReached reports whether a count leaves no room under a limit. 0 is no limit.
func limitReached(count int64, limit int) bool { return limit > 0 && count >= int64(limit) }

// hasRoom reports whether the queue as a whole admits another run.
func (q *queueRow) hasRoom() bool {
	return !q.undeclared() && !q.set.Paused && !limitReached(q.holding, q.limits().InAll)
}

// keyHasRoom reports whether a key admits another run, if the queue does.
func (q *queueRow) keyHasRoom(k *queueKeyRow) bool {
	taken := k.holding()
	if q.declared.CountsAway() && k.lines[standsReturning].count == 0 {
		taken += k.away()
	}
	return !k.set.Paused && !limitReached(taken, q.limitsOf(k).PerKey)
}

// turnDue returns the turns in which a key belongs, or false if it cannot be served.
func (q *queueRow) turnDue(k *queueKeyRow) (queueStanding, bool) {
	if k.lines[standsReturning].count > 0 {
		return standsReturning, q.keyHasRoom(k)
	}
	if lines := k.newLines(); len(lines) > 0 {
		return lines[0], q.keyHasRoom(k)
	}
	return standsNew, false
}

// nextTurns returns the turns that are served next, and the rotation after that. Some key must have a turn.
func (q *queueRow) nextTurns() (queueStanding, rotation) {
	if q.turns[standsReturning].count > 0 {
		return standsReturning, q.priorities.rotation
	}
	return q.priorities.next(q.priorities.occupied(q.turns[:]))
}

// admitsNow reports whether a run that asks gets a place without taking that of one that waits.
func (q *queueRow) admitsNow(k *queueKeyRow) bool {
	return q.hasRoom() && q.keyHasRoom(k) && k.waiting() == 0 && (q.turnCount() == 0 || q.limits().InAll == 0)
}

// unfinished reports whether the queue has work that no message will cause.
func (q *queueRow) unfinished() bool {
	return q.reviews > 0 || q.arrivals.leaving || q.turnCount() > 0 && q.hasRoom()
}

// reviewIfRaised notes that keys may have room, if the limit for each key is higher than it was. A pass that is under
// way goes on, and another one follows: limits that change back and forth must not keep it from the last keys.
func (q *queueRow) reviewIfRaised(before history.QueueLimits) {
	was, countsFewer := before.PerKey, before.CountsAway() && !q.declared.CountsAway()
	if now := q.limits().PerKey; was > 0 && (now == 0 || now > was || countsFewer) && q.waiting > 0 {
		q.reviews = min(q.reviews+1, 2)
	}
}
