package leader

import (
	"cmp"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// grantedPermit lets one attempt begin.
type grantedPermit struct {
	rank    rank
	cost    int64
	standby bool
	granted time.Time     // see [PermitAnswer].Granted
	expires time.Duration // by the loop's uptime
	user    *attempt      // nil: none has taken it
}

// permitLife returns how long an ordinary permit may wait for a slot. A window of calls can have the permits of a
// window and of that time, so it is a small part of the margin that users leave.
func permitLife(r history.Rates) time.Duration {
	const shortest, longest = 10 * time.Millisecond, 250 * time.Millisecond
	return min(max(cmp.Or(r.Calls.Window, r.Units.Window, time.Hour)/25, shortest), longest)
}

// keepPermits takes the permits of an answer.
func (pm *permitWaits) keepPermits(g *permitQueue, a *permitCallResult) {
	if a.Hold != nil {
		g.dropPermits()
	}
	if len(a.Permits) == 0 {
		return
	}
	life := permitLife(a.Rates)
	g.wasLate = a.arrived+life <= pm.uptime
	most := 0
	for _, p := range a.Permits {
		most = max(most, len(p.Costs))
		kept := grantedPermit{rank: rank{p.Priority, p.FairnessKey}, standby: p.Standby, granted: a.Granted, expires: a.arrived + life}
		if p.Standby {
			kept.expires = a.arrived + StandbyLife
		}
		for _, kept.cost = range p.Costs {
			if a.Hold != nil || pm.uptime < g.reports.closedUntil || a.number < g.holdCall {
				g.reports.settle(kept, time.Time{})
			} else {
				g.permits = append(g.permits, kept)
			}
		}
	}
	g.depth = min(max(2*most, g.depth*3/4), MaxPermitCosts)
	pm.waiting.serving.wanted = pm.waiting.serving.wanted || slices.ContainsFunc(g.queues, (*activityQueue).onStandby)
}

// expirePermits gives back the permits of a permit queue that are too old.
func (pm *permitWaits) expirePermits(g *permitQueue) {
	g.permits = slices.DeleteFunc(g.permits, func(p grantedPermit) bool {
		if p.expires > pm.uptime {
			return false
		}
		g.reports.settle(p, time.Time{})
		g.yields = g.yields || p.standby
		return true
	})
}

// usePermits dispatches an attempt for each permit of a permit queue that finds one with a slot. Queues on standby get theirs in a pass.
func (pm *permitWaits) usePermits(g *permitQueue) error {
	pm.expirePermits(g)
	var left []grantedPermit
	committing := false
	for _, p := range g.permits {
		if !p.standby || !slices.ContainsFunc(g.queues, (*activityQueue).onStandby) {
			if err := pm.usePermit(g, &p); err != nil {
				return err
			}
		}
		if p.user == nil {
			left = append(left, p)
		} else if pm.permitUsed(g, p) {
			committing = true
		}
	}
	if g.permits = left; committing {
		pm.pauseUntilCommitted(g)
	}
	return nil
}

// permitUsed tells the owner what it does not know yet about a permit that an attempt has taken. It reports whether the attempt
// waits for a commit.
func (pm *permitWaits) permitUsed(g *permitQueue, p grantedPermit) (committing bool) {
	g.noteDeclared(p.user.row) // the permit may have been asked for another attempt
	if p.standby {
		g.reports.settle(p, p.usedAt(pm.uptime))
		if !g.waits && g.failures == 0 && !g.hasStandbyPermits() {
			g.nextAt = 0
		}
	}
	g.reports.correct(p.usedAt(pm.uptime), limiterUseOf(p.user.row).Cost-p.cost)
	return p.user.state == attemptCommitting
}

// usedAt returns the time as of which the owner counts a permit that is used now.
func (p *grantedPermit) usedAt(uptime time.Duration) time.Time {
	if !p.standby {
		return p.granted
	}
	return p.granted.Add(max(StandbyLife-(p.expires-uptime), 0))
}

func (pm *permitWaits) pauseUntilCommitted(g *permitQueue) {
	g.committing++
	pm.whenCommitted(func() {
		g.committing--
		pm.planPermitQueue(g)
	})
}

// usePermit gives a permit to the oldest attempt of its rank for which a node has room.
func (pm *permitWaits) usePermit(g *permitQueue, p *grantedPermit) error {
	for p.user == nil {
		q, err := pm.oldestOfRank(g, p.rank)
		if q == nil {
			return err
		}
		served := false
		if admitted := pm.waiting.serving.admitted; q.disk == nil && admitted == 0 || pm.activities.hasRoom(q.work, q.options, admitted+1) {
			served, err = pm.serveWithPermit(q, p.rank, p)
		}
		if err == nil && q.permitQueue != nil && (!served || q.empty()) {
			err = pm.awaitSlot(q)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// serveWithPermit serves the oldest attempt of a rank. If that is no longer needed, the permit gets no user.
func (pm *permitWaits) serveWithPermit(q *activityQueue, r rank, p *grantedPermit) (served bool, err error) {
	if q.disk == nil {
		served = pm.waiting.serveFromMemory(q, q.memory.byRank[r], p)
	} else {
		served, err = pm.waiting.serveFromDisk(q, r, p)
	}
	if err != nil || !served {
		return false, err
	}
	pm.waiting.serving.served++
	q.served = pm.waiting.serving.served
	return true, pm.waiting.reorder(q)
}

// oldestOfRank returns the queue of a permit queue that has the oldest attempt of a rank, or nil. It leaves out those on standby.
func (pm *permitWaits) oldestOfRank(g *permitQueue, r rank) (oldest *activityQueue, err error) {
	var first ticket
	for _, q := range g.queues {
		if q.onStandby() {
			continue
		}
		t, err := pm.firstOfRank(q, r)
		if err != nil {
			return nil, err
		}
		if t != (ticket{}) && (oldest == nil || t.compare(first) < 0) {
			oldest, first = q, t
		}
	}
	return oldest, nil
}

// firstOfRank returns the ticket of a queue's oldest attempt of a rank. It is zero if there is none.
func (pm *permitWaits) firstOfRank(q *activityQueue, r rank) (ticket, error) {
	if q.disk != nil {
		k, _, err := pm.waiting.queues.disk.readKey(q.disk.id, r)
		return k.first, err
	}
	if k := q.memory.byRank[r]; k != nil {
		return k.waiting[0].ticket, nil
	}
	return ticket{}, nil
}

// tryWithPermit is [activities.tryDispatch] for an attempt whose turn it is. p is nil if it needs no permit.
func (pm *permitWaits) tryWithPermit(a *attempt, p *grantedPermit) bool {
	if p == nil {
		return pm.activities.tryDispatch(a)
	}
	if pm.takePermit(a, p); pm.activities.tryDispatch(a) || pm.activities.keepSuspect(a) {
		return true
	}
	a.permit, p.user = nil, nil
	return false
}

// takePermit does nothing if p is nil. The attempt's copy is the permit as the owner counts it after [permitWaits.permitUsed].
func (pm *permitWaits) takePermit(a *attempt, p *grantedPermit) {
	if p != nil {
		use := limiterUseOf(a.row)
		a.permit, p.user = &grantedPermit{cost: min(p.cost, use.Cost), granted: p.usedAt(pm.uptime), expires: pm.uptime + permitLife(use.Rates)}, a
	}
}

// renewPermit sends a suspect back to its queue if its permit has expired, and reports whether it has.
func (pm *permitWaits) renewPermit(a *attempt) bool {
	if a.permit == nil || a.permit.expires > pm.uptime {
		return false
	}
	pm.returnPermit(a)
	pm.activities.setState(a, attemptCommitting)
	a.refused = true
	pm.activities.dispatch(a)
	return true
}

// lacksPermit reports whether an attempt must go through a permit queue before it begins.
func (a *attempt) lacksPermit() bool { return a.permit == nil && limiterUseOf(a.row) != nil }

// returnPermit gives an attempt's permit back, if it has one. The attempt has certainly not begun.
func (pm *permitWaits) returnPermit(a *attempt) {
	if p := a.permit; p != nil {
		a.permit = nil
		pm.report(a, func(g *permitQueue) { g.reports.settle(*p, time.Time{}) })
	}
}

// dropPermits gives back the permits that a permit queue has kept.
func (g *permitQueue) dropPermits() {
	for _, p := range g.permits {
		g.reports.settle(p, time.Time{})
	}
	g.permits = nil
}
