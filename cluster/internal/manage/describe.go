package manage

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/cluster/internal/collector"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/news"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/certs"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// Admin describes the cluster, and changes its nodes and its state: drain, remove, freeze, upgrade and the like.
// The leader of the system group makes these changes; package control has that side.
type Admin struct {
	collector *collector.Collector
	runs      *Runs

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

// Describe describes the cluster. It fails only while this node knows no layout.
func (ad *Admin) Describe(ctx context.Context) (api.Cluster, error) {
	d, _, err := ad.describeWithInfo(ctx)
	return d, err
}

// describeWithInfo also returns what the nodes have said.
func (ad *Admin) describeWithInfo(ctx context.Context) (api.Cluster, map[peer.NodeID]*local.NodeInfo, error) {
	l := ad.layouts.Current()
	if l == nil {
		return api.Cluster{}, nil, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	members := ad.members.Members()
	told := ad.askAll(ctx)
	d := api.Cluster{ID: l.Cluster, Layout: l.Version, Self: string(ad.self), FormatLevel: l.FormatLevel, LastBackup: l.LastBackup.UTC(), Paused: l.Paused, LostSince: l.LostSince}
	d.Freezing, d.Frozen = l.Freeze.Stage.Freezing(), l.Freeze.Stage == freeze.Frozen
	for _, node := range l.Nodes {
		described := describeNode(node, members, told[node.Name])
		described.Zone = ad.members.ZoneOf(l, node.Name)
		if told[node.Name] == nil {
			described.Problems = unopenedProblems(node.Name, told)
		}
		d.Nodes = append(d.Nodes, described)
	}
	findUpgrade(&d)
	findDrains(&d, l, told, ad.access.Sees(ctx, "*"))
	for _, g := range l.Groups() {
		d.Partitions = append(d.Partitions, describePartition(l, g, told))
	}
	return d, told, nil
}

// describeNode combines what the layout, gossip and the node itself say. info is nil if the node did not answer.
func describeNode(node layout.Node, members []gossip.Member, info *local.NodeInfo) api.Node {
	d := api.Node{
		Name: string(node.Name), State: api.NodeDead,
		APIAddress: node.APIAddr, PeerAddress: node.PeerAddr, GossipAddress: node.GossipAddr,
	}
	for _, m := range members {
		if m.Name != node.Name {
			continue
		}
		d.State, d.APIAddress, d.PeerAddress, d.GossipAddress = api.NodeAlive, m.APIAddr, m.PeerAddr, m.GossipAddr
		d.FormatLevel = m.FormatLevel
		if m.Leaving {
			d.State = api.NodeLeaving
		}
	}
	if info != nil {
		d.Labels, d.Orchestrations, d.Activities, d.Running = info.Labels, slices.Concat(builtin.Without(info.Orchestrations), info.Versions), info.Activities, info.Running
		d.Entities, d.Release = info.Entities, info.Release
		d.ClockAhead, d.ClockWrong = info.Clock.Ahead, info.Clock.Wrong
		d.Problems, d.Withheld, d.ConsoleURL = info.Problems, info.Withheld, info.Console
		d.DiskFree, d.DiskSize, d.DiskLow, d.DiskFull = info.Disk.Free, info.Disk.Size, info.Disk.Low, info.Disk.Full
		d.DamagedFiles = info.DamagedFiles
	}
	return d
}

// addDamage notes that a node does not run its replica. The other nodes may not know of it.
func addDamage(d *api.Partition, node, reason string) {
	i := slices.IndexFunc(d.Replicas, func(r api.Replica) bool { return r.Node == node && !r.Reachable })
	if i < 0 {
		i = len(d.Replicas)
		d.Replicas = append(d.Replicas, api.Replica{Node: node, Voter: d.Leader == ""})
	}
	d.Replicas[i].Damage, d.Replicas[i].CatchUp = reason, api.CatchUp{}
}

// describePartition combines what the replicas of a group say. If two say that they lead, the
// one with the newer term does.
func describePartition(l *layout.Layout, g uint32, told map[peer.NodeID]*local.NodeInfo) api.Partition {
	p, _ := l.Group(g)
	d := api.Partition{ID: g, Preferred: string(p.Preferred), Slots: []api.SlotRange{}, Replicas: []api.Replica{}}
	for _, x := range l.Partitions {
		for _, r := range x.Slots {
			if x.ID == g {
				d.Slots = append(d.Slots, api.SlotRange{First: uint32(r.First), Last: uint32(r.Last)})
			}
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
		d.Replicas = append(d.Replicas, api.Replica{
			Node: string(s.ID.Node()), ServerID: string(s.ID), Voter: s.Voter, Applied: r.Applied, Reachable: ok, CatchUp: api.CatchUp(newest.CatchingUp[s.ID]),
		})
	}
	for node, info := range told {
		// A replica that should not be there needs no repair.
		if info != nil && info.Damaged[g] != "" && slices.Contains(p.Replicas, node) {
			addDamage(&d, string(node), info.Damaged[g])
		}
	}
	slices.SortFunc(d.Replicas, func(a, b api.Replica) int { return strings.Compare(a.Node, b.Node) })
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
// was committed, or a node or a leader came or went. Errors: [rpc.ErrUnavailable], [api.ErrOverloaded] and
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
