package engine

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// carry gives an episode that continues as new the messages that the code has not seen. Events and updates keep their
// common order and their times, except under the old rules.
func (x *Execution) carry(episode *history.Episode, arrived []history.Event) {
	episode.Cancel = x.unseenCancelRequest(arrived)
	if x.hasOldRules() {
		episode.Carried, episode.CarriedUpdates = x.carriedEvents(arrived), x.carriedUpdates()
		return
	}
	unseen := append(x.unseen(&x.events), x.unseen(&x.updates.arrivals)...)
	slices.SortFunc(unseen, func(a, b arrival) int { return cmp.Compare(a.position(), b.position()) })
	for _, a := range append(unseen, x.eventsBehindEnd(arrived)...) {
		if u, ok := a.(*Update); ok {
			episode.Carry(u.UpdateRequested, a.arrivedAt())
		} else {
			episode.Carry(a.(arrivedEvent).EventRaised, a.arrivedAt())
		}
	}
}

// eventsStayFrom returns the index from which the events of a last episode are not recorded. An update that the code
// has not reached stays in the inbox. If the next execution or run gets it, the events behind it must stay there, too.
func (x *Execution) eventsStayFrom(arrived []history.Event) int {
	if x.hasOldRules() || !x.ended {
		return len(arrived)
	}
	episode := history.Episode{Decided: x.decided}
	for i, end := x.applied, episode.Completion(); end != nil && i < len(arrived); i++ {
		goesOn := end.Status == history.ContinuedAsNew || end.Status == history.Completed && x.startBytes(arrived[i]) > 0
		if goesOn && arrived[i].Body.Kind() == history.KindUpdateRequested {
			return i
		}
	}
	return len(arrived)
}
