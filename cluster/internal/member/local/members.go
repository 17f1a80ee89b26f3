package local

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// Membership tells which nodes are alive. Membership of package cluster has the contract.
type Membership interface {
	Start(ctx context.Context, self gossip.Member, seeds []string, changed func()) error
	Members() []gossip.Member
	Update(self gossip.Member)
	Leave(ctx context.Context) error
	Close() error
}

// Members is what this node knows of the cluster's processes. It is safe for concurrent use.
type Members struct {
	self  peer.NodeID
	began time.Time
	Membership

	mu    sync.Mutex // guards known
	known map[peer.NodeID]*known
}

// known is what this node knows of another one, or of itself.
type known struct {
	member gossip.Member
	alive  bool
	// lost is set when the network says that the process is gone, until it answers or a new
	// process comes.
	lost   bool
	lostAt time.Time // when the network last said so
	since  time.Time // when this process of the node was first seen, or when it left
	// info is what the process says of itself. informed is false until it has answered, and
	// again after its functions changed.
	info           NodeInfo
	informed       bool
	asking         bool
	askedFunctions uint64 // member.Functions when it was last asked
}

// MemberChanges are the nodes with a new process, those that are gone, and those that have
// begun to stop.
type MemberChanges struct{ Came, Left, Leaving []peer.NodeID }

// Any reports whether something has changed.
func (c MemberChanges) Any() bool { return len(c.Came)+len(c.Left)+len(c.Leaving) > 0 }

// NewMembers returns members that know no node until [Members.Observe] is called.
func NewMembers(self peer.NodeID, m Membership) *Members {
	return &Members{self: self, began: time.Now(), Membership: m, known: make(map[peer.NodeID]*known)}
}

// Observe compares the members with the known ones, and returns what has changed.
func (ms *Members) Observe() (c MemberChanges) {
	all := ms.Members()
	ms.mu.Lock()
	defer ms.mu.Unlock()
	present := make(map[peer.NodeID]bool)
	for _, m := range all {
		present[m.Name] = true
		k := ms.known[m.Name]
		if k == nil {
			k = &known{}
			ms.known[m.Name] = k
		}
		if !k.alive || k.member.Process != m.Process {
			k.alive, k.lost, k.since, k.informed = true, false, time.Now(), false
			c.Came = append(c.Came, m.Name)
		}
		if k.member.Functions != m.Functions {
			k.informed = false
		}
		if m.Leaving && !k.member.Leaving {
			c.Leaving = append(c.Leaving, m.Name)
		}
		k.member = m
	}
	for name, k := range ms.known {
		if k.alive && !present[name] {
			k.alive, k.informed, k.since = false, false, time.Now()
			c.Left = append(c.Left, name)
		}
	}
	return c
}

// LearnAddresses makes [Members.Address] work before the first call of [Members.Observe].
func (ms *Members) LearnAddresses() {
	all := ms.Members()
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, m := range all {
		ms.known[m.Name] = &known{member: gossip.Member{PeerAddr: m.PeerAddr}, since: ms.began}
	}
}

// ToAsk returns the nodes whose process has not yet said what it binds, each until SetInfo
// is called for it.
func (ms *Members) ToAsk() (nodes []peer.NodeID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for name, k := range ms.known {
		if k.alive && !k.informed && !k.asking {
			k.asking, k.askedFunctions = true, k.member.Functions
			nodes = append(nodes, name)
		}
	}
	return nodes
}

// SetInfo takes what a node of ToAsk said; err: it did not answer. ok is false if the answer
// is not one of the node's present process; leaving is true if that takes no new work.
func (ms *Members) SetInfo(name peer.NodeID, info NodeInfo, err error) (ok, leaving bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	k := ms.known[name]
	k.asking = false
	ok = err == nil && k.alive && info.Process == k.member.Process
	if ok {
		k.info, k.informed = info, k.askedFunctions == k.member.Functions // or the answer may be out of date
	}
	return ok, k.member.Leaving
}

// AllInformed reports whether every process has said what it binds.
func (ms *Members) AllInformed() bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, k := range ms.known {
		if k.alive && !k.informed {
			return false
		}
	}
	return true
}

// Others returns the members that are alive, without this node.
func (ms *Members) Others() []gossip.Member {
	return slices.DeleteFunc(slices.Clone(ms.Members()), func(m gossip.Member) bool { return m.Name == ms.self })
}

// Names returns the names of the members that are alive, including this node.
func (ms *Members) Names() (names []peer.NodeID) {
	for _, m := range ms.Members() {
		names = append(names, m.Name)
	}
	return names
}

// Get returns what a node says of itself, if it is alive.
func (ms *Members) Get(name peer.NodeID) (gossip.Member, bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil && k.alive {
		return k.member, true
	}
	return gossip.Member{}, false
}

// FormatLevel returns the newest format level that a node knows, as last heard; 0 if it was
// never seen.
func (ms *Members) FormatLevel(name peer.NodeID) int {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.member.FormatLevel
	}
	return 0
}

// Address returns where a node listens for its peers, as last heard.
func (ms *Members) Address(name peer.NodeID) string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.member.PeerAddr
	}
	return ""
}

// IsAlive reports whether a node is alive, and since when this node has seen it so.
func (ms *Members) IsAlive(name peer.NodeID) (alive bool, since time.Time) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.alive, k.since
	}
	return false, ms.began
}

// with returns the other nodes whose information fits, by name.
func (ms *Members) with(fits func(NodeInfo) bool) []peer.NodeID {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	var nodes []peer.NodeID
	for name, k := range ms.known {
		if k.alive && name != ms.self && fits(k.info) {
			nodes = append(nodes, name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// Versions returns the versions that other nodes bind, as "name@version", with repetitions.
func (ms *Members) Versions() (all []string) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for name, k := range ms.known {
		if k.alive && name != ms.self {
			all = append(all, k.info.Versions...)
		}
	}
	return all
}

// Gone reports whether the process of a node that did not answer has ended. The network
// often knows that much sooner than the membership: the connection was refused or reset.
func (ms *Members) Gone(name peer.NodeID) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	k := ms.known[name]
	return k == nil || !k.alive || k.lost
}

// LastSilence returns when the last node has left whose process may only be cut off, or zero. It looks at the nodes
// that this process has seen and at those of the layout, which may be nil, except the present ones.
//
// A process has ended if it said that it stops, and closed its connections. A refused connection alone may come from
// a firewall, so it counts only after [history.QueueGrace].
func (ms *Members) LastSilence(l *layout.Layout, present map[peer.NodeID]uint64) (last time.Time) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	absent := func(name peer.NodeID) bool { _, there := present[name]; return !there && name != ms.self }
	if l != nil && slices.ContainsFunc(l.Nodes, func(n layout.Node) bool { return absent(n.Name) && ms.known[n.Name] == nil }) {
		last = ms.began
	}
	for name, k := range ms.known {
		switch {
		case !absent(name), k.lost && k.member.Leaving:
		case k.alive: // Observe is yet to be called
			return time.Now()
		case k.lost && k.lostAt.After(k.since) && time.Since(k.since) >= history.QueueGrace:
		case k.since.After(last):
			last = k.since
		}
	}
	return last
}

// SaidLeaving reports whether the last known process of a node has begun a graceful stop.
func (ms *Members) SaidLeaving(name peer.NodeID) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	k := ms.known[name]
	return k != nil && k.member.Leaving
}

// Lost notes that the network says that a node's process is gone.
func (ms *Members) Lost(name peer.NodeID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		k.lost, k.lostAt = true, time.Now()
	}
}

// Answered notes that a node's process has answered.
func (ms *Members) Answered(name peer.NodeID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		k.lost = false
	}
}

// Processes returns the nodes that are alive, each with the number of its process.
func (ms *Members) Processes() map[peer.NodeID]uint64 {
	processes := make(map[peer.NodeID]uint64)
	for _, m := range ms.Members() {
		processes[m.Name] = m.Process
	}
	return processes
}

// BindingOrchestration returns the other nodes that bind an orchestration, by name.
func (ms *Members) BindingOrchestration(name string) []peer.NodeID {
	return ms.with(func(i NodeInfo) bool { return slices.Contains(i.Orchestrations, name) })
}

// BindingEntity returns the other nodes that bind an entity, by name.
func (ms *Members) BindingEntity(name string) []peer.NodeID {
	return ms.with(func(i NodeInfo) bool { return slices.Contains(i.Entities, name) })
}

// BindingActivity returns the other nodes that bind an activity.
func (ms *Members) BindingActivity(name string) []peer.NodeID {
	return ms.with(func(i NodeInfo) bool { return slices.Contains(i.Activities, name) })
}

// CodeOf identifies what a node can run, as its process said.
func (ms *Members) CodeOf(name peer.NodeID) string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return CodeID(k.info.Program, k.member.Functions)
	}
	return ""
}

// ProgramOf returns the [NodeInfo].Program of a node.
func (ms *Members) ProgramOf(name peer.NodeID) string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.info.Program
	}
	return ""
}

// EntitiesOf returns the entities that a node binds, and its [NodeInfo].EntityCode and EntityShapes.
func (ms *Members) EntitiesOf(name peer.NodeID) (entities []string, code string, shapes map[string]uint64) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.info.Entities, k.info.EntityCode, k.info.EntityShapes
	}
	return nil, "", nil
}

// InputsOf returns the [NodeInfo].Inputs of a node.
func (ms *Members) InputsOf(name peer.NodeID) history.Inputs {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.info.Inputs
	}
	return history.Inputs{}
}

// Infos returns what the processes of the other nodes have said, if they are alive.
func (ms *Members) Infos() map[peer.NodeID]NodeInfo {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	all := make(map[peer.NodeID]NodeInfo)
	for name, k := range ms.known {
		if k.alive && name != ms.self && k.info.Process == k.member.Process {
			all[name] = k.info
		}
	}
	return all
}

// CodeID identifies what a process can run: its program and the functions that it binds. One program
// can bind different ones, for example because of its arguments.
func CodeID(program string, functions uint64) string { return fmt.Sprintf("%s+%x", program, functions) }

// LayoutNode returns a member as a layout has it.
func LayoutNode(m gossip.Member) layout.Node {
	return layout.Node{Name: m.Name, PeerAddr: m.PeerAddr, APIAddr: m.APIAddr, GossipAddr: m.GossipAddr}
}

// ZoneOf returns the zone that a node names, or else the one in the layout.
func (ms *Members) ZoneOf(l *layout.Layout, name peer.NodeID) string {
	m, _ := ms.Get(name)
	return cmp.Or(m.Zone, l.Zones[name])
}
