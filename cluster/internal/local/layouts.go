package local

import (
	"fmt"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
)

// Layouts keeps the newest layout that this node has seen. It is safe for concurrent use.
type Layouts struct {
	data *DataDir
	// OnChange is called after a newer layout was stored. Set it before the first call of Learn.
	OnChange func()

	mu     sync.Mutex     // guards the fields below
	newest *layout.Layout // nil until known
	slots  [history.Slots]uint32
}

// NewLayouts returns layouts that store what they learn in data. They know none yet.
func NewLayouts(data *DataDir) *Layouts { return &Layouts{data: data} }

// Current returns the newest layout; nil until this node knows one.
func (ls *Layouts) Current() *layout.Layout {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.newest
}

// PartitionOf returns the partition that owns a slot; 0 until the layout is known.
func (ls *Layouts) PartitionOf(slot history.Slot) uint32 {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.slots[slot]
}

// NeedsLevel returns an [ErrNeedsUpgrade] if the cluster has a lower format level. what is the
// subject of a sentence. Without a layout, it returns nil: a caller that sends a new form must ask again, or refuse.
func (ls *Layouts) NeedsLevel(level int, what string) error {
	l := ls.Current()
	if l == nil || l.FormatLevel >= level {
		return nil
	}
	return fmt.Errorf("%w: the cluster has format level %d, and %s needs level %d; run \"reprise cluster upgrade\" when all nodes have the new release", ErrNeedsUpgrade, l.FormatLevel, what, level)
}

// AtLevel reports whether the cluster is known to have at least this format level.
func (ls *Layouts) AtLevel(level int) bool {
	l := ls.Current()
	return l != nil && l.FormatLevel >= level
}

// FormatLevel returns the format level of the cluster; 0 if it is not known yet.
func (ls *Layouts) FormatLevel() int {
	if l := ls.Current(); l != nil {
		return l.FormatLevel
	}
	return 0
}

// HaveLists reports whether all nodes know the lists of instances.
func (ls *Layouts) HaveLists() bool { return ls.AtLevel(layout.ManagementLevel) }

// MayFollow reports whether all nodes know entities that follow orchestrations; see
// [leader.EntityRequest.MayFollow].
func (ls *Layouts) MayFollow() bool { return ls.AtLevel(layout.ScheduleLevel) }

// MayRecordAttempts reports whether all nodes can read a [history.Attempt].
func (ls *Layouts) MayRecordAttempts() bool { return ls.AtLevel(layout.ConsoleLevel) }

// FlowControl reports whether all nodes know queues, limiters and receipts.
func (ls *Layouts) FlowControl() bool { return ls.AtLevel(layout.RolloutLevel) }

// CountBuffered reports whether all nodes know the size of the events that an orchestration has not taken.
func (ls *Layouts) CountBuffered() bool { return ls.AtLevel(layout.RolloutLevel) }

// StoreOnce reports whether all nodes can read large payloads that are stored once.
func (ls *Layouts) StoreOnce() bool { return ls.AtLevel(layout.RolloutLevel) }

// WholeInputs reports whether all nodes find the decisions that a rewind has kept without hashes of their inputs.
func (ls *Layouts) WholeInputs() bool { return ls.AtLevel(layout.RolloutLevel) }

// KeepChildIDs reports whether all nodes know [history.KeptChild].
func (ls *Layouts) KeepChildIDs() bool {
	l := ls.Current()
	return l != nil && l.FormatLevel >= layout.KeptChildLevel
}

// Hub returns the settings of a task hub. Nobody can change those of [jobs.Hub]: a limit for all others
// would keep an operator from starting a job.
func (ls *Layouts) Hub(name history.TaskHub) history.HubSettings {
	if name == jobs.Hub {
		return history.DefaultHubSettings()
	}
	if l := ls.Current(); l != nil && l.FormatLevel >= layout.ManagementLevel {
		return l.Hub(name)
	}
	return history.HubSettings{}
}

// ShortestEntityStay returns the shortest time after which idle entities expire in any task hub. 0: none do.
func (ls *Layouts) ShortestEntityStay() (shortest time.Duration) {
	if l := ls.Current(); l != nil {
		shortest = l.OtherHubs.Retain.Entities
		for _, s := range l.Hubs {
			if stay := s.Retain.Entities; stay > 0 && (shortest == 0 || stay < shortest) {
				shortest = stay
			}
		}
	}
	return shortest
}

// DeletedHubs returns the task hubs of which everything is to be deleted.
func (ls *Layouts) DeletedHubs() []history.TaskHub {
	if l := ls.Current(); l != nil && l.FormatLevel >= layout.ManagementLevel {
		return l.DeletedHubs()
	}
	return nil
}

// Learn takes and stores a layout if it is newer than the known one.
func (ls *Layouts) Learn(l *layout.Layout) {
	if !ls.replace(l) {
		return
	}
	if stored := ls.data.Record().Layout; stored == nil || stored.Version < l.Version {
		err := ls.data.Update(func(r *Record) {
			if r.Layout == nil || r.Layout.Version < l.Version {
				r.Layout = l
			}
		})
		if err != nil {
			return // it ends the node
		}
	}
	ls.OnChange()
}

func (ls *Layouts) replace(l *layout.Layout) bool {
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
