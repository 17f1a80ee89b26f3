package engine

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// carry gives an episode that continues as new the messages that the code has not seen. Events and updates keep their
// common order and their times, except under the old rules.
func (ib *Inbox) carry(episode *history.Episode, arrived []history.Event) {
	episode.Cancel = ib.x.unseenCancelRequest(arrived)
	if ib.x.rules.hasOldRules() {
		episode.Carried, episode.CarriedUpdates = ib.carriedEvents(arrived), ib.x.updates.carriedUpdates()
		return
	}
	unseen := append(ib.unseen(&ib.events), ib.unseen(&ib.x.updates.arrivals)...)
	slices.SortFunc(unseen, func(a, b arrival) int { return cmp.Compare(a.position(), b.position()) })
	for _, a := range append(unseen, ib.eventsBehindEnd(arrived)...) {
		if u, ok := a.(*Update); ok {
			episode.Carry(u.UpdateRequested, a.arrivedAt())
		} else {
			episode.Carry(a.(arrivedEvent).EventRaised, a.arrivedAt())
		}
	}
}

// eventsStayFrom returns the index from which the events of a last episode are not recorded. An update that the code
// has not reached stays in the inbox. If the next execution or run gets it, the events behind it must stay there, too.
func (ib *Inbox) eventsStayFrom(arrived []history.Event) int {
	if ib.x.rules.hasOldRules() || !ib.x.ended {
		return len(arrived)
	}
	episode := history.Episode{Decided: ib.x.decided}
	for i, end := ib.x.applied, episode.Completion(); end != nil && i < len(arrived); i++ {
		goesOn := end.Status == history.ContinuedAsNew || end.Status == history.Completed && ib.startBytes(arrived[i]) > 0
		if goesOn && arrived[i].Body.Kind() == history.KindUpdateRequested {
			return i
		}
	}
	return len(arrived)
}
