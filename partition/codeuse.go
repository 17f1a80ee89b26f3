package partition

import (
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// ErrTooManyNames says that a task hub has too many lists for a [Sample].
var ErrTooManyNames = fmt.Errorf("the task hub has more than %d pairs of an orchestrator's name and a status; count the instances of one name and version instead", maxSampledLists)

// CodeInUse counts the open orchestrations by name and version. Every name with an open one has a row. If
// some of a name were not read, at least one of its rows has AtLeast. Error: [ErrTooManyNames].
func (s Sample) CodeInUse(r Reader) (uses []history.CodeUse, err error) {
	lists, all, err := s.lists(r)
	if err != nil {
		return nil, err
	}
	if !all {
		return nil, ErrTooManyNames
	}
	places := make(map[[2]string]int)
	use := func(name, version string) *history.CodeUse {
		key := [2]string{name, version}
		if _, known := places[key]; !known {
			places[key] = len(uses)
			uses = append(uses, history.CodeUse{Name: name, Version: version})
		}
		return &uses[places[key]]
	}
	lists = slices.DeleteFunc(lists, func(l countedList) bool { return l.Listing.Status().Ended() })
	err = share(s.Records, lists, countedList.size, func(l countedList, most int) error {
		return s.readPicked(r, l.prefix(s.Partition, 0), l.rows, most, func(_ Address, rec *Record) error {
			u := use(rec.Name, rec.Version)
			u.Open++
			if rec.recordsRules() {
				u.Edition2++
			} else if !rec.HasOldRules() {
				u.NoEdition++
			}
			u.AtLeast = u.AtLeast || int64(most) < l.rows
			if rec.Parked.waitsForCode() {
				u.Parked++
			}
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	// The index of parked instances has versions, so it also tells of those that were not read.
	groups, _, err := s.parked(r)
	indexed := make(map[[2]string]int64)
	for _, g := range groups {
		if !g.waitsForCode() || g.ids[0].IsEntity() {
			continue
		}
		u, key := use(g.Name, g.Version), [2]string{g.Name, g.Version}
		indexed[key] += g.size()
		unread := max(indexed[key]-u.Parked, 0)
		u.Open, u.Parked = u.Open+unread, u.Parked+unread
	}
	return uses, err
}

func (p Parked) waitsForCode() bool {
	return p.Cause != NotParked && p.Cause != NoRoom && p.Cause != NeedsDecision
}
