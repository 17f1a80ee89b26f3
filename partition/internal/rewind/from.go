package rewind

import (
	"slices"
	"strconv"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// chosenWay returns the way to what [history.Guard].From names. After an error, only its point counts.
func (p *Past) chosenWay(o Options) (Way, error) {
	s, err := p.pointOf(o.Guard)
	if err != nil && len(p.stepsAt(o.Guard)) > 0 {
		return Way{}, err
	} else if err != nil {
		if name := p.runningActivity(); name != "" && o.Guard.Pick == history.PickRelease { // only its outcome names its release
			return Way{}, Refuse(history.ObjectionFrom, "%q may be running in release %q; try again when the code has its outcome; or name the step with --from", name, o.Guard.From)
		}
		return Way{point: history.PointMissing}, err
	}
	failures, _ := p.failures()
	if last := p.overcomeTries(p.wrapped(failures))[s[0]]; last != nil && o.Guard.Pick == "" { // naming a failure allows no new key
		return Way{}, Refuse(history.ObjectionFrom, "step %d has failed, but its retry has succeeded; to run that again with new keys, use --from %d", s.number(), last.ID)
	} else if last != nil {
		s = step{last}
	}
	w, ok := p.wayTo(s)
	switch {
	case len(o.Held) > 0:
		return Way{}, Refuse(history.ObjectionFrom, "it holds work back after a rewind, so it can only go on from there")
	case !ok && w.from != nil:
		return Way{}, Refuse(history.ObjectionFrom, "it is a fork, and its original has asked for step %d; fork it from that step instead", s.number())
	case !ok:
		return Way{}, Refuse(history.ObjectionFrom, "step %d is its deadline, or a wait that has not expired; name another step; or restart it", s.number())
	case w.anew && o.FailuresOnly:
		return Way{}, ErrOnlyFailures
	}
	return w, nil
}

// ErrOnlyFailures is the objection with [Options].FailuresOnly.
var ErrOnlyFailures = Refuse(history.ObjectionFrom, "only a failed run can go back, and only to a failure, until the cluster has format level %d", history.RerunLevel)

// pointOf returns the step that [history.Guard].From names.
func (p *Past) pointOf(g *history.Guard) (step, error) {
	switch found := p.stepsAt(g); {
	case len(found) == 0 && g.Pick == history.PickRelease:
		return nil, Refuse(history.ObjectionFrom, "release %q has run none of its steps; %s", g.From, history.OutOfReach)
	case len(found) == 0:
		return nil, Refuse(history.ObjectionFrom, "it has no step %q to go back to; %s", g.From, history.OutOfReach)
	case g.Pick == history.PickLast:
		return found[len(found)-1], nil
	case g.Pick != "" || len(found) == 1:
		return found[0], nil
	default:
		return nil, Refuse(history.ObjectionFrom, "%d of its steps are called %q; give the number of one; or use --from-first or --from-last", len(found), g.From)
	}
}

// stepsAt returns all steps that [history.Guard].From may mean. A plain name means those that have failed, if there are any.
func (p *Past) stepsAt(g *history.Guard) []step {
	all := p.steps()
	if g.Pick == history.PickChild {
		children := p.Children()
		i := slices.IndexFunc(children, func(d *Decision) bool { return string(childOf(d)) == g.From })
		return slices.DeleteFunc(all, func(s step) bool { return i < 0 || s[0] != children[i] })
	}
	if g.Pick == history.PickRelease {
		return slices.DeleteFunc(all, func(s step) bool {
			return !slices.ContainsFunc(s, func(d *Decision) bool { return p.hasRun(g.From, d) })
		})
	}
	if number, err := strconv.ParseInt(strings.TrimPrefix(g.From, "#"), 10, 32); err == nil && g.Pick == "" {
		if i := slices.IndexFunc(all, func(s step) bool { return slices.Contains(s, p.Decisions[int32(number)]) }); i >= 0 {
			return all[i : i+1]
		}
	}
	failures, _ := p.failures()
	overcome := p.overcomeTries(p.wrapped(failures)) // these stay failed
	all = slices.DeleteFunc(all, func(s step) bool { return s.name() != g.From || overcome[s[0]] != nil || s.whole().last() != s.last() })
	failed := slices.DeleteFunc(slices.Clone(all), func(s step) bool {
		w, ok := p.wayTo(s)
		return !ok || w.anew
	})
	if g.Pick == "" && len(failed) > 0 {
		return failed
	}
	return all
}

// runningActivity returns the name of an activity, local or not, for which a run that has not ended waits; or "".
func (p *Past) runningActivity() string {
	if p.End.Status.Ended() {
		return ""
	}
	for _, d := range p.InDecidedOrder() {
		if d.Body.Kind() == history.KindTaskScheduled && d.IsOpen(int64(len(p.Rows))) {
			return d.Name()
		}
	}
	_, name := p.openLocal()
	return name
}

// hasRun reports whether a release has run an activity, local or not. A child has steps of its own.
func (p *Past) hasRun(release string, d *Decision) bool {
	named := p.Rows[d.Row][0]
	switch {
	case d.Body.Kind() == history.KindLocalTaskRun && p.OnlyRelease == release:
		return true
	case d.Body.Kind() == history.KindLocalTaskRun:
	case d.Outcome == nil, childOf(d) != "":
		return false
	case slices.ContainsFunc(history.AttemptsIn(d.Outcome.Body), func(a history.Attempt) bool { return a.Release == release }):
		return true
	default:
		named = *d.Outcome
	}
	note, err := named.Note()
	return err == nil && slices.Contains(note.Releases, release)
}

// wayTo returns the way to a step. If that has failed or expired, the code gets another outcome; a step that a time limit
// has canceled stands for that limit. For any other step, the code goes back to before it has asked.
func (p *Past) wayTo(s step) (w Way, ok bool) {
	d := s.whole().last()
	if limit := p.expired[max(d.CanceledRow, d.askedRow)]; limit != nil && d.IsWork() && !d.Failed() && !d.HasResult() {
		d = limit
	}
	switch {
	case d.hasExpired() && !d.Body.(*history.TimerCreated).FireAt.Equal(p.deadline):
		w.Cut = d.OutcomeRow
	case d.Body.Kind() == history.KindTimerCreated:
		return w, false
	case d.Failed(), d.Local != nil && !d.HasResult():
		w.Cut = p.failedIn(d)
	case d.keyed != nil:
		d, w.anew, w.Cut = s.whole()[0], true, d.keyed.row
	default:
		d, w.anew, w.Cut = s[0], true, s.first().Row
	}
	w.point, w.from = history.PointChosen, d
	return w, w.Cut >= p.forkedIn
}

// hasExpired reports whether a decision is a timer of the code that has fired.
func (d *Decision) hasExpired() bool {
	timer, ok := d.Body.(*history.TimerCreated)
	return ok && timer.Step == nil && d.Outcome != nil
}

// timeoutCode is that of the authoring API's ErrTimeout.
const timeoutCode = "reprise.timeout"

// timedOut reports whether the final error wraps a timeout.
func (p *Past) timedOut() bool {
	for f := range p.End.Failure.All() {
		if f.Code == timeoutCode {
			return true
		}
	}
	return false
}
