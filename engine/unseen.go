package engine

import (
	"slices"

	"github.com/reprise-run/reprise/history"
)

// unseenIn returns [history.Episode].Unseen. The events of the episode have positions above since.
func (ib *Inbox) unseenIn(episode history.Episode, arrived []history.Event, since int) history.Unseen {
	set := episode.Unseen
	var behindEnd []arrival
	if episode.Completion() != nil {
		since, behindEnd = 0, ib.eventsBehindEnd(arrived)
	}
	if end := episode.Completion(); end != nil && end.Status != history.ContinuedAsNew {
		set = ib.withManyEvents(set, len(behindEnd))
	}
	events, updates := ib.unseenSince(&ib.events, since), ib.unseenSince(&ib.x.updates.arrivals, since)
	if startBytesOf(events, updates, behindEnd) == 0 {
		return set
	}
	for newer := range behindEnd {
		set.Add(false, newer)
	}
	for _, a := range events {
		set.Add(false, ib.events.total-1-a.order()+len(behindEnd))
	}
	for _, a := range updates {
		set.Add(true, ib.x.updates.arrivals.total-1-a.order())
	}
	return set
}

// unseenSoFar returns what the server must know if it ends the run before the next episode.
func (ib *Inbox) unseenSoFar() history.Unseen {
	if ib.x.ended {
		return nil
	}
	return ib.withManyEvents(ib.unseenUpdates(), 0)
}

// withManyEvents adds the unseen events to a set, if they are more than an episode lists. The history has behind more
// events, which the code has not reached.
func (ib *Inbox) withManyEvents(set history.Unseen, behind int) history.Unseen {
	of := &ib.events
	var settled []arrival
	for _, p := range ib.x.settled {
		if p.queue != nil && p.queue.arrivals == of {
			settled = append(settled, p.got)
		}
	}
	if len(of.kept)+len(of.unread)+len(settled)+behind <= history.MaxUntaken {
		return set
	}
	newest := of.total - 1 + behind
	for _, list := range [][]arrival{of.kept, settled} {
		for _, a := range list {
			set.Add(false, newest-a.order())
		}
	}
	for _, p := range of.unread {
		set.Add(false, newest-p.got.order())
	}
	for newer := range behind {
		set.Add(false, newer)
	}
	return set
}

// unseenUpdates returns the updates that the server refuses if it ends the run before the next episode.
func (ib *Inbox) unseenUpdates() (set history.Unseen) {
	if ib.x.rules.hasOldRules() {
		return nil
	}
	of := &ib.x.updates.arrivals
	for _, a := range ib.unseenIf(of, func(a arrival) bool { return a.order() >= of.total-history.MaxUnseenUpdates }) {
		set.Add(true, of.total-1-a.order())
	}
	return set
}

// startBytes returns the size of the start with which an event or an update can move on to the next run. A replay has
// it only if the code has not seen the message in the episode of its arrival.
func (ib *Inbox) startBytes(e history.Event) int {
	if !e.HasNote() || ib.x.rules.hasOldRules() && e.Body.Kind() == history.KindEventRaised {
		return 0
	}
	return len(e.Extra)
}

func startBytesOf(lists ...[]arrival) (sum int) {
	for _, list := range lists {
		for _, a := range list {
			sum += a.startBytes()
		}
	}
	return sum
}

// countRecordedStarts adds the starts that an episode leaves in the history to the size of that.
func (ib *Inbox) countRecordedStarts(since int) {
	if !ib.x.rules.hasOldRules() {
		ib.x.historyBytes += startBytesOf(ib.unseenSince(&ib.events, since), ib.unseenSince(&ib.x.updates.arrivals, since))
	}
}

// unseen returns the arrivals that the code has not seen, in arrival order.
func (ib *Inbox) unseen(of *arrivals) []arrival { return ib.unseenSince(of, 0) }

// unseenSince returns those of them that are above a position.
func (ib *Inbox) unseenSince(of *arrivals, position int) []arrival {
	return ib.unseenIf(of, func(a arrival) bool { return a.position() > position })
}

// unseenIf returns those of them that are recent. All that have come after a recent one must be recent, too.
func (ib *Inbox) unseenIf(of *arrivals, recent func(arrival) bool) (left []arrival) {
	for i := len(of.kept) - 1; i >= 0 && recent(of.kept[i]); i-- {
		left = append(left, of.kept[i])
	}
	for i := len(of.unread) - 1; i >= 0 && recent(of.unread[i].got); i-- {
		left = append(left, of.unread[i].got)
	}
	for _, p := range ib.x.settled {
		if p.queue != nil && p.queue.arrivals == of && recent(p.got) {
			left = append(left, p.got)
		}
	}
	slices.SortFunc(left, byOrder)
	return slices.DeleteFunc(left, isDropped)
}
