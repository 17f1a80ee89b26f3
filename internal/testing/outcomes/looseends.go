//go:build long

package outcomes

import (
	"errors"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// looseEnds checks that a run names what its code has left undone without looking, and raises no false alarm.
func (j judge) looseEnds(r run) {
	named := func(cause history.CheckCause) bool {
		return slices.ContainsFunc(r.ToCheck, func(s history.StepToCheck) bool { return s.Cause == cause })
	}
	if named(history.UnseenFailure) && !j.program.has(Forgotten, Select, Hedge) {
		j.complain(alarmHasReason, "the code has awaited each step, and the status of %s names %v", r.ID, r.ToCheck)
	}
	var unseen []string
	for _, s := range flat(j.program.Steps) {
		switch saw := r.seen[s.Path]; {
		case saw == nil:
		case j.failedUnseen(r, s, saw):
			unseen = append(unseen, s.Path)
		case refusedApology(r, s, saw) && !named(history.Unfinished):
			j.complain(endIsNotQuiet, "a cancellation has refused the apology for %s, and the status of %s names %v", s.Path, r.ID, r.ToCheck)
		}
	}
	if len(r.ToCheck) < min(len(unseen), history.MaxToCheck) {
		j.complain(endIsNotQuiet, "%v have failed unseen, and the status of %s names %v", unseen, r.ID, r.ToCheck)
	}
}

// failedUnseen reports whether a service has refused a step that nobody has awaited, although all around it has succeeded.
func (j judge) failedUnseen(r run, s Step, saw *sight) bool {
	all := j.requestsOf(r, s)
	return s.has(Forgotten) && saw.Unseen && len(all) > 0 && j.amidSuccess(r, s) &&
		!slices.ContainsFunc(all, func(q request) bool { return !errors.Is(q.err, errRefused) })
}

// refusedApology reports whether the function of a run has got its cancellation, and has then tried to apologize.
func refusedApology(r run, s Step, saw *sight) bool {
	own := slices.ContainsFunc(r.job.Steps, func(top Step) bool { return top.Path == s.Path })
	return own && s.has(Apologizes) && s.has(Sleep, Event, Charge) && !s.has(Caught, Within, Scoped, Shielded, Locked) && saw.Canceled && saw.is(canceled)
}
