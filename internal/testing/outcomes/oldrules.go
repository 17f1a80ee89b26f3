//go:build long

package outcomes

import (
	"slices"
	"time"
)

// upgrade deploys code whose new runs have today's rules, while the programs begin.
func (r *trial) upgrade() {
	pause(r.ctx, lag)
	r.mu.Lock()
	r.oldRules = false
	r.mu.Unlock()
	r.restart(Stop, r.codeHosts()...)
	r.upgraded.Store(new(time.Now()))
}

// mayHaveTodaysRules reports whether any run of a case with these settings may.
func mayHaveTodaysRules(with features) bool {
	return !slices.Contains(with, OldRules) || slices.Contains(with, Upgrade)
}

// noteRules is called at the beginning of each execution of a job, also in a replay.
//
//reprisevet:ignore no decision depends on it
func (o *order) noteRules(job string, old bool, began time.Time) {
	upgraded := o.upgraded.Load()
	wantsToday := !slices.Contains(o.with, OldRules) || upgraded != nil && began.After(*upgraded)
	if old && wantsToday || !old && !mayHaveTodaysRules(o.with) {
		o.complain(rulesStay, "an execution of %s began at %v; it has the old rules: %t", job, began, old)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if old && !slices.Contains(o.oldJobs, job) {
		o.oldJobs = append(o.oldJobs, job)
	}
}

// firstTurn is where an execution gets its rules. A rewind to before that turn gives it another one.
type firstTurn struct {
	execution string
	unixMicro int64
}

// checkRules is called after a step has succeeded.
//
//reprisevet:ignore no decision depends on it
func (c code) checkRules(turn firstTurn, s Step, old bool) {
	if !c.followsRecordedTurn(s) {
		return
	}
	if first, _ := c.trial.rules.LoadOrStore(turn, old); first != old {
		c.order(s.Path).complain(rulesStay, "%s has changed its rules before %s; it has the old ones now: %t", turn.execution, s.Path, old)
	}
}

// owesFourRules reports whether a run and its children have had today's rules throughout. Careless programs rely on
// those in any case, so with OldRules they show what the old rules get wrong.
func (j judge) owesFourRules(r run) bool {
	return slices.Contains(j.met, Careless) || !slices.ContainsFunc(j.oldJobs, func(job string) bool { return under(job, r.job.Path) })
}
