package partition

import (
	"cmp"
	"slices"
	"strings"

	"github.com/reprise-run/reprise/history"
)

// A rewind keeps one row for each call of a local activity that loses an attempt. The executor uses it, because the
// activity runs there. An attempt without a note has no row: nobody knows to which call it belongs.

// localCall has the attempts of one call of a local activity.
type localCall struct {
	// first is the decision with which it began, and last its last attempt.
	first, last *pastDecision
	// name is the key that follows from first. key is the one that it had.
	name, key string
	input     history.Payload
	digest    string
	unclear   bool // an attempt may have acted
}

// addLocal adds an attempt to its call.
func (p *past) addLocal(d *pastDecision, note *history.LocalNote) {
	run, ok := d.Body.(*history.LocalTaskRun)
	first := p.decisions[d.ID-note.SinceFirst]
	if !ok || first == nil {
		return
	}
	if run.Attempt == 1 {
		first.local = &localCall{first: first, name: history.TaskKey(first.decidedBy, first.ID), input: note.Input, digest: note.Digest}
		p.locals = append(p.locals, first.local)
	}
	if c := first.local; c != nil {
		d.local, c.last, c.key = c, d, cmp.Or(note.Key, c.name)
		c.unclear = c.unclear || d.isUnclear()
	}
}

// isNamed reports whether the final error contains the failure of a call.
func (p *past) isNamed(c *localCall) bool {
	f := history.FailureIn(c.last.Body)
	return f != nil && f.Message != "" && p.end.Failure != nil && strings.Contains(p.end.Failure.Message, f.Message)
}

// settleLocals marks the failed calls without which the code went on. Within the episode of the failure, the cut
// cannot tell them from the others; see [past.cut].
func (w *rewinding) settleLocals() {
	if len(w.past.locals) == 0 {
		return
	}
	wentOn, inVain := false, w.past.failedAtOnce() || w.past.undidInVain()
	for _, d := range slices.Backward(w.inDecidedOrder()) {
		if c := d.local; c != nil && c.last == d && !d.hasResult() {
			d.settled = d.row < w.failedIn || d.row == w.failedIn && wentOn && !inVain && !w.past.isNamed(c)
		}
		wentOn = wentOn || d.row == w.failedIn && d.undo == nil && d.hasResult()
	}
}

// keptLocal is [rewinding.keptRow] for the last attempt of a call.
func (w *rewinding) keptLocal(c *localCall) (prefix []byte, k kept) {
	name := history.StepOf(c.last.Body)
	k = kept{TaskKey: c.key, Intent: history.LocalIntent(name, c.digest), Input: c.input, Unclear: c.unclear}
	if c.first.row < w.cut {
		k.Intent, k.Input = history.LocalIntent(name, c.name), nil
	}
	if c.last.hasResult() || c.last.settled {
		k.Outcome = history.EncodeEvents([]history.Event{{ID: c.last.ID, Time: c.last.Time, Body: c.last.Body}})
	}
	return intentPrefix(w.a, k.Intent), k
}
