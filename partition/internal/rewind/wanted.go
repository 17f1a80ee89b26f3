package rewind

import "slices"

// ending says how a run has come to its end.
type ending struct {
	*Plan
	blamed map[*Decision]bool // the failures because of which it has failed
	gaveUp int64              // the episode in which it did
	calm   int64              // the one from which on it has begun no step but undos
}

func (w *Plan) ending() ending {
	e := ending{Plan: w, blamed: w.wrapped, gaveUp: w.Past.gaveUpIn()}
	failures, _ := w.Past.failures()
	if w.readsText() {
		e.blamed, _ = w.Past.printed(failures)
	}
	last := slices.DeleteFunc(failures, func(d *Decision) bool { return d.EndedIn() != e.gaveUp })
	if len(e.blamed) == 0 && len(last) == 1 {
		e.blamed = map[*Decision]bool{last[0]: true}
	}
	for _, s := range w.steps {
		if s[0].IsStep() && s[0].Undo == nil {
			e.calm = s[0].Row + 1
		}
	}
	return e
}

// wanted reports whether the history shows that the code still wanted a step without a result: the run has failed
// because of it, or has canceled it only on its way out.
func (e ending) wanted(s step) bool {
	last, end := s.last(), s.endedIn()
	switch {
	case e.blamed[last]:
		return true
	case !last.IsWork():
		return end == e.gaveUp
	case !last.endedOnRequest(), e.WasGuarded: // that guard may have held it until the request
		return false
	}
	return end == e.gaveUp || end >= max(e.calm, e.failedIn) || e.WaitsAgain != nil && end == e.WaitsAgain.OutcomeRow
}
