package engine

import (
	"cmp"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// carry gives an episode that continues as new the messages that the code has not seen. From edition 2 on, events and
// updates keep their common order.
func (x *Execution) carry(episode *history.Episode, arrived []history.Event) {
	episode.Cancel = x.unseenCancelRequest(arrived)
	if x.edition < 2 {
		episode.Carried, episode.CarriedUpdates = x.carriedEvents(arrived), x.carriedUpdates()
		return
	}
	unseen := append(x.unseen(&x.events), x.unseen(&x.updates.arrivals)...)
	slices.SortFunc(unseen, func(a, b arrival) int { return cmp.Compare(a.position(), b.position()) })
	for _, a := range unseen {
		if u, ok := a.(*Update); ok {
			episode.Carry(u.UpdateRequested)
		} else {
			episode.Carry(a.(arrivedEvent).EventRaised)
		}
	}
	// An update that the code has not reached stays in the inbox. So the events behind it must stay there, too.
	behindUpdate := false
	for i := x.applied; i < len(arrived); i++ {
		switch kind := arrived[i].Body.Kind(); {
		case kind == history.KindUpdateRequested:
			behindUpdate = true
		case kind == history.KindEventRaised && behindUpdate:
			episode.Unrecorded = append(episode.Unrecorded, history.UnrecordedUpdate{Index: i - 1})
		case kind == history.KindEventRaised:
			episode.Carry(arrived[i].Body)
		}
	}
	slices.SortFunc(episode.Unrecorded, func(a, b history.UnrecordedUpdate) int { return cmp.Compare(a.Index, b.Index) })
}
