package manage

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/control"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/gossip"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/news"
	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// Admin describes the cluster, and changes its nodes and its state: drain, remove, freeze, upgrade and the like.
// The leader of the system group makes these changes; package control has that side.
type Admin struct {
	runs *Runs

	self        peer.NodeID
	log         *slog.Logger
	ctx         context.Context
	clock       func() time.Time
	stopGrace   time.Duration
	access      *access.Control
	secrets     *local.Secrets
	host        *raftlog.Host
	rpc         *rpc.Endpoint
	members     *local.Members
	layouts     *local.Layouts
	replicas    *local.Replicas
	changed     *local.Broadcast
	router      *route.Router
	control     *control.Control
	feed        *news.Feed
	hosts       *dispatch.Hosts
	askAll      func(context.Context) map[peer.NodeID]*local.NodeInfo
	askInfo     func(context.Context, peer.NodeID) (local.NodeInfo, error)
	revocations func() certs.Revoked
	wakeFollow  func()
}

// Description describes a cluster. It combines the answers of several nodes, so it is not a
// snapshot.
type Description struct {
	ClusterID string
	// Layout is the version of the layout.
	Layout uint64
	// Self is the node that answered.
	Self       string
	Nodes      []NodeDescription
	Partitions []PartitionDescription
	// FormatLevel is the newest level of forms that nodes write.
	FormatLevel int
	// NextFormatLevel is the level to which the cluster can rise when all nodes support it; 0 if
	// none of them knows a newer one. UpgradeWaitsFor are the reasons why it cannot rise yet.
	NextFormatLevel int
	UpgradeWaitsFor []string
	// LastBackup is when the last backup was completed; zero if the cluster has recorded none.
	LastBackup time.Time
	// Paused is set while nothing runs, after a restore with a pause.
	Paused bool
	// Freezing is set while a freeze waits for running work, and Frozen from then until the thaw.
	Freezing, Frozen bool
}

// NodeState says how a node is.
type NodeState string

// The states of a node.
const (
	NodeAlive   NodeState = "alive"
	NodeLeaving NodeState = "leaving"
	NodeDead    NodeState = "dead" // in the layout, but not alive
)

// NodeDescription describes a node.
type NodeDescription struct {
	Name       string
	State      NodeState
	APIAddr    string
	PeerAddr   string
	GossipAddr string
	// Zone is cluster.Config.Zone.
	Zone string
	// ConsoleURL is cluster.Node.ConsoleURL; empty if the node did not answer.
	ConsoleURL string
	// Release is the release of the node's program; empty if the node did not answer.
	Release string
	// FormatLevel is the newest format level that the program knows; 0 if the node is dead.
	FormatLevel int
	Labels      map[string]string
	// Orchestrations are names, and versions of them as "name@version".
	Orchestrations []string
	Activities     []string
	Entities       []string
	// Running is how many activities run on the node now.
	Running int
	// Drained is set if the node gets no new work; see [Admin.DrainNode]. DrainWaitsFor says what it still does.
	// That is empty when the drain is complete.
	Drained       bool
	DrainWaitsFor []string
	// ClockAhead is how far the node's wall clock is ahead of the median of all clocks; 0 if
	// that is not known.
	ClockAhead time.Duration
	// ClockWrong is set if that is more than a second. Then the node leads no partition that
	// another one can lead.
	ClockWrong bool
	// Problems say what else keeps the node from leading: a slow disk, a node that it cannot connect
	// to, or a partition that it has failed to lead in the last ten minutes. A node that did not answer has
	// a problem only if it has reported that its stores do not open.
	Problems []string
	// Withheld says which orchestrators the node does not run because of preflight, and why.
	Withheld []string
	// DiskFree and DiskSize are the free bytes on the disk of the data directory, and its size; 0
	// if that is not known.
	DiskFree, DiskSize uint64
	// DiskLow is set if little is free. If a majority of a partition's nodes is like this, clients
	// can start nothing new there.
	DiskLow bool
	// DiskFull is set if nearly nothing is free. Then nothing runs there.
	DiskFull bool
	// DamagedFiles are the files in which the node has found damage. Problems names the repair.
	DamagedFiles []string
}

// PartitionDescription describes a partition, or the system group (ID 0, no
// slots).
type PartitionDescription struct {
	ID    uint32
	Slots []SlotRange
	// Leader is empty where none is known.
	Leader    string
	Preferred string
	Epoch     uint64
	Replicas  []ReplicaDescription
}

// ReplicaDescription describes a replica of a partition.
type ReplicaDescription struct {
	Node string
	// ServerID is the replica's Raft identity.
	ServerID string
	// Voter is false while the replica catches up.
	Voter bool
	// Applied is the newest applied log index; 0 where the node did not answer.
	Applied uint64
	// Reachable is false where the node did not answer, or does not run this replica.
	Reachable bool
	// Damage says why the node does not run the replica.
	Damage string
	// CatchUp is the zero value unless the replica is far behind its leader.
	CatchUp raftlog.CatchUp
}

// SlotRange is the slots First to Last, both included.
type SlotRange = layout.SlotRange

// Describe describes the cluster. It fails only while this node knows no layout.
func (ad *Admin) Describe(ctx context.Context) (Description, error) {
	d, _, err := ad.describeWithInfo(ctx)
	return d, err
}

// describeWithInfo also returns what the nodes have said.
func (ad *Admin) describeWithInfo(ctx context.Context) (Description, map[peer.NodeID]*local.NodeInfo, error) {
	l := ad.layouts.Current()
	if l == nil {
		return Description{}, nil, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	members := ad.members.Members()
	told := ad.askAll(ctx)
	d := Description{ClusterID: l.Cluster, Layout: l.Version, Self: string(ad.self), FormatLevel: l.FormatLevel, LastBackup: l.LastBackup, Paused: l.Paused}
	d.Freezing, d.Frozen = l.Freeze.Stage.Freezing(), l.Freeze.Stage == freeze.Frozen
	for _, node := range l.Nodes {
		described := describeNode(node, members, told[node.Name])
		described.Zone = ad.members.ZoneOf(l, node.Name)
		if told[node.Name] == nil {
			described.Problems = unopenedProblems(node.Name, told)
		}
		d.Nodes = append(d.Nodes, described)
	}
	d.findUpgrade()
	d.findDrains(l, told, ad.access.Sees(ctx, "*"))
	for _, g := range l.Groups() {
		d.Partitions = append(d.Partitions, describePartition(l, g, told))
	}
	return d, told, nil
}

// describeNode combines what the layout, gossip and the node itself say. info is nil if the node did not answer.
func describeNode(node layout.Node, members []gossip.Member, info *local.NodeInfo) NodeDescription {
	d := NodeDescription{
		Name: string(node.Name), State: NodeDead,
		APIAddr: node.APIAddr, PeerAddr: node.PeerAddr, GossipAddr: node.GossipAddr,
	}
	for _, m := range members {
		if m.Name != node.Name {
			continue
		}
		d.State, d.APIAddr, d.PeerAddr, d.GossipAddr = NodeAlive, m.APIAddr, m.PeerAddr, m.GossipAddr
		d.FormatLevel = m.FormatLevel
		if m.Leaving {
			d.State = NodeLeaving
		}
	}
	if info != nil {
		d.Labels, d.Orchestrations, d.Activities, d.Running = info.Labels, slices.Concat(info.Orchestrations, info.Versions), info.Activities, info.Running
		d.Entities, d.Release = info.Entities, info.Release
		d.ClockAhead, d.ClockWrong = info.Clock.Ahead, info.Clock.Wrong
		d.Problems, d.Withheld, d.ConsoleURL = info.Problems, info.Withheld, info.Console
		d.DiskFree, d.DiskSize, d.DiskLow, d.DiskFull = info.Disk.Free, info.Disk.Size, info.Disk.Low, info.Disk.Full
		d.DamagedFiles = info.DamagedFiles
	}
	return d
}

// addDamage notes that a node does not run its replica. The other nodes may not know of it.
func (d *PartitionDescription) addDamage(node, reason string) {
	i := slices.IndexFunc(d.Replicas, func(r ReplicaDescription) bool { return r.Node == node && !r.Reachable })
	if i < 0 {
		i = len(d.Replicas)
		d.Replicas = append(d.Replicas, ReplicaDescription{Node: node, Voter: d.Leader == ""})
	}
	d.Replicas[i].Damage, d.Replicas[i].CatchUp = reason, raftlog.CatchUp{}
}

// describePartition combines what the replicas of a group say. If two say that they lead, the
// one with the newer term does.
func describePartition(l *layout.Layout, g uint32, told map[peer.NodeID]*local.NodeInfo) PartitionDescription {
	p, _ := l.Group(g)
	d := PartitionDescription{ID: g, Preferred: string(p.Preferred)}
	for _, x := range l.Partitions {
		if x.ID == g {
			d.Slots = x.Slots
		}
	}
	var leading, newest *local.ReplicaInfo
	found := make(map[raftlog.ServerID]local.ReplicaInfo)
	for node, info := range told {
		if info == nil {
			continue
		}
		i := slices.IndexFunc(info.Replicas, func(r local.ReplicaInfo) bool { return r.Group == g })
		if i < 0 {
			continue
		}
		r := &info.Replicas[i]
		found[r.Server] = *r
		if r.Leads && (leading == nil || r.Term > leading.Term) {
			leading, d.Leader, d.Epoch = r, string(node), r.Epoch
		}
		if newest == nil || r.Applied > newest.Applied {
			newest = r
		}
	}
	if leading != nil {
		newest = leading
	}
	if newest == nil {
		newest = &local.ReplicaInfo{}
	}
	for _, s := range newest.Servers {
		r, ok := found[s.ID]
		d.Replicas = append(d.Replicas, ReplicaDescription{
			Node: string(s.ID.Node()), ServerID: string(s.ID), Voter: s.Voter, Applied: r.Applied, Reachable: ok, CatchUp: newest.CatchingUp[s.ID],
		})
	}
	for node, info := range told {
		// A replica that should not be there needs no repair.
		if info != nil && info.Damaged[g] != "" && slices.Contains(p.Replicas, node) {
			d.addDamage(string(node), info.Damaged[g])
		}
	}
	slices.SortFunc(d.Replicas, func(a, b ReplicaDescription) int { return strings.Compare(a.Node, b.Node) })
	return d
}

// News says that something in the cluster may have changed.
type News struct {
	// Number counts the news of this node, from 1.
	Number uint64
	// Notices are sentences that say what is wrong now. All callers share the slice.
	Notices []string
}

// Changes returns the newest news as soon as its number is higher than seen. There is news after something
// was committed, or a node or a leader came or went. Errors: [rpc.ErrUnavailable], [leader.ErrOverloaded] and
// that of the context.
func (ad *Admin) Changes(ctx context.Context, seen uint64) (News, error) {
	newest, err := ad.feed.Changes(ctx, seen)
	return News(newest), err
}

// ClusterID returns the ID of the node's cluster. It is empty while the node belongs to none.
func (ad *Admin) ClusterID() string {
	if l := ad.layouts.Current(); l != nil {
		return l.Cluster
	}
	return ""
}

// Strained reports whether a leader in the cluster is close to overload. It does not wait: the first call
// after a pause knows only the leaders on this node.
func (ad *Admin) Strained() bool {
	return ad.feed.Strained()
}

// AskTimeout is how long a question about the cluster waits for each node.
const AskTimeout = time.Second

// unopenedProblems returns what a node that does not answer has reported to any of the others.
func unopenedProblems(name peer.NodeID, told map[peer.NodeID]*local.NodeInfo) []string {
	for _, by := range slices.Sorted(maps.Keys(told)) {
		if report, ok := told[by].Unopened[name]; ok {
			return []string{"its stores do not open: " + report.Error}
		}
	}
	return nil
}
