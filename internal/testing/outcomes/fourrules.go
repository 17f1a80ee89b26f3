//go:build long

package outcomes

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
)

// fourRules judges the runs that have the four rules. The order of messages is in ballot.go, and sections are in transfer.go.
func (j judge) fourRules() {
	eachSight := func(rule func(run, Step, *sight)) {
		j.eachSight(func(r run, s Step, saw *sight) {
			if j.owesFourRules(r) {
				rule(r, s, saw)
			}
		})
	}
	eachSight(j.ownCancellation)
	eachSight(j.admitsEffect)
	if j.life() > 0 {
		return
	}
	eachSight(j.realOutcome)
	eachSight(j.blockEnd)
	eachSight(j.owedWork)
	for _, id := range slices.Sorted(maps.Keys(j.runs)) {
		switch r := j.runs[id]; {
		case !j.owesFourRules(r):
		case byForce.excuses(r.Status == history.Terminated):
			j.namesOpenCalls(r)
		default:
			j.nothingAfter(r, r.job.Path, r.Completed, blockWaits)
			j.namesDoubts(r)
			j.looseEnds(r)
		}
	}
}

// admitsEffect checks that a call with an effect has succeeded, or says that its outcome is unknown. That of an
// operation is always known.
func (j judge) admitsEffect(r run, s Step, saw *sight) {
	if !saw.is(failed) || saw.Unseen || s.has(services...) && saw.is(unknownOutcome|panicked) {
		return
	}
	for _, f := range j.effects {
		if f.Path == s.Path && f.instance == r.ID && f.life == j.life() {
			j.complain(callTellsOutcome, "%s exists, and %s saw: %s", f.receipt, r.ID, saw.Error)
		}
	}
}

// realOutcome checks that a call waits for its function, and that a cancellation hides no success.
func (j judge) realOutcome(r run, s Step, saw *sight) {
	all := j.requestsOf(r, s)
	if saw.open() || len(all) == 0 {
		return
	}
	j.nothingAfter(r, s.Path, saw.To, callTellsOutcome)
	last := all[len(all)-1]
	if last.err == nil && saw.is(failed) && !askedFor.excuses(s.has(attemptLimits...)) && !canceledCodec.excuses(saw.is(badPayload)) &&
		!countsAsBegun.excuses(j.hostLost(saw.From, saw.To) || j.isSlowLocal(last)) && !pastGrace.excuses(outlastsGrace(saw.From, saw.To)) {
		j.complain(callTellsOutcome, "the function of %s has succeeded, and %s saw: %s", s.Path, r.ID, saw.Error)
	}
}

// nothingAfter checks that no step of a block acts after a time of the code. That clock stands still in a local activity.
func (j judge) nothingAfter(r run, block string, end time.Time, rule Rule) {
	for _, f := range j.effects {
		if under(f.Path, block) && j.descends(f.instance, r.ID) && f.at.After(end.Add(rounding)) && !j.steps[f.Path].has(Local) &&
			!pastGrace.excuses(outlastsGrace(f.from, f.at)) && !successAtOnce.excuses(j.overtaken(f)) {
			j.complain(rule, "%s came %v after the end of %s in %s", f.receipt, f.at.Sub(end), block, r.ID)
		}
	}
}

// blockEnd checks that the code and the effects of a block end with it, and that a failing saga cancels its steps.
func (j judge) blockEnd(r run, s Step, saw *sight) {
	if !saw.GivenUp.IsZero() && !j.steps.around(s.Path, Shielded) && j.runsOn(r, s, saw.GivenUp) {
		j.complain(blockWaits, "the saga of %s has failed, and has not canceled it", s.Path)
	}
	if saw.Ended == 0 || !s.has(Within, Scoped, Shielded, Parallel, Race, Select) && (s.Do != Child || saw.Unseen) {
		return
	}
	j.nothingAfter(r, s.Path, saw.To, blockWaits)
	for _, inner := range flat(s.Steps) {
		if in := r.seen[inner.Path]; in != nil && (in.Ended == 0 || in.Ended > saw.Ended) {
			j.complain(blockWaits, "the code of %s ran after the end of %s in %s", inner.Path, s.Path, r.ID)
		}
	}
}

// amidSuccess reports whether all blocks around a step have succeeded, and none of them cancels work.
func (j judge) amidSuccess(r run, s Step) bool {
	if r.ID != j.root || r.Status != history.Completed || slices.Contains(j.met, Cancel) || j.steps.around(s.Path, Within, Impatient, Race, Select, Background) {
		return false
	}
	for path, outer := range r.seen {
		if under(s.Path, path) && j.steps[path].Steps != nil && (outer.is(failed) || outer.open()) {
			return false
		}
	}
	return true
}

// owedWork checks that blocks which succeed let begun calls finish, and the work of the updates that they have accepted.
func (j judge) owedWork(r run, s Step, saw *sight) {
	if !j.amidSuccess(r, s) {
		return
	}
	if len(j.requestsOf(r, s)) > 0 && saw.is(canceled) && !s.has(attemptLimits...) && !tenMinutes.excuses(saw.Overdue) {
		j.complain(owedIsFinished, "%s had begun, and nothing around it has failed: %s", s.Path, saw.Error)
	}
	if s.Do != Handler || j.replies[s.Path] == nil {
		return
	}
	for _, next := range s.Steps {
		if !next.has(Charge, Debit, Mail, Sleep) || j.allowed(next.Path)&^canceled != 0 {
			break
		}
		if next.Do != Sleep && !slices.ContainsFunc(j.effects, func(f effect) bool { return f.Path == next.Path }) {
			j.complain(owedIsFinished, "the update %s was answered, and %s has no effect", s.Path, next.Path)
		}
	}
}

// namesDoubts checks that the status names as many steps as have an effect in force that the code cannot count on.
func (j judge) namesDoubts(r run) {
	doubts := map[string]bool{}
	for _, f := range j.effects {
		saw, all := r.seen[f.Path], j.requestsOf(r, j.steps[f.Path])
		if f.void || f.instance != r.ID || saw == nil || len(all) == 0 || inBackground.excuses(saw.Saga == "" && j.steps.around(f.Path, Background)) {
			continue
		}
		block := f.Path[:strings.LastIndex(f.Path, ".")]
		lostRace := saw.Unseen && j.steps[block].Do == Select && !r.seen[block].open() && !r.seen[block].Canceled &&
			!slices.ContainsFunc(all, func(q request) bool { return !q.canceled })
		if saw.is(unknownOutcome) && !saw.Unseen || saw.SagaFailed || lostRace {
			doubts[f.Path] = true
		}
	}
	if named := r.ToCheck; len(named) < len(doubts) {
		j.complain(doubtIsNamed, "%v are in force, and the status of %s names %v", slices.Sorted(maps.Keys(doubts)), r.ID, named)
	}
}

// namesOpenCalls checks that a terminated run names as many steps as were running at its end, and have an effect.
func (j judge) namesOpenCalls(r run) {
	open := map[string]bool{}
	for _, f := range j.effects {
		running := slices.ContainsFunc(j.requestsOf(r, j.steps[f.Path]), func(q request) bool {
			return q.number == f.number && q.from.Before(r.Completed) && q.to.After(r.Completed)
		})
		if running && !f.void && f.instance == r.ID && !inBackground.excuses(j.steps.around(f.Path, Background)) &&
			!successAtOnce.excuses(j.overtaken(f)) {
			open[f.Path] = true
		}
	}
	if named := r.ToCheck; len(named) < min(len(open), 20) {
		j.complain(doubtIsNamed, "%v were running at the termination, and the status of %s names %v", slices.Sorted(maps.Keys(open)), r.ID, named)
	}
}

// ownCancellation checks that no step takes the end of a scope around it for its own timeout, or the reverse.
func (j judge) ownCancellation(r run, s Step, saw *sight) {
	limited := slices.ContainsFunc(flat([]Step{s}), func(s Step) bool { return s.has(Within, Impatient) || s.has(attemptLimits...) })
	switch {
	case saw.is(timedOut) && !limited:
		j.complain(cancelHasScope, "%s of %s has no time limit, and saw: %s", s.Path, r.ID, saw.Error)
	case s.Do == Silence && !saw.open() && !saw.is(failed) && j.life() == 0 && saw.To.Sub(saw.From)+rounding < lag:
		j.complain(cancelHasScope, "%s of %s took %v of silence for consent", s.Path, r.ID, saw.To.Sub(saw.From))
	case s.has(Within, Impatient) && s.Steps == nil && saw.is(canceled) && !saw.Canceled && !j.steps.around(s.Path, leaving...) && !j.keptFailure(s):
		j.complain(cancelHasScope, "the scope of %s in %s is not canceled, and it saw: %s", s.Path, r.ID, saw.Error)
	}
}
