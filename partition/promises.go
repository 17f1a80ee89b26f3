package partition

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// maxBoundOnce bounds the names of activities in a record. Once it has so many, they stand for all activities.
const maxBoundOnce = 16

// RecordPromises adds the promises of the bound activity to the options of a pending one. It needs [history.PromisesLevel].
func RecordPromises(s Store, of Address, r *Record, taskID int32, a *Activity, p history.Promises) {
	a.update(s, of, taskID, func() {
		a.BoundOnce = a.BoundOnce || p.AtMostOnce && !a.Options.Promises().AtMostOnce
		a.Options = p.AddTo(a.Options)
	})
	if a.BoundOnce && !r.isBoundOnce(a.Name) {
		r.boundOnce = append(slices.Clip(r.boundOnce), a.Name)
		s.Set(of.RecordKey(), r.Encode()) // its place in the lists stays
	}
}

func (r *Rewinds) isBoundOnce(activity string) bool {
	return len(r.boundOnce) >= maxBoundOnce || slices.Contains(r.boundOnce, activity)
}
