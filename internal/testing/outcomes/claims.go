//go:build long

package outcomes

import (
	"errors"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// claims applies the rules of rewinds. Most read only the ledger, so they also judge a run that stays parked.
func (j judge) claims() {
	for _, f := range j.effects {
		if f.life == j.life() {
			if !j.wasRedone(f.Path) {
				j.replaced(f)
				j.refunded(f)
			}
			j.inSection(f)
		} else {
			j.claimed(f)
		}
	}
	for _, p := range j.parks {
		j.parkReason(p)
	}
}

// rewoundSince reports whether there were repairs since a life, and all were rewinds.
func (j judge) rewoundSince(life int) bool { return life < j.life() && !j.startedAnew(life, j.life()) }

// related reports whether two requests come from the same run of a block. The tries of a child have the same paths.
func (j judge) related(block string, a, b request) bool {
	owner := j.runs[a.instance]
	for owner.Parent != "" && !under(block, owner.job.Path) {
		owner = j.runs[owner.Parent]
	}
	return j.descends(b.instance, owner.ID)
}

// awaitedIn reports whether a block waits for a step inside it.
func (j judge) awaitedIn(block, path string) bool {
	for ; path != block; path = path[:strings.LastIndex(path, ".")] {
		if j.steps[path].has(leaving...) {
			return false
		}
	}
	return true
}

// replaced checks that a step does not act while the fallback that an earlier life has taken for it is in force.
func (j judge) replaced(f effect) {
	redone := slices.ContainsFunc(j.effects, func(e effect) bool { return e.Path == f.Path && e.life < f.life && e.void }) &&
		!j.failedBefore(f.Path)
	refused := slices.ContainsFunc(j.requests, func(q request) bool { return q.Path == f.Path && q.life < f.life && errors.Is(q.err, errRefused) })
	for _, block := range j.steps {
		branch := func(e effect) int {
			return slices.IndexFunc(block.Steps, func(s Step) bool { return under(e.Path, s.Path) })
		}
		// A hedge that is only slow acts beside its fallback, also without a rewind.
		prompt := slices.Equal(j.steps[f.Path].With, features{NoUndo}) && j.troubles == nil
		if redone || block.Do != Fallback && (block.Do != Hedge || !refused && !prompt) || branch(f) < 0 || !j.awaitedIn(block.Path, f.Path) {
			continue
		}
		for _, old := range j.effects {
			stands := j.rewoundSince(old.life) && (!old.void || old.voided == f.life) && !j.recalled(old, f.life)
			if branch(old) > branch(f) && (stands || block.Do == Hedge && j.together(f, old)) && j.related(block.Path, f.request, old.request) {
				j.complain(fallbackStands, "%s came after a rewind, and %s had replaced its step", f.receipt, old.receipt)
			}
		}
	}
}

// recalled reports whether a child that has booked an entry was undone before a life. That undo only reaches the
// services, so the entity still shows the entry.
func (j judge) recalled(f effect, life int) bool {
	booked := slices.ContainsFunc(j.booked, func(entry effect) bool { return entry.Path == f.Path })
	return booked && slices.ContainsFunc(j.requests, func(q request) bool {
		return q.undo && q.succeeded() && j.steps[q.Path].Do == Child && under(f.Path, q.Path) && f.life <= q.life && q.life < life
	})
}

// failedBefore reports whether no request of a step has succeeded in an earlier life.
func (j judge) failedBefore(path string) bool {
	return !j.steps[path].has(operations...) &&
		!slices.ContainsFunc(j.requests, func(q request) bool { return q.Path == path && !q.undo && q.life < j.life() && q.succeeded() })
}

// together reports whether a rewind has started a step of a hedge and its fallback, without the time between them.
func (j judge) together(f, fallback effect) bool {
	s := j.steps[f.Path]
	mayWait := s.has(Held, Limited, Retry, RetryWith, Stubborn, Lengthy, Hangs) ||
		slices.Contains(j.met, Crowded) || j.delayed(j.began, f.at)
	return fallback.life == f.life && j.rewoundSince(0) && j.failedBefore(f.Path) && !s.has(AnswerLost, Panics, Twice) && !mayWait && fallback.from.Sub(f.from).Abs() < shortLimit/4
}

// refunded checks that no step of a block acts after an earlier life has refunded that block by hand.
func (j judge) refunded(f effect) {
	for _, q := range j.requests {
		if j.steps[q.Path].Do == Refunding && under(f.Path, q.Path) && j.rewoundSince(q.life) && j.descends(f.instance, q.instance) && j.awaitedIn(q.Path, f.Path) {
			j.complain(refundStands, "%s came after a rewind, and %s was refunded", f.receipt, q.Path)
		}
	}
}

// inSection checks that no activity acts under a lock that has ended with an earlier life. Its input has the time of
// the lock.
func (j judge) inSection(f effect) {
	for _, q := range j.requests {
		if j.steps[f.Path].has(Locked) && q.Path == f.Path && q.Time == f.Time && j.rewoundSince(q.life) {
			j.complain(lockIsExclusive, "%s came after its section had ended", f.receipt)
		}
	}
}

// claimed checks that a run which has ended again still knows of an old effect that is in force.
func (j judge) claimed(f effect) {
	r := j.runs[f.instance]
	if f.void || !j.rewoundSince(f.life) || r.life != j.life() || byForce.excuses(r.Status == history.Terminated) || j.unreported(r, f.Path) {
		return
	}
	if saw := r.seen[f.Path]; saw == nil || !saw.mayHaveActed() {
		j.complain(effectIsClaimed, "%s is in force, and after the rewind %s saw %+v", f.receipt, r.ID, saw)
	}
}

// parkReason checks that a parked run names a step, and that an activity which it calls completed has succeeded.
func (j judge) parkReason(p park) {
	named := slices.DeleteFunc(slices.Clone(p.plan.Steps), func(s history.PlannedStep) bool { return s.Fate != history.FateDecide })
	if len(named) == 0 {
		j.complain(parkHasReason, "%s has parked, and no step needs a decision", p.instance)
	}
	for _, s := range named {
		if s.Kind != history.StepActivity && s.Kind != history.StepLocal || s.Reason == history.ReasonOvertaken || callsNoService(s.Name) {
			continue
		}
		if s.Before == history.WasFailed || s.Before == history.WasCanceled { // it is to stay so, and says nothing of an effect
			continue
		}
		path, known := pathOf(programOf(j.program.Steps[0].Path), s.Name)
		acted := slices.ContainsFunc(j.requests, func(q request) bool { return (!known || q.Path == path) && q.life < j.life() && q.succeeded() })
		if !acted && !countsAsBegun.excuses(s.Before == history.WasUnknown) {
			j.complain(parkHasReason, "%s has parked for %s, which is %s and has not acted", p.instance, s.Name, s.Before)
		}
	}
}

// callsNoService reports whether the ledger knows nothing of an activity.
func callsNoService(name string) bool { return name == apologize.Name() || name == dawdle.Name() }

// keptFailure reports whether the operator has chosen not to run a step again. It then fails as it has ended before:
// canceled by a limit that is gone, or with an unknown outcome.
func (j judge) keptFailure(s Step) bool {
	return slices.ContainsFunc(j.keptFailures, func(step string) bool {
		path, known := pathOf(programOf(s.Path), step)
		return path == s.Path || !known
	})
}
