package reprise

import (
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// orOperator lets a local activity whose output cannot be encoded wait as others do, whatever its policy is.
func (a *attempts) orOperator(next whatNext) whatNext {
	return func(attempt int, f *history.Failure, err error) (backOff, bool) {
		switch a.unencoded = f.IsUnencodedOutput() && a.o.h.Rules().Corrected(patches.RetriesLocalTrouble); {
		case a.unencoded:
			return backOff{least: history.UntilRepair.Sub(a.o.h.Now()), repair: true}, true
		case next == nil:
			return backOff{}, false
		}
		return next(attempt, f, err)
	}
}
