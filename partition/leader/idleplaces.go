package leader

import (
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// The runs of queues with FreeWhileWaiting; see [partition.MayIdle]. A new leader looks only at the ready list. So no
// entry leaves a run with a place that it does not need, unless the run is in that list.

// freeIfIdle gives up the place of a run that only waits. It is called after each turn, grant, or look at the inbox
// that finds nothing to do.
func (ep *episodes) freeIfIdle(in *loadedInstance) error {
	if in.record == nil {
		return nil
	}
	if may, err := partition.MayIdle(&ep.state, in.addr, in.record); !may || err != nil {
		return err
	}
	if slices.ContainsFunc(in.messages, (*message).isUnstored) { // the turn that would free the place must not get lost
		if err := ep.instances.store(in); err != nil {
			return err
		}
	}
	if in.needsTurn() || !in.inboxLoaded && in.record.Stored > 0 {
		return nil
	}
	sent, err := partition.Idle(&ep.state, in.addr, in.record, ep.now)
	if err != nil {
		return err
	}
	return ep.lanes.send(sent)
}

// needsTurn reports whether the code has something to do. It sees only the messages that are loaded.
func (in *loadedInstance) needsTurn() bool {
	return in.extraTurn || len(in.messages) > 0 && !in.onlyDeferred()
}

// wakeIdle asks for the place that an idle run needs for its turn. The grant requests that turn again.
func (ep *episodes) wakeIdle(in *loadedInstance) error {
	defer ep.afterQueries(in)
	if err := ep.instances.store(in); err != nil {
		return err
	}
	sent, err := partition.WakeIdle(&ep.state, in.addr, in.record, ep.now)
	if err != nil {
		return err
	}
	return ep.lanes.send(sent)
}

// markIdle says that the waits of an idle run take no place.
func (cs *causes) markIdle(p *partition.Place) {
	for i := range cs.all {
		if c := &cs.all[i]; p.IsIdle() && c.More == 0 && (c.Kind == history.WaitsForEvent || c.Kind == history.WaitsForUpdate) {
			c.State = history.PlaceFreed
		}
	}
}
