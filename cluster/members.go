package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/gossip"
	"github.com/reprise-run/reprise/internal/peer"
)

// Membership tells which nodes are alive. It is only a hint: news may come late, twice, or be
// wrong. It is safe for concurrent use.
type Membership interface {
	// Start makes this node known as self and begins to watch the others. It calls changed,
	// which does not block, after the members or what they say of themselves have changed. It
	// contacts the seeds again and again until one answers. An error is about this node's own
	// configuration, or [ErrOtherCluster] if a seed refused it.
	Start(ctx context.Context, self Member, seeds []string, changed func()) error
	// Members returns the members that are alive, including this node.
	Members() []Member
	// Update changes what this node says of itself.
	Update(self Member)
	// Leave tells the others that this node stops.
	Leave(ctx context.Context) error
	// Close ends the watch and waits for everything that Start started.
	Close() error
}

// Member is what a node says of itself.
type Member = gossip.Member

// members is what this node knows of the cluster's processes. It is safe for concurrent use.
type members struct {
	self  peer.NodeID
	began time.Time
	Membership

	mu    sync.Mutex // guards known
	known map[peer.NodeID]*known
}

// known is what this node knows of another one, or of itself.
type known struct {
	member Member
	alive  bool
	// lost is set when the network says that the process is gone, until it answers or a new
	// process comes.
	lost  bool
	since time.Time // when this process of the node was first seen, or when it left
	// info is what the process says of itself. informed is false until it has answered, and
	// again after its functions changed.
	info           nodeInfo
	informed       bool
	asking         bool
	askedFunctions uint64 // member.Functions when it was last asked
}

// memberChanges are the nodes with a new process, those that are gone, and those that have
// begun to stop.
type memberChanges struct{ came, left, leaving []peer.NodeID }

func (c memberChanges) any() bool { return len(c.came)+len(c.left)+len(c.leaving) > 0 }

func newMembers(self peer.NodeID, m Membership) *members {
	return &members{self: self, began: time.Now(), Membership: m, known: make(map[peer.NodeID]*known)}
}

// observe compares the members with the known ones, and returns what has changed.
func (ms *members) observe() (c memberChanges) {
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
			c.came = append(c.came, m.Name)
		}
		if k.member.Functions != m.Functions {
			k.informed = false
		}
		if m.Leaving && !k.member.Leaving {
			c.leaving = append(c.leaving, m.Name)
		}
		k.member = m
	}
	for name, k := range ms.known {
		if k.alive && !present[name] {
			k.alive, k.informed, k.since = false, false, time.Now()
			c.left = append(c.left, name)
		}
	}
	return c
}

// toAsk returns the nodes whose process has not yet said what it binds, each until informed
// is called for it.
func (ms *members) toAsk() (nodes []peer.NodeID) {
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

// informed takes what a node of toAsk said; err: it did not answer. ok is false if the answer
// is not one of the node's present process; leaving is true if that takes no new work.
func (ms *members) informed(name peer.NodeID, info nodeInfo, err error) (ok, leaving bool) {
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

// allInformed reports whether every process has said what it binds.
func (ms *members) allInformed() bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, k := range ms.known {
		if k.alive && !k.informed {
			return false
		}
	}
	return true
}

// others returns the members that are alive, without this node.
func (ms *members) others() []Member {
	return slices.DeleteFunc(slices.Clone(ms.Members()), func(m Member) bool { return m.Name == ms.self })
}

// names returns the names of the members that are alive, including this node.
func (ms *members) names() (names []peer.NodeID) {
	for _, m := range ms.Members() {
		names = append(names, m.Name)
	}
	return names
}

// get returns what a node says of itself, if it is alive.
func (ms *members) get(name peer.NodeID) (Member, bool) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil && k.alive {
		return k.member, true
	}
	return Member{}, false
}

// formatLevel returns the newest format level that a node knows, as last heard; 0 if it was
// never seen.
func (ms *members) formatLevel(name peer.NodeID) int {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.member.FormatLevel
	}
	return 0
}

// address returns where a node listens for its peers, as last heard.
func (ms *members) address(name peer.NodeID) string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.member.PeerAddr
	}
	return ""
}

// isAlive reports whether a node is alive, and since when this node has seen it so.
func (ms *members) isAlive(name peer.NodeID) (alive bool, since time.Time) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return k.alive, k.since
	}
	return false, ms.began
}

// with returns the other nodes whose information fits, by name.
func (ms *members) with(fits func(nodeInfo) bool) []peer.NodeID {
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

// versions returns the versions that other nodes bind, as "name@version", with repetitions.
func (ms *members) versions() (all []string) {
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
func (ms *members) Gone(name peer.NodeID) bool {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	k := ms.known[name]
	return k == nil || !k.alive || k.lost
}

// lost notes that the network says that a node's process is gone.
func (ms *members) lost(name peer.NodeID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		k.lost = true
	}
}

// Answered notes that a node's process has answered.
func (ms *members) Answered(name peer.NodeID) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		k.lost = false
	}
}

// Processes returns the nodes that are alive, each with the number of its process.
func (ms *members) Processes() map[peer.NodeID]uint64 {
	processes := make(map[peer.NodeID]uint64)
	for _, m := range ms.Members() {
		processes[m.Name] = m.Process
	}
	return processes
}

// bindingOrchestration returns the other nodes that bind an orchestration, by name.
func (ms *members) bindingOrchestration(name string) []peer.NodeID {
	return ms.with(func(i nodeInfo) bool { return slices.Contains(i.Orchestrations, name) })
}

// bindingEntity returns the other nodes that bind an entity, by name.
func (ms *members) bindingEntity(name string) []peer.NodeID {
	return ms.with(func(i nodeInfo) bool { return slices.Contains(i.Entities, name) })
}

// codeOf identifies what a node can run, as its process said.
func (ms *members) codeOf(name peer.NodeID) string {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	if k := ms.known[name]; k != nil {
		return codeID(k.info.Program, k.member.Functions)
	}
	return ""
}

// activityPeers is what activities know of the other nodes.
type activityPeers struct {
	*members
	layouts *layouts
}

// Isolated implements [activities.Peers]. The only voter of two nodes is never isolated: the
// other node can do nothing without it.
func (p activityPeers) Isolated() bool {
	l := p.layouts.current()
	return l == nil || len(p.Members()) < 2 && !slices.Equal(l.System.Voters(), []peer.NodeID{p.self})
}
