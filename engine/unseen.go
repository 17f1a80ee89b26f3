package engine

import (
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// unseenIn returns [history.Episode].Unseen. The events of the episode have positions above since.
func (x *Execution) unseenIn(episode history.Episode, arrived []history.Event, since int) (set history.Unseen) {
	if x.level < history.EditionLevel {
		return nil
	}
	behindEnd := 0 // events that are recorded, but were not applied
	if episode.Completion() != nil {
		since = 0
		for _, e := range arrived[x.applied:] {
			if e.Body.Kind() == history.KindEventRaised {
				behindEnd++
			}
		}
		for _, u := range episode.Unrecorded {
			if arrived[u.Index+1].Body.Kind() == history.KindEventRaised {
				behindEnd--
			}
		}
	}
	for newer := range behindEnd {
		set.Add(false, newer)
	}
	for _, a := range x.unseenSince(&x.events, since) {
		set.Add(false, x.events.total-1-a.order()+behindEnd)
	}
	for _, a := range x.unseenSince(&x.updates.arrivals, since) {
		set.Add(true, x.updates.arrivals.total-1-a.order())
	}
	return set
}

// unseen returns the arrivals that the code has not seen, in arrival order.
func (x *Execution) unseen(of *arrivals) []arrival { return x.unseenSince(of, 0) }

// unseenSince returns those of them that are above a position.
func (x *Execution) unseenSince(of *arrivals, position int) (left []arrival) {
	for i := len(of.kept) - 1; i >= 0 && of.kept[i].position() > position; i-- {
		left = append(left, of.kept[i])
	}
	for i := len(of.unread) - 1; i >= 0 && of.unread[i].Position() > position; i-- {
		left = append(left, of.unread[i].got)
	}
	for _, p := range x.settled {
		if p.queue != nil && p.queue.arrivals == of && p.Position() > position {
			left = append(left, p.got)
		}
	}
	slices.SortFunc(left, byOrder)
	return left
}

// maxBacklogQueues bounds what [Execution.backlog] costs in each episode.
const maxBacklogQueues = 256

// backlog returns [history.Episode].Backlog.
func (x *Execution) backlog() (names []history.Untaken) {
	events, updates := &x.events, &x.updates.arrivals
	if len(events.kept)+len(updates.kept) <= history.MaxUntaken || len(events.queues)+len(updates.queues) > maxBacklogQueues || x.level < history.EditionLevel {
		return nil
	}
	for _, all := range []*arrivals{events, updates} {
		for _, name := range slices.Sorted(maps.Keys(all.queues)) {
			if len(all.queues[name].arrived) > 0 {
				names = append(names, history.Untaken{Name: name, Update: all == updates})
			}
		}
	}
	if len(names) > history.MaxUntaken {
		return nil
	}
	return names
}
