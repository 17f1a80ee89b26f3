package rewind

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// If the code retries a step, the history has only a timer for the back-off, and that may be any other timer. So a guarded
// rewind takes each timer that has followed a failure at once for its back-off.

// backOff describes the timers that an episode has started.
type backOff struct {
	atCut   bool // one is open there
	unfired bool // the code has not seen one fire, so a next try may be missing
}

// findBackOffs sets [Decision].backOff.
func (w *Plan) findBackOffs() {
	timers := make(map[int64]backOff)
	for _, d := range w.Past.Decisions {
		if d.Body.Kind() == history.KindTimerCreated {
			timers[d.Row] = backOff{atCut: w.waits[d.Row], unfired: timers[d.Row].unfired || d.Outcome == nil}
		}
	}
	for _, d := range w.Past.Decisions {
		if !d.IsStep() || !d.mayRetry() || d.Void {
			continue
		}
		row := d.EndedIn()
		if _, found := timers[row]; !found && d.Local != nil && (history.Episode{Decided: w.Past.Rows[row]}).Paused() {
			row++
		}
		d.backOff = timers[row]
	}
}

// backsOffAtCut reports whether the code may wait there for the next try.
func (d *Decision) backsOffAtCut() bool { return d.backOff.atCut }

// MayBeRetried reports whether a decision before the cut needs its mark kept, for a retry of its overtaken step.
func (w *Plan) MayBeRetried(d *Decision) bool { return d.backsOffAtCut() && w.MarkOf(d).dormant }

// chains joins the tries of children and calls, each of which is a step of its own.
type chains struct {
	first map[*Decision]*Decision // by each further try
	last  []step                  // of the two chains that have the last steps, the newer one first
	begun []int32                 // the numbers of the steps that are no further try and no wait, in their order
}

func (w *Plan) chains() chains {
	all := w.Past.InDecidedOrder()
	c := chains{first: w.Past.earlierTries(all)}
	for _, d := range all {
		if first := c.first[c.first[d]]; first != nil {
			c.first[d] = first
		}
	}
	for _, s := range w.steps {
		if s.kind() != history.StepWait && c.first[s[0]] == nil {
			c.begun = append(c.begun, s.number())
		}
	}
	slices.Sort(c.begun)
	for _, s := range slices.Backward(w.steps) {
		if s.kind() != history.StepWait && len(c.last) < 2 && (len(c.last) == 0 || c.firstTry(s) != c.firstTry(c.last[0])) {
			c.last = append(c.last, s)
		}
	}
	return c
}

func (c chains) firstTry(s step) *Decision { return cmp.Or(c.first[s[0]], s.first()) }

// beginsFrom returns the first step from a number on that could be a fallback. A further try is none.
func (c chains) beginsFrom(number int32) int32 {
	if i, _ := slices.BinarySearch(c.begun, number); i < len(c.begun) {
		return c.begun[i]
	}
	return never
}

// lastBesides returns the number of the last step that could replace s.
func (c chains) lastBesides(s step) int32 {
	for _, other := range c.last {
		if c.firstTry(other) != c.firstTry(s) {
			return other.number()
		}
	}
	return history.NoID
}
