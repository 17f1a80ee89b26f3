package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
)

// Options are what a plan needs besides the history.
type Options struct {
	// Action is [history.Restart] or [history.Fork]; see anew.go. Empty: it is a rewind.
	Action history.Action
	Choice history.Undone
	Guard  *history.Guard // not nil
	// Below are the points in its children; see below.go.
	Below []history.ChildPoint
	// Followed is that of its own [history.ChildPoint]. The steps above it then count as later steps.
	Followed bool
	// KeepsCancellation is set if only the permission to repeat steps lets the run forget that it was canceled.
	KeepsCancellation bool
	// FailuresOnly is set if the point must be a failure or an expired wait.
	FailuresOnly bool
	// Held are the decisions that an earlier rewind still held back when the server ended the run.
	Held map[int32]bool
	// LostMessages is set if that end has dropped messages which the code was to get again.
	LostMessages bool
}

// Plan says how far an instance goes back, and what becomes of its decisions.
type Plan struct {
	Past *Past
	Options
	Way
	// Unrepeatable names the steps with AtMostOnce that might act twice.
	Unrepeatable stepnames.List
	// Replies are those that the run must claim, in their order.
	Replies []Reply

	steps   []step
	marks   map[*Decision]*Mark // by the first decision of the step
	earlier []*Mark
	wrapped map[*Decision]bool // see [Past.wrapped]
	// retried is [Past.overcomeTries] from before any step is void.
	retried map[*Decision]*Decision
	// hasNews is set if the code gets an old outcome, timer or message again. wokenIn is the episode of the last timer or message.
	hasNews bool
	wokenIn int64
}

// NewPlan chooses the way of a rewind, a restart or a fork, also if that is refused.
func NewPlan(p *Past, o Options) (w *Plan, err error) {
	failures, _ := p.failures()
	w = &Plan{Past: p, Options: o, steps: p.steps(), wrapped: p.wrapped(failures)}
	w.retried = p.overcomeTries(w.wrapped)
	switch o.Action {
	case history.Restart:
		w.point = history.PointBeginning
	case history.Fork:
		w.Way, err = p.forkWay(o)
	default:
		w.Way, err = p.WayBack(o)
		w.markReplies()
	}
	w.voidUndone()
	w.findBackOffs()
	return w, NotRewindable(err)
}

// Earlier is what earlier rewinds have kept.
type Earlier struct {
	// Left are the steps for which the code has not asked again. Marks are theirs.
	Left  []history.KeptDecision
	Marks []*Mark
	Tries map[int32]SharedTries // by the first try
}

// Settle decides on each step. It returns the objections that the permission to repeat steps would overrule.
func (w *Plan) Settle(e Earlier) error {
	interrupted, unanswered := w.whyInterrupted(), w.whyUnanswered() // these need each try with its own outcome
	w.earlier = e.Marks
	w.joinTries(e.Tries)
	w.keepSettled()
	w.settleLocals()
	w.markSteps()
	w.findNews()
	w.markOvertaken()
	return NotRewindable(refuseRepeats(w.whyCanceled(), interrupted, unanswered, w.whyUnrepeatable(), w.whyNotStarted()))
}

// IsReturned reports whether the instance gets the outcome of a decision once more.
func (w *Plan) IsReturned(d *Decision) bool {
	return d != nil && d.IsOpen(w.Cut) && d.Outcome != nil && !d.BeginsAgain && (!d.Failed() && !w.askedInVain(d) || d.Settled)
}

// IsResumed reports whether what a decision started is pending again.
func (w *Plan) IsResumed(d *Decision) bool {
	return d.IsOpen(w.Cut) && !w.IsReturned(d) && !w.StaysCanceled(d)
}

// RunsAgain reports whether the work of a decision is done a second time, if the code decides the same again.
func (w *Plan) RunsAgain(d *Decision) bool {
	switch {
	case d.Void, d.Reopened && d.HasResult():
		return true
	case d.Body.Kind() == history.KindLocalTaskRun:
		return d.Row >= w.Cut && (d.Local == nil || !d.Local.Last.HasResult() && !d.Local.Last.Settled)
	case !d.IsWork(), d.Settled:
		return false
	case d.Row < w.Cut:
		return w.IsResumed(d)
	}
	return !d.HasResult()
}

// reruns reports whether a step runs again, if the code decides the same again.
func (w *Plan) reruns(s step) bool { return slices.ContainsFunc(s, w.RunsAgain) }

// CountSteps sets the numbers of a forecast, and its list of activities. isRefused says that a call fails without running.
func (w *Plan) CountSteps(of history.InstanceID, f *history.RewindForecast, isRefused func(history.Event) bool) {
	runs := func(d *Decision) bool {
		return w.RunsAgain(d) && (!d.Void || d.Undo == nil) && !isRefused(d.Event)
	}
	for _, s := range w.steps {
		switch i, kind := slices.IndexFunc(s, runs), s.kind(); {
		case i < 0:
			if s.completed() && kind != history.StepMessage && !s[0].Void {
				f.Results++
			}
		case kind == history.StepCall:
			f.Calls++
		case kind == history.StepActivity, kind == history.StepLocal:
			r := history.Rerun{Instance: of, Activity: s.name(), Task: s[i].ID, Conditional: s[i].Row >= w.Cut}
			if r.MayHaveActed = !s[0].Void && slices.ContainsFunc(s, (*Decision).IsUnclear); r.MayHaveActed {
				f.Unclear++
			}
			if f.Activities++; len(f.Reruns) < history.MaxReruns {
				f.Reruns = append(f.Reruns, r)
			}
		}
	}
}

// HasEarlierSteps reports whether earlier rewinds have left steps for which the code has not asked again.
func (w *Plan) HasEarlierSteps() bool { return len(w.earlier) > 0 }
