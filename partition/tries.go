package partition

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/stepnames"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// If the code retries an activity, each try is a decision. For a rewind they are one step: it has one idempotency
// key, and it has succeeded if any try has.
//
// A key follows from the execution and the ID of the first try, and a rewind changes both. The history does not
// have the key. So an activity that goes on under an older key has a row with it, for its further tries and for
// the next rewind.

// tries are the decisions of one activity in a history.
type tries struct {
	first *pastDecision
	// last is the last try that the history keeps. Nil: it loses all.
	last *pastDecision
	key  string // see [Activity].TaskKey
	// inherited is true if the key comes from before an earlier rewind.
	inherited bool
	unclear   bool           // a try may have acted
	result    *history.Event // nil: no try has succeeded
	failure   *history.Event // that all tries get; see keepSettled
}

func isFurtherTry(body history.Body) bool {
	b, ok := body.(*history.TaskScheduled)
	return ok && b.SinceFirst > 0
}

// joinTries finds the tries of each activity. If one of them has succeeded, the code gets that result from the
// first try that it waits for again.
func (w *rewinding) joinTries(shared map[int32]*kept) error {
	all := w.inDecidedOrder()
	for _, d := range all {
		b, ok := d.Body.(*history.TaskScheduled)
		if !ok {
			continue
		}
		if first := w.past.decisions[d.ID-b.SinceFirst]; first != nil && first.tries != nil {
			d.tries = first.tries
		} else {
			d.tries = &tries{first: d}
			if err := d.tries.inherit(shared[d.ID]); err != nil {
				return err
			}
		}
		t := d.tries
		if !t.inherited {
			t.key = history.TaskKey(d.execution, t.first.ID)
		}
		t.unclear = t.unclear || d.isUnclear()
		if d.row < w.cut {
			t.last = d
		}
		if d.hasResult() {
			t.result = d.outcome
		}
	}
	for _, d := range all {
		t := d.tries
		if t == nil || t.result == nil || d.hasResult() || d.row < w.cut && !d.isOpen(w.cut) {
			continue
		}
		if d.outcome == nil {
			d.outcomeRow = int64(len(w.past.rows))
		}
		result := *t.result
		result.Body = outcomeFor(result.Body, d.ID)
		d.outcome = &result
	}
	return nil
}

// inherit takes over the row from an earlier rewind, if there is one.
func (t *tries) inherit(k *kept) error {
	if k == nil {
		return nil
	}
	t.key, t.inherited = k.TaskKey, true
	if len(k.Outcome) == 0 {
		return nil
	}
	result, err := rows.DecodeEvent(k.Outcome)
	if succeeded(result.Body) {
		t.result = &result
	}
	return err
}

// keepTries writes the rows of the activities that have begun before the cut, and that may run again. The record
// must have the new execution.
func (w *rewinding) keepTries() error {
	all := w.inDecidedOrder()
	waits := make(map[int64]bool) // the episodes with a timer that may lead to another try
	for _, d := range all {
		if d.Body.Kind() == history.KindTimerCreated && d.isOpen(w.cut) {
			waits[d.row] = true
		}
	}
	for _, d := range all {
		t := d.tries
		if t == nil || t.last != d || d.hasResult() {
			continue
		}
		mayRetry := d.Body.(*history.TaskScheduled).Retry == nil && (w.isResumed(d) || d.settled || d.failed() && waits[d.outcomeRow])
		if !mayRetry && !t.inherited {
			continue
		}
		k := kept{TaskKey: t.key}
		if t.result != nil {
			k.Outcome = history.EncodeEvents([]history.Event{*t.result})
		} else if t.failure != nil {
			k.Outcome = history.EncodeEvents([]history.Event{*t.failure})
		}
		if err := keep(w, w.r, keptKey(triesPrefix(w.a, w.r.Execution), t.first.ID), k, briefCarried); err != nil {
			return err
		}
	}
	return nil
}

// scheduleToClose returns that limit of an activity's try, or 0.
func (d *pastDecision) scheduleToClose() time.Duration {
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Options != nil {
		return b.Options.ScheduleToClose
	}
	return 0
}

// mayRetry reports whether a try has failed, and the code may make another one.
func (d *pastDecision) mayRetry() bool {
	if b, ok := d.Body.(*history.TaskScheduled); ok && b.Retry != nil { // the leader has made all its attempts
		return false
	}
	f := d.failure()
	return f != nil && !f.NonRetriable && !d.awaited
}

// withWholeTime returns a try with the time limit of the first one. A later try has recorded only what was left of it.
func (p *past) withWholeTime(d *pastDecision, b *history.TaskScheduled) *history.TaskScheduled {
	first := p.decisions[d.ID-b.SinceFirst]
	if left := d.scheduleToClose(); first == nil || left == 0 || first.scheduleToClose() <= left {
		return b
	}
	try, options := *b, *b.Options
	try.Options, options.ScheduleToClose = &options, first.scheduleToClose()
	return &try
}

// continueTries returns what a try gets: from its own kept decision, which may be nil, or from the earlier tries
// of its activity. It notes the key for later ones.
func continueTries(s Store, a Address, r *Record, id int32, b *history.TaskScheduled, own *kept) (*kept, error) {
	key := keptKey(triesPrefix(a, r.Execution), id-b.SinceFirst)
	if b.SinceFirst > 0 {
		shared, err := readKept(s, key)
		switch {
		case err != nil:
			return nil, err
		case shared == nil:
		case len(shared.Outcome) > 0:
			if outcome, err := rows.DecodeEvent(shared.Outcome); err != nil || !succeeded(outcome.Body) {
				return shared, err // more tries may follow
			}
			return shared, deleteKept(s, r, key)
		case own == nil || len(own.Outcome) == 0:
			return shared, nil
		}
	}
	if own == nil || len(own.Outcome) > 0 && own.TaskKey == "" { // a settled failure has both
		return own, nil
	}
	return own, keep(s, r, key, kept{TaskKey: own.TaskKey, Outcome: own.Outcome}, rows.UnsplitBytes)
}

// unrepeatableSteps returns the activities that run again although they are to run at most once, and may have acted.
// Their services have no idempotency keys. The tries must have been joined and settled.
func (w *rewinding) unrepeatableSteps() (names stepnames.List) {
	if !w.past.guarded && w.r.Worker == nil { // only Go programs may rely on the repetition, as in release 0.4
		return nil
	}
	for _, d := range w.inDecidedOrder() {
		b, ok := d.Body.(*history.TaskScheduled)
		if ok && b.Options != nil && b.Options.AtMostOnce && d.tries.unclear && !d.void && !d.skipped && w.runsAgain(d) {
			names = names.With(d.name())
		}
	}
	return names
}

func (w *rewinding) whyUnrepeatable() string {
	if len(w.unrepeatable) == 0 {
		return ""
	}
	return fmt.Sprintf("%s is to run at most once, and may have had its effect; "+
		"ask its service: if it has, do the remaining work by hand; otherwise add --allow-repeats", w.unrepeatable)
}
