package rewind

import (
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
)

// If the code retries an activity, each try is a decision. For a rewind they are one step: it has one idempotency
// key, and it has succeeded if any try has.

// Tries are the decisions of one activity in a history.
type Tries struct {
	First *Decision
	// Last is the last try that the history keeps. Nil: it loses all.
	Last *Decision
	Key  string // see partition.Activity.TaskKey
	// Inherited is true if the key comes from before an earlier rewind.
	Inherited bool
	Unclear   bool           // a try may have acted
	Result    *history.Event // nil: no try has succeeded
	Failure   *history.Event // that all tries get; see keepSettled
}

// SharedTries is what an earlier rewind has kept for all tries of an activity.
type SharedTries struct {
	Key    string
	Result *history.Event // nil: none has succeeded
}

// IsFurtherTry reports whether a decision retries an activity.
func IsFurtherTry(body history.Body) bool {
	b, ok := body.(*history.TaskScheduled)
	return ok && b.SinceFirst > 0
}

// joinTries gives the tries of each activity what they share. If one of them has succeeded, the code gets that result
// from the first try that it waits for again.
func (w *Plan) joinTries(shared map[int32]SharedTries) {
	for _, s := range w.steps {
		if s.kind() != history.StepActivity {
			continue
		}
		earlier, inherited := shared[s.number()]
		t := &Tries{First: s[0], Key: earlier.Key, Inherited: inherited, Unclear: slices.ContainsFunc(s, (*Decision).IsUnclear), Result: earlier.Result}
		if !inherited {
			t.Key = w.Past.keyOf(s.last(), t.First)
		}
		for _, d := range s {
			if d.Tries = t; d.Row < w.Cut {
				t.Last = d
			}
			if d.HasResult() {
				t.Result = d.Outcome
			}
		}
		for _, d := range s {
			if t.Result == nil || d.HasResult() || d.Row < w.Cut && !d.IsOpen(w.Cut) {
				continue
			}
			if d.Outcome == nil {
				d.OutcomeRow = int64(len(w.Past.Rows))
			}
			d.Outcome = new(*t.Result)
			d.Outcome.Body = OutcomeFor(t.Result.Body, d.ID)
		}
	}
}

// keptFailure returns the failure of a last try as that of all tries, so it says if an earlier one may have acted. It
// returns nil if that failure only answers a cancellation, of which the code may not know any more.
func (d *Decision) keptFailure() *history.Failure {
	if d.isCanceledActivity() && !d.Failed() {
		return nil
	}
	f := d.failure()
	if f != nil && d.Tries != nil && d.Tries.Unclear && !d.IsUnclear() {
		f = new(*f)
		f.MayHaveActed = true
	}
	if f != nil && d.backOff.retryDue { // the next try would be a new step, and act; or get this failure, perhaps for ever
		f = new(*f)
		f.NonRetriable = true
	}
	return f
}

// scheduleToClose returns that limit of an activity's try, or 0.
func (d *Decision) scheduleToClose() time.Duration {
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Options != nil {
		return b.Options.ScheduleToClose
	}
	return 0
}

// mayRetry reports whether a try has failed, and the code may make another one.
func (d *Decision) mayRetry() bool {
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Retry != nil { // the leader has made all its attempts
		return false
	}
	f := d.failure()
	return f != nil && !f.NonRetriable && !d.awaited
}

// WithWholeTime returns a try with the time limit of the first one. A later try has recorded only what was left of it.
func (p *Past) WithWholeTime(d *Decision, b *history.TaskScheduled) *history.TaskScheduled {
	first := p.Decisions[d.ID-b.SinceFirst]
	if left := d.scheduleToClose(); first == nil || left == 0 || first.scheduleToClose() <= left {
		return b
	}
	try, options := *b, *b.Options
	try.Options, options.ScheduleToClose = &options, first.scheduleToClose()
	return &try
}

// TaskKey returns the partition.Activity.TaskKey for an activity that runs again; for others it returns "".
func (d *Decision) TaskKey() string {
	if d.Tries == nil {
		return ""
	}
	return d.Tries.Key
}

// SharesTries reports whether a decision is the last try before the cut of an activity that may get another one.
func (w *Plan) SharesTries(d *Decision) bool {
	t := d.Tries
	if t == nil || t.Last != d || d.HasResult() {
		return false
	}
	mayRetry := d.Body.(*history.TaskScheduled).Retry == nil && (w.IsResumed(d) || d.Settled || d.Failed() && d.backOff.atCut)
	return mayRetry || t.Inherited
}
