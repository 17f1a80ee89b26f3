package local

import (
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
)

// Layouts keeps the newest layout that this node has seen. It is safe for concurrent use.
//
// A node does not work with a layout below its [Layouts.DueLevel]. Until the level has risen, it only replicates and
// votes: it leads no partition and serves no request, like a node that has not joined yet. So it writes and sends no
// form that the level of its cluster does not allow.
type Layouts struct {
	data  *DataDir
	alone int // the format level that a node without peers takes
	// OnChange is called after a newer layout was stored. Set it before the first call of Learn.
	OnChange func()

	mu      sync.Mutex     // guards the fields below
	newest  *layout.Layout // nil until known
	current *layout.Layout // nil until a layout has had its due level; from then on, newest
	slots   [history.Slots]uint32
}

// NewLayouts returns layouts that store what they learn in data. They know none yet. alone is the format level that
// the node takes if it has no peers.
func NewLayouts(data *DataDir, alone int) *Layouts { return &Layouts{data: data, alone: alone} }

// Current returns the layout with which this node works; nil until it has one.
func (ls *Layouts) Current() *layout.Layout {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.current
}

// Newest is like [Layouts.Current], but also returns a layout whose level has yet to rise.
func (ls *Layouts) Newest() *layout.Layout {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.newest
}

// DueLevel returns the format level to which a layout rises without a command or a wait.
func (ls *Layouts) DueLevel(l *layout.Layout) int {
	if len(l.Nodes) == 1 && l.Nodes[0].Name == ls.data.Record().Name {
		return ls.alone
	}
	return layout.OldestLevel
}

// PartitionOf returns the partition that owns a slot; 0 until the layout is known.
func (ls *Layouts) PartitionOf(slot history.Slot) uint32 {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.slots[slot]
}

// FormatLevel returns the format level at which this node works. It is at least [layout.OldestLevel].
func (ls *Layouts) FormatLevel() int {
	if l := ls.Current(); l != nil {
		return l.FormatLevel
	}
	return layout.OldestLevel
}

// Secret returns that of the cluster; nil while it has none.
func (ls *Layouts) Secret() history.Secret {
	if l := ls.Current(); l != nil {
		return l.Secret
	}
	return nil
}

// Hub returns the settings of a task hub. Nobody can change those of [jobs.Hub]: a limit for all others
// would keep an operator from starting a job.
func (ls *Layouts) Hub(name history.TaskHub) history.HubSettings {
	if name == jobs.Hub {
		return history.DefaultHubSettings()
	}
	if l := ls.Current(); l != nil {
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
	if l := ls.Current(); l != nil {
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
	due := ls.DueLevel(l)
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.newest != nil && ls.newest.Version >= l.Version {
		return false
	}
	if ls.newest = l; ls.current == nil && l.FormatLevel < due {
		return true
	}
	ls.current = l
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

// Freeze returns the freeze of the current layout.
func (ls *Layouts) Freeze() freeze.State {
	if l := ls.Current(); l != nil {
		return l.Freeze
	}
	return freeze.State{}
}

// Paused reports whether the leaders on this node must run nothing. Without a layout, that is not known yet.
func (ls *Layouts) Paused() bool {
	l := ls.Current()
	return l == nil || l.Paused
}
