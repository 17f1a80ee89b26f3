package roster

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/peer"
)

// Roster is the members of one cluster. It is safe for concurrent use.
type Roster struct {
	mu    sync.Mutex // guards alive, and the fields of its members
	alive map[peer.NodeID]*membership
}

// New returns a roster without members.
func New() *Roster { return &Roster{alive: map[peer.NodeID]*membership{}} }

// Process returns the membership for a new process. Close it when the process crashes.
func (r *Roster) Process() cluster.Membership { return &membership{Roster: r} }

// membership is the [cluster.Membership] of one process. Once that has crashed, it changes nothing.
type membership struct {
	*Roster
	self    cluster.Member
	changed func()
}

// Start implements [cluster.Membership].
func (m *membership) Start(_ context.Context, self cluster.Member, _ []string, changed func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.self, m.changed, m.alive[self.Name] = self, changed, m
	m.tellOthers()
	return nil
}

// Members implements [cluster.Membership].
func (m *membership) Members() (all []cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.alive[m.self.Name] != m {
		return []cluster.Member{m.self}
	}
	for _, name := range slices.Sorted(maps.Keys(m.alive)) {
		all = append(all, m.alive[name].self)
	}
	return all
}

// Update implements [cluster.Membership].
func (m *membership) Update(self cluster.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	differs := m.self != self
	if m.self = self; differs && m.alive[self.Name] == m {
		m.tellOthers()
	}
}

// Leave implements [cluster.Membership].
func (m *membership) Leave(context.Context) error { return m.Close() }

// Close implements [cluster.Membership].
func (m *membership) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.alive[m.self.Name] == m {
		delete(m.alive, m.self.Name)
		m.tellOthers()
	}
	return nil
}

// tellOthers must be called with mu held.
func (m *membership) tellOthers() {
	for _, other := range m.alive {
		if other != m {
			other.changed()
		}
	}
}
