package gateway

import (
	"cmp"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/slots"
	"github.com/reprise-run/reprise/cluster/internal/quota"
	"github.com/reprise-run/reprise/history"
)

// The limits of a worker's activities go with its slots: a side connection with a third of the slots has a third of
// each limit, and the main connection has the rest. Every node computes the shares from the worker's offer, so a share
// is lent, and comes back, with the same notes as the slots. All functions of a link here need the gateway's mu.

const (
	// DividedLimitsLevel is the format level from which a worker with limits lends slots. An older node would let its
	// connection use the whole limit.
	DividedLimitsLevel = 8
	// lendPatience is for how long after an offer a main connection leaves unused what it is about to lend. Otherwise a
	// backlog would never leave it free. Attempts that take longer gain little from a side connection.
	lendPatience = 2 * time.Second
)

// activityLimit is the limits of one activity of a worker, and what one connection uses of that per worker.
type activityLimit struct {
	perWorker, perCluster quota.Limit
	quota.Usage
}

func newActivityLimit(l history.ActivityLimits) *activityLimit {
	return &activityLimit{perWorker: quota.Limit(l.PerWorker), perCluster: quota.Limit(l.PerCluster)}
}

func checkLimits(all map[string]history.ActivityLimits) error {
	for name, limits := range all {
		for _, l := range []history.ActivityLimit{limits.PerWorker, limits.PerCluster} {
			if l.AtOnce < 0 || l.Count < 0 || l.Per < 0 || l.Count > 0 != (l.Per > 0) {
				return fmt.Errorf("the worker's limits of activity %.64q are invalid: %+v", name, l)
			}
		}
	}
	return nil
}

// sideShare returns the share of a side connection with n of all slots. False means that the activity stays off that
// connection: its limit is too small to divide, or it has two, whose shares might end up at different nodes.
func (a *activityLimit) sideShare(n, all int) (_ quota.Share, runs bool) {
	if n == 0 || a.perWorker != (quota.Limit{}) && a.perCluster != (quota.Limit{}) {
		return quota.Share{}, false
	}
	if l := cmp.Or(a.perWorker, a.perCluster); l.Starves(l.Fraction(n, all)) {
		return quota.Share{}, false
	}
	return a.perWorker.Fraction(n, all), true
}

// shareOf returns the connection's share of a limit per worker, and whether it runs the activity.
func (l *link) shareOf(a *activityLimit) (_ quota.Share, runs bool) {
	all := l.worker.Limits[history.ActivityWork]
	if l.isSide {
		return a.sideShare(l.slots(), all)
	}
	share := a.perWorker.Whole()
	for _, s := range l.worker.Go.Sides {
		lent, _ := a.sideShare(max(s.Slots, l.lent[s.ID]), max(all, 1))
		share = share.Minus(lent)
	}
	return share, true
}

// limitRefuses is [link.refuses] for the limit of an activity.
func (l *link) limitRefuses(a *activityLimit, now time.Time) (_ Refusal, wait time.Duration) {
	share, runs := l.shareOf(a)
	if !runs {
		return Full, 0
	}
	var unused quota.Share
	patience := l.offered.Add(lendPatience).Sub(now)
	if patience > 0 {
		unused, _ = a.sideShare(l.owed, l.worker.Limits[history.ActivityWork])
	}
	ok, wait := a.AdmitsBeside(a.perWorker, share, unused, now)
	switch {
	case ok:
		return 0, 0
	case unused != quota.Share{}:
		return Limited, min(cmp.Or(wait, patience), patience)
	}
	return Limited, wait
}

// keepsEnoughSlots reports whether the activities that stay on the main connection can still reach their limits after
// it has lent n slots.
func (l *link) keepsEnoughSlots(n int) bool {
	all, left := l.worker.Limits[history.ActivityWork], l.slots()-n
	for _, a := range l.room.limits {
		if _, runs := a.sideShare(n, all); !runs && cmp.Or(a.perWorker.AtOnce, a.perCluster.AtOnce, all) > left-slots.Reserve(left) {
			return false
		}
	}
	return true
}

// giveUpShares takes the tokens that go with n slots from the main connection. It reports false, and takes none, if a
// part of those shares is in use. The side connection begins with these tokens.
func (l *link) giveUpShares(n int, now time.Time) bool {
	all := l.worker.Limits[history.ActivityWork]
	for _, a := range l.room.limits {
		share, _ := l.shareOf(a)
		if part, runs := a.sideShare(n, all); runs && !a.Leaves(a.perWorker, share, part, now) {
			return false
		}
	}
	for _, a := range l.room.limits {
		part, _ := a.sideShare(n, all)
		a.Tokens -= float64(part.Count)
	}
	return true
}

// refillRates adds the tokens that a main connection has earned, and reports whether it has all. Call it before an
// offer changes the shares: a share comes back without tokens, because its side connection may have spent them.
func (l *link) refillRates(now time.Time) (full bool) {
	full = true
	for _, a := range l.room.limits {
		share, _ := l.shareOf(a)
		a.Refill(a.perWorker, share, now)
		full = full && (share.Count == 0 || a.Tokens >= float64(share.Count))
	}
	return full
}
