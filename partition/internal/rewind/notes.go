package rewind

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// hasAllNotes reports whether code that writes notes has made the first step or the end, or has recorded its rules.
func (p *Past) hasAllNotes() bool {
	last, all := p.Rows[len(p.Rows)-1], p.InDecidedOrder()
	first := slices.IndexFunc(all, func(d *Decision) bool { return KindOf(d.Body) != "" })
	return p.awaitsCanceled || last[len(last)-1].HasNote() || first >= 0 && all[first].HasNote()
}

// MayForgetUndo reports whether the code forgets anything that may be an undo: what it did after the failure, or
// just before it returned an error of its own.
func (w *Plan) MayForgetUndo() bool {
	ownError, endsStep := w.Cut == int64(len(w.Past.Rows)-1), false
	for _, d := range w.Past.Decisions {
		if d.EndedIn() == w.Cut {
			ownError, endsStep = ownError && !d.Failed(), endsStep || d.Row > 0 && d.HasResult()
		}
	}
	return ownError && endsStep || w.Past.ActedSince(w.Cut)
}

// MayLackNotes reports whether anything may have acted whose note is missing.
func (p *Past) MayLackNotes() bool {
	if p.hasAllNotes() {
		return false
	}
	for _, d := range p.Decisions {
		if _, acts := history.IntentOf(d.Body); !d.HasNote() && (acts && d.Row > 0 || d.Body.Kind() == history.KindLocalTaskRun) {
			return true
		}
	}
	return false
}
