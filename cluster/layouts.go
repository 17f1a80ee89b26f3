package cluster

import (
	"fmt"
	"sync"

	"github.com/reprise-run/reprise/cluster/jobs"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
)

// layouts keeps the newest layout that this node has seen. It is safe for concurrent use.
type layouts struct {
	data *dataDir
	// changed is called after a newer layout was stored.
	changed func()

	mu     sync.Mutex     // guards the fields below
	newest *layout.Layout // nil until known
	slots  [history.Slots]uint32
}

// current returns the newest layout; nil until this node knows one.
func (ls *layouts) current() *layout.Layout {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.newest
}

// partitionOf returns the partition that owns a slot; 0 until the layout is known.
func (ls *layouts) partitionOf(slot history.Slot) uint32 {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.slots[slot]
}

// needsLevel returns an [ErrNeedsUpgrade] if the cluster has a lower format level. what is the
// subject of a sentence.
func (ls *layouts) needsLevel(level int, what string) error {
	l := ls.current()
	if l == nil || l.FormatLevel >= level {
		return nil // without a layout, the request waits for one
	}
	return fmt.Errorf("%w: the cluster has format level %d, and %s needs level %d; run \"reprise cluster upgrade\" when all nodes have the new release", ErrNeedsUpgrade, l.FormatLevel, what, level)
}

// atLevel reports whether the cluster is known to have at least this format level.
func (ls *layouts) atLevel(level int) bool {
	l := ls.current()
	return l != nil && l.FormatLevel >= level
}

// haveLists reports whether all nodes know the lists of instances.
func (ls *layouts) haveLists() bool { return ls.atLevel(layout.ManagementLevel) }

// mayFollow reports whether all nodes know entities that follow orchestrations; see
// [leader.EntityRequest.MayFollow].
func (ls *layouts) mayFollow() bool { return ls.atLevel(layout.ScheduleLevel) }

// mayRecordAttempts reports whether all nodes can read a [history.Attempt].
func (ls *layouts) mayRecordAttempts() bool { return ls.atLevel(layout.ConsoleLevel) }

// keepChildIDs reports whether all nodes know [history.KeptChild].
func (ls *layouts) keepChildIDs() bool {
	l := ls.current()
	return l != nil && l.FormatLevel >= layout.KeptChildLevel
}

// hub returns the settings of a task hub. Nobody can change those of [jobs.Hub]: a limit for all others
// would keep an operator from starting a job.
func (ls *layouts) hub(name history.TaskHub) history.HubSettings {
	if name == jobs.Hub {
		return history.DefaultHubSettings()
	}
	if l := ls.current(); l != nil && l.FormatLevel >= layout.ManagementLevel {
		return l.Hub(name)
	}
	return history.HubSettings{}
}

// deletedHubs returns the task hubs of which everything is to be deleted.
func (ls *layouts) deletedHubs() []history.TaskHub {
	if l := ls.current(); l != nil && l.FormatLevel >= layout.ManagementLevel {
		return l.DeletedHubs()
	}
	return nil
}

// learn takes and stores a layout if it is newer than the known one.
func (ls *layouts) learn(l *layout.Layout) {
	if !ls.replace(l) {
		return
	}
	if stored := ls.data.get().Layout; stored == nil || stored.Version < l.Version {
		err := ls.data.update(func(r *nodeRecord) {
			if r.Layout == nil || r.Layout.Version < l.Version {
				r.Layout = l
			}
		})
		if err != nil {
			return // it ends the node
		}
	}
	ls.changed()
}

func (ls *layouts) replace(l *layout.Layout) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.newest != nil && ls.newest.Version >= l.Version {
		return false
	}
	ls.newest = l
	for s := range ls.slots {
		ls.slots[s] = 0
	}
	for _, p := range l.Partitions {
		for _, r := range p.Slots {
			for s := int(r.First); s <= int(r.Last); s++ {
				ls.slots[s] = p.ID
			}
		}
	}
	return true
}
