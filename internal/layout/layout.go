package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/peer"
)

// SystemGroup is the Raft group that holds the layout. Partitions count from 1.
const SystemGroup = 0

// ErrOtherCluster: the data, or a node, belongs to another cluster.
var ErrOtherCluster = errors.New("belongs to another cluster")

// Layout is what the cluster shall be. A value never changes after it was shared.
//
// The leader of the system group writes it. As long as an older program may lead that group, it
// drops the fields that it does not know. So rely on a new field only at the format level of the
// release that adds it.
type Layout struct {
	Cluster string
	Version uint64
	// FormatLevel is the newest level of forms that leaders may write. It never falls. Nodes that
	// do not know it refuse to serve.
	FormatLevel int
	Nodes       []Node // by name
	// Zones has the zone of each node that has one. Replicas of a group are spread over them.
	Zones map[peer.NodeID]string `json:",omitempty"`
	// Away are nodes that have been dead for long, by name. They get no replicas while at
	// least [replication] other nodes are there.
	Away []peer.NodeID `json:",omitempty"`
	// Removed are nodes that a person has removed, the latest last. They may not come back
	// with their old data.
	Removed []peer.NodeID `json:",omitempty"`
	// Drained are nodes that get no new work, by name. They keep their replicas.
	Drained []peer.NodeID `json:",omitempty"`
	// Replace has the last order for each node to replace its replicas. An order is the version of the layout that
	// added it. It stays, and the node remembers that it has followed it.
	Replace map[peer.NodeID]uint64 `json:",omitempty"`
	// Recovered counts the recoveries of the system group.
	Recovered uint64 `json:",omitempty"`
	// LastBackup is when the last backup was completed.
	LastBackup time.Time `json:",omitzero"`
	// Restored is when the cluster was restored from a backup, unless the old one was frozen.
	Restored time.Time `json:",omitzero"`
	// LostSince is set with Restored: it is when that backup began.
	LostSince time.Time `json:",omitzero"`
	// Paused is set from a restore with a pause until somebody resumes the cluster.
	Paused bool `json:",omitempty"`
	// Freeze says whether the cluster stands still.
	Freeze freeze.State `json:",omitzero"`
	Settings
	// System is where the replicas of the system group shall be.
	System     Placement
	Partitions []Partition // by ID
}

// Node is a member of the cluster.
type Node struct {
	Name       peer.NodeID
	PeerAddr   string
	APIAddr    string
	GossipAddr string
}

// Partition is a Raft group that owns slots.
type Partition struct {
	ID    uint32
	Slots []SlotRange
	Placement
}

// SlotRange is the slots First to Last, both included.
type SlotRange struct{ First, Last history.Slot }

// Placement is where the replicas of a group shall be.
type Placement struct {
	Replicas  []peer.NodeID // by name
	Preferred peer.NodeID   // the node that shall lead
}

// Voters returns the nodes whose replicas shall vote. Of two replicas, only the preferred
// leader votes. Two voters would need each other, so the loss of either would stop the group.
func (p Placement) Voters() []peer.NodeID {
	if len(p.Replicas) < replication {
		return []peer.NodeID{p.Preferred}
	}
	return p.Replicas
}

// New returns the first layout of a cluster, with the newest format level.
func New(cluster string, nodes []Node, partitions int) *Layout {
	l := &Layout{Cluster: cluster, Version: 1, FormatLevel: FormatLevel}
	for i := range partitions {
		first := history.Slot(i * history.Slots / partitions)
		last := history.Slot((i+1)*history.Slots/partitions - 1)
		l.Partitions = append(l.Partitions, Partition{ID: uint32(i + 1), Slots: []SlotRange{{first, last}}})
	}
	l.Nodes = byName(nodes)
	l.place()
	return l
}

// WithNode returns the layout with one more node, or with new addresses of a node that it
// has; l itself if that changes nothing.
func (l *Layout) WithNode(n Node) *Layout {
	return l.with(func(next *Layout) { next.setNode(n) })
}

func (l *Layout) setNode(n Node) {
	l.Nodes = byName(append(l.nodesWithout(n.Name), n))
	l.Removed = without(l.Removed, n.Name)
}

// WithoutNode returns the layout without a node. It must have another one.
func (l *Layout) WithoutNode(name peer.NodeID) *Layout {
	return l.with(func(next *Layout) {
		next.Nodes = l.nodesWithout(name)
		next.setZones(nil)
		next.Away = without(l.Away, name)
		next.Drained = without(l.Drained, name)
		next.Replace = maps.Clone(l.Replace)
		delete(next.Replace, name)
		next.Removed = append(without(l.Removed, name), name)
		next.Removed = next.Removed[max(0, len(next.Removed)-maxRemoved):]
	})
}

// WithAway returns the layout for a cluster in which the given nodes have been dead for long;
// l itself if that changes nothing.
func (l *Layout) WithAway(away []peer.NodeID) *Layout {
	return l.with(func(next *Layout) {
		next.Away = slices.DeleteFunc(l.Names(), func(n peer.NodeID) bool { return !slices.Contains(away, n) })
	})
}

// WithReplace returns the layout with a new order for a node to replace its replicas.
func (l *Layout) WithReplace(name peer.NodeID) *Layout {
	return l.with(func(next *Layout) {
		next.Replace = make(map[peer.NodeID]uint64)
		maps.Copy(next.Replace, l.Replace)
		next.Replace[name] = l.Version + 1
	})
}

// WithLastBackup returns the layout with the time of the last backup.
func (l *Layout) WithLastBackup(at time.Time) *Layout {
	return l.with(func(next *Layout) { next.LastBackup = at.UTC() })
}

// WithRevoked returns the layout with other revocations; l itself if that changes nothing.
func (l *Layout) WithRevoked(r certs.Revoked) *Layout {
	return l.with(func(next *Layout) { next.Revoked = r })
}

// HasRemoved reports whether a person has removed the node of a name.
func (l *Layout) HasRemoved(name peer.NodeID) bool { return slices.Contains(l.Removed, name) }

// maxRemoved is how many removed nodes a layout remembers.
const maxRemoved = 256

// with returns a changed layout, with all groups placed anew; l itself if that changes
// nothing.
func (l *Layout) with(change func(next *Layout)) *Layout {
	next := *l
	change(&next)
	next.place()
	if bytes.Equal(next.Encode(), l.Encode()) {
		return l
	}
	next.Version++
	return &next
}

func (l *Layout) nodesWithout(name peer.NodeID) []Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n Node) bool { return n.Name == name })
}

func byName(nodes []Node) []Node {
	return slices.SortedFunc(slices.Values(nodes), func(a, b Node) int { return strings.Compare(string(a.Name), string(b.Name)) })
}

// recoveredVersions is by how much a recovery raises the version. Nodes may know layouts
// that the system group has lost, and must not take them for newer ones.
const recoveredVersions = 1 << 20

// AfterRecovery returns the layout with which a recovered system group continues: the newer
// one of l and of known, which the leader's node has stored, with a version above all that
// were lost. If l has seen all recoveries up to generation, it returns l itself.
func (l *Layout) AfterRecovery(known *Layout, generation uint64) *Layout {
	if generation <= l.Recovered {
		return l
	}
	next := *l
	if known != nil && known.Cluster == l.Cluster && known.Version > l.Version {
		next = *known
	}
	next.Version += recoveredVersions
	next.Recovered = generation
	next.Replace = nil               // an open order may be for the node that has survived
	next.Freeze.Since = next.Version // partitions may have the freeze of a layout that was lost
	return &next
}

// place places all groups on the nodes.
func (l *Layout) place() {
	current := []Placement{l.System}
	for _, p := range l.Partitions {
		current = append(current, p.Placement)
	}
	usable := l.usable(current)
	if len(usable) < replication {
		placed := placeOnFew(usable, l.unfitToLead(usable), current)
		l.setPlacements(placed[0], placed[1:])
		return
	}
	z := l.zoning(usable, current)
	// The system group is placed alone, so that its load does not count.
	l.setPlacements(place(usable, z, current[:1])[0], place(usable, z, current[1:]))
}

func (l *Layout) setPlacements(system Placement, partitions []Placement) {
	l.System, l.Partitions = system, slices.Clone(l.Partitions)
	for i, p := range partitions {
		l.Partitions[i].Placement = p
	}
}

// usable returns the nodes that can have replicas, by name: those that are not away. If they
// are too few, it adds the nodes that have the most replicas now.
func (l *Layout) usable(current []Placement) []peer.NodeID {
	usable, away := except(l.Names(), l.Away), slices.Clone(l.Away)
	load := make(map[peer.NodeID]int)
	for _, p := range current {
		for _, n := range p.Replicas {
			load[n]++
		}
	}
	for len(usable) < replication && len(away) > 0 {
		n := most(away, load)
		usable, away = append(usable, n), without(away, n)
	}
	slices.Sort(usable)
	return usable
}

// Names returns the names of all nodes, in order.
func (l *Layout) Names() []peer.NodeID {
	names := make([]peer.NodeID, len(l.Nodes))
	for i, n := range l.Nodes {
		names[i] = n.Name
	}
	return names
}

// Node returns the node of a name.
func (l *Layout) Node(name peer.NodeID) (Node, bool) {
	for _, n := range l.Nodes {
		if n.Name == name {
			return n, true
		}
	}
	return Node{}, false
}

// Group returns where the replicas of a group shall be.
func (l *Layout) Group(id uint32) (Placement, bool) {
	if id == SystemGroup {
		return l.System, true
	}
	for _, p := range l.Partitions {
		if p.ID == id {
			return p.Placement, true
		}
	}
	return Placement{}, false
}

// Groups returns the IDs of all groups, the system group first.
func (l *Layout) Groups() []uint32 {
	ids := []uint32{SystemGroup}
	for _, p := range l.Partitions {
		ids = append(ids, p.ID)
	}
	return ids
}

// PartitionOf returns the partition that owns a slot.
func (l *Layout) PartitionOf(s history.Slot) uint32 {
	for _, p := range l.Partitions {
		for _, r := range p.Slots {
			if s >= r.First && s <= r.Last {
				return p.ID
			}
		}
	}
	panic(fmt.Sprintf("layout: layout %d gives slot %d to no partition", l.Version, s))
}

// encodingVersion is the first byte of an encoded layout. JSON follows, because the record
// is small and people read it.
const encodingVersion = 1

// Encode returns the form in which a layout is stored and sent.
func (l *Layout) Encode() []byte {
	b, err := json.Marshal(l)
	if err != nil {
		panic(fmt.Sprintf("layout: encode layout: %v", err)) // it has only encodable fields
	}
	return append([]byte{encodingVersion}, b...)
}

// Decode reads what [Layout.Encode] returned, for a program that knows the format levels up to
// known. Error: ErrNewerFormat.
func Decode(b []byte, known int) (*Layout, error) {
	if len(b) == 0 || b[0] != encodingVersion {
		return nil, fmt.Errorf("decode layout: %w", ErrNewerFormat)
	}
	l := new(Layout)
	if err := json.Unmarshal(b[1:], l); err != nil {
		return nil, fmt.Errorf("decode layout: %w", err)
	}
	if err := l.CheckLevel(known); err != nil {
		return nil, err
	}
	if err := l.Check(); err != nil {
		return nil, fmt.Errorf("decode layout %d: %w", l.Version, err)
	}
	return l, nil
}

// Check says what is wrong with a layout. Every slot must belong to exactly one partition,
// and every group must have its replicas on nodes of the layout.
func (l *Layout) Check() error {
	var owners [history.Slots]uint32
	for _, p := range l.Partitions {
		if p.ID == SystemGroup {
			return fmt.Errorf("a partition has the ID of the system group")
		}
		for _, r := range p.Slots {
			if r.First > r.Last || r.Last >= history.Slots {
				return fmt.Errorf("partition %d has the slots %d to %d", p.ID, r.First, r.Last)
			}
			for s := int(r.First); s <= int(r.Last); s++ {
				if owners[s] != 0 {
					return fmt.Errorf("slot %d belongs to partitions %d and %d", s, owners[s], p.ID)
				}
				owners[s] = p.ID
			}
		}
	}
	for s, owner := range owners {
		if owner == 0 {
			return fmt.Errorf("slot %d belongs to no partition", s)
		}
	}
	for _, id := range l.Groups() {
		g, _ := l.Group(id)
		if len(g.Replicas) == 0 || !slices.Contains(g.Replicas, g.Preferred) {
			return fmt.Errorf("group %d has replicas on %v and prefers %q", id, g.Replicas, g.Preferred)
		}
		for _, name := range g.Replicas {
			if _, ok := l.Node(name); !ok {
				return fmt.Errorf("group %d has a replica on %q, which is no node", id, name)
			}
		}
	}
	return nil
}
