//go:build long

package outcomes

import (
	"slices"
	"time"
)

// The rules of this file and those about blocks read the times of the code. A repair mixes old and new times, so
// they judge the first life.

const (
	// prompt is the time in which a healthy cluster passes something on, also if its nodes are far apart.
	prompt = 800 * time.Millisecond
	// clockLag is how far local activities may leave the clock of the code behind.
	clockLag = 10*time.Millisecond + rounding
	// rounding is what a stored time may lack.
	rounding = time.Millisecond
)

// timer checks the length of sleeps and time limits.
func (j judge) timer(r run, s Step, saw *sight) {
	took, least := saw.To.Sub(saw.From), time.Duration(0)
	switch {
	case saw.open():
		return
	case s.Do == Sleep && !saw.is(failed):
		least = lag / 2
	case s.has(Within, Impatient) && !s.has(Local) && s.Steps == nil && saw.is(timedOut) && !saw.Canceled:
		least = shortLimit
	}
	if took+rounding < least || s.Do == Sleep && j.oversleeps(s, saw) {
		j.complain(timerKeepsTime, "%s of %s took %v, and saw %+v", s.Path, r.ID, took, saw)
	}
}

// sleepAfterLocal checks a sleep by the clock of the services, because that of the code stands still in a local activity.
func (j judge) sleepAfterLocal(r run, s Step, saw *sight) {
	i := slices.IndexFunc(r.job.Steps, func(top Step) bool { return top.Path == s.Path })
	if s.Do != Sleep || saw.open() || saw.is(failed) || i < 1 || !r.job.Steps[i-1].has(Local) {
		return
	}
	before := r.job.Steps[i-1]
	if got := r.seen[before.Path]; before.has(attemptLimits...) && (got == nil || got.open() || got.is(failed)) {
		return // the code may have gone on after a timeout, before any request has reached the service
	}
	all := j.requestsOf(r, before)
	endedBefore := func(q request) bool { return saw.To.Sub(q.to)+clockLag >= lag/2 }
	if len(all) > 0 && !slices.ContainsFunc(all, endedBefore) {
		j.complain(timerKeepsTime, "%s of %s ended %v after the local activity before it", s.Path, r.ID, saw.To.Sub(all[0].to))
	}
}

// oversleeps reports whether a sleep has ended later than it should.
func (j judge) oversleeps(s Step, saw *sight) bool {
	latest := saw.From.Add(lag/2 + prompt)
	leftAsleep := !saw.BlockReturned.IsZero() && saw.BlockReturned.Before(latest)
	return saw.To.After(latest) && !j.steps.around(s.Path, Select) && // a Select also waits for its losers
		!j.delayed(saw.From, saw.To) && !endsWithBlock.excuses(leftAsleep && saw.is(canceled))
}

// undoOrder checks that the undo of a step begins before those of the older steps of its saga.
func (j judge) undoOrder() {
	for i, second := range j.undoing {
		for _, first := range j.undoing[:i] {
			seen := j.runs[first.instance].seen
			a, b := seen[first.path], seen[second.path]
			if first.instance == second.instance && a != nil && b != nil && a.Saga == b.Saga && a.Place < b.Place && !a.TakenBack && !b.TakenBack {
				j.complain(newestUndoneFirst, "%s has undone %s before %s", first.instance, first.path, second.path)
			}
		}
	}
}

// holds checks that a limiter grants nothing while an operator holds it.
func (j judge) holds() {
	for _, q := range j.requests {
		if early := j.began.Add(holdTime).Sub(q.from); j.steps[q.Path].has(Held) && !q.undo && early > rounding {
			j.complain(rateIsKept, "%s began %v before the end of the hold", q.Path, early)
		}
	}
}

// cancellation checks that an acknowledged cancellation reaches the code before later outcomes, and then its functions.
func (j judge) cancellation(r run, s Step, saw *sight) {
	if j.canceled.IsZero() || r.ID != j.root || j.steps.around(s.Path, Shielded) {
		return
	}
	waited := s.has(futures...) && s.Do != Event && !saw.open() && !saw.is(failed) // for something that came later
	if waited && saw.From.After(j.canceled) && !saw.Canceled && !onlyInWaits.excuses(s.has(Local)) {
		j.complain(cancelArrives, "%s began %v after the cancellation, and saw %+v", s.Path, saw.From.Sub(j.canceled), saw)
	}
	if r.Completed.After(j.canceled.Add(prompt)) && j.runsOn(r, s, j.canceled) {
		j.complain(cancelArrives, "the context of %s has outlasted the cancellation", s.Path)
	}
}

// runsOn reports whether a function of a step still had its context well after a time.
func (j judge) runsOn(r run, s Step, after time.Time) bool {
	return slices.ContainsFunc(j.requestsOf(r, s), func(q request) bool {
		return !q.canceled && q.to.After(after.Add(prompt)) && !j.delayed(q.from, q.to) && !j.delayed(after, q.to)
	})
}

// requestsOf returns the requests of a step, without those of its undo.
func (j judge) requestsOf(r run, s Step) []request {
	return slices.DeleteFunc(slices.Clone(j.requests), func(q request) bool { return q.undo || q.Path != s.Path || q.instance != r.ID })
}
