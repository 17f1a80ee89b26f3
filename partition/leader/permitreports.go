package leader

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// permitReports is what the owner of a limiter has yet to hear about attempts. It is only in memory: what a leader
// has not sent when its leadership ends is lost.
type permitReports struct {
	more    int64            // units that were spent beyond the permits
	less    []CostCorrection // one for each batch of permits
	settled []SettledPermit
	rates   bool // the rates of the permit queue have changed
	// hold ends at closedUntil, by the loop's uptime.
	hold        *HoldRequest
	closedUntil time.Duration
}

func (r *permitReports) empty() bool {
	return r.more == 0 && len(r.less)+len(r.settled) == 0 && r.hold == nil && !r.rates
}

// correct notes that so many units more were spent than were granted at a time.
func (r *permitReports) correct(granted time.Time, units int64) {
	if units >= 0 {
		r.more = min(r.more+units, history.MaxQuotaAmount)
		return
	}
	i := slices.IndexFunc(r.less, func(c CostCorrection) bool { return c.Granted.Equal(granted) })
	switch {
	case i >= 0:
		r.less[i].Units = max(r.less[i].Units+units, -history.MaxQuotaAmount)
	case !granted.IsZero() && len(r.less) < MaxPermitCorrections-1: // otherwise the units stay counted, which is safe
		r.less = append(r.less, CostCorrection{Granted: granted, Units: units})
	}
}

// settle notes when a standby permit was used or, with the zero time, that a permit will never be.
func (r *permitReports) settle(p grantedPermit, used time.Time) {
	if len(r.settled) < maxSettledPermits { // otherwise it stays counted, which is safe
		r.settled = append(r.settled, SettledPermit{Granted: p.granted, Cost: p.cost, Standby: p.standby, Used: used})
	}
}

// close keeps the hold that ends last.
func (r *permitReports) close(hold *HoldRequest, until time.Duration) {
	if until > r.closedUntil {
		r.hold, r.closedUntil = hold, until
	}
}

// repeat adds what a call has carried that may not have arrived, as far as it is safe to count twice.
func (r *permitReports) repeat(sent permitReports) {
	r.correct(time.Time{}, sent.more)
	r.close(sent.hold, sent.closedUntil)
	r.rates = r.rates || sent.rates
}

func (r *permitReports) addTo(call *PermitCall, uptime time.Duration) {
	if call.Settled, call.Corrections = r.settled, r.less; r.more > 0 {
		call.Corrections = append(call.Corrections, CostCorrection{Units: r.more})
	}
	if r.closedUntil > uptime {
		call.Hold = &HoldRequest{For: r.closedUntil - uptime, Instance: r.hold.Instance, Reason: r.hold.Reason}
	}
}

// report lets fn add to the reports of an attempt's permit queue.
func (pm *permitWaits) report(a *attempt, fn func(*permitQueue)) {
	g := pm.permitQueueOf(queueKeyOf(a.id.Hub, a.row).permitKey())
	fn(g)
	pm.planPermitQueue(g)
}

// tellLimiter passes on what an attempt has said at its end. spent and f may be nil.
func (pm *permitWaits) tellLimiter(a *attempt, spent *int64, f *history.Failure) {
	use := limiterUseOf(a.row)
	if use == nil {
		return
	}
	if spent != nil && *spent >= 0 {
		var granted time.Time // stays zero if an earlier leader has got the permit
		if a.permit != nil {
			granted = a.permit.granted
		}
		pm.report(a, func(g *permitQueue) { g.reports.correct(granted, min(*spent, history.MaxQuotaAmount)-use.Cost) })
	}
	if d := min(f.HoldAll(), MaxActivityHold); d > 0 {
		reason := strings.ToValidUTF8(history.Shorten(cmp.Or(f.Text(), f.Type), 200), "\uFFFD")
		pm.report(a, func(g *permitQueue) {
			g.dropPermits()
			g.reports.close(&HoldRequest{Instance: a.id.Instance, Reason: reason}, pm.uptime+d)
			g.holdCall = pm.queues.calls + 1
		})
	}
}

// permitQueueView is what readers know of a permit queue: its newest answer, or why it has got none. It is never changed.
type permitQueueView struct {
	rates   *history.Rates
	hold    *history.Hold
	problem string
}

// describePermit completes the cause of an activity that does not run, if it waits for its limiter.
func (rd *readers) describePermit(hub history.TaskHub, c *history.Cause, a *partition.Activity) {
	use := limiterUseOf(a)
	if use == nil {
		return
	}
	stored, _ := rd.permitQueues.Load(permitKey{hub, use.Limiter, use.Key})
	view, _ := stored.(permitQueueView)
	if h := view.hold; h != nil && isPast(h.Until, rd.cfg.Clock()) {
		view.hold = nil
	}
	if c.State == "" || c.State == history.ActivityQueued && view.hold != nil {
		c.State, c.Reason = history.ActivityNeedsPermit, view.problem
		c.Limiter = &history.LimiterWait{Limiter: use.Limiter, Key: use.Key, Rates: *cmp.Or(view.rates, &use.Rates), Hold: view.hold}
	}
}
