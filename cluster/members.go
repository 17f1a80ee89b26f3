package cluster

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/gossip"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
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

// activityPeers is what activities know of the other nodes.
type activityPeers struct {
	*local.Members
	self    peer.NodeID
	layouts *local.Layouts
}

// Isolated implements [activities.Peers]. The only voter of two nodes is never isolated: the
// other node can do nothing without it.
func (p activityPeers) Isolated() bool {
	l := p.layouts.Current()
	return l == nil || len(p.Members.Members()) < 2 && !slices.Equal(l.System.Voters(), []peer.NodeID{p.self})
}

var methodInfo = rpc.Declare[rpc.None, local.NodeInfo]("cluster/info", rpc.JSON)

// info returns what this node says of itself when it is asked.
func (n *Node) info() local.NodeInfo {
	i := local.NodeInfo{
		Process: n.process, Labels: n.cfg.Labels, Release: layout.Release, Withheld: n.code.DescribeWithheld(), Console: n.ConsoleURL(),
		Orchestrations: n.code.Orchestrations(), Activities: n.code.Activities(), Versions: n.code.Versions(), Entities: n.code.Entities(), Program: n.code.Build,
		WithheldNames: slices.Sorted(maps.Keys(n.code.Withheld())), EntityCode: n.code.EntityCode, EntityShapes: n.code.Shapes, Inputs: n.code.Inputs,
		Capacity: n.cfg.Activities, Running: n.hosts.Runner.Load(), Clock: n.control.Clocks.State(), Problems: n.control.Fitness.Problems(), Disk: n.space.State(),
		Refused: n.router.Refusals.Recent(), Drained: n.hosts.Drains.All(), Unfinished: n.hosts.UnfinishedWork(), Key: n.secrets.TLS.Key(), Drops: n.hosts.Calls.Drops(),
		DamagedFiles: n.host.DamagedFiles(), Stopping: n.isLeaving(),
	}
	record := n.data.Record()
	i.Replaced, i.Copying, i.Unopened = record.Replaced, record.Copying, record.Unopened
	if record.Order() != 0 {
		i.Problems = append(i.Problems, "it restarts to replace its replicas as soon as the other nodes are an intact majority")
	}
	for g, reason := range n.host.Damaged() {
		if i.Damaged == nil {
			i.Damaged = make(map[uint32]string)
		}
		i.Damaged[uint32(g)] = reason
	}
	for g, r := range n.replicas.All() {
		if i.Damaged[g] != "" {
			continue
		}
		s := r.Group.Stats()
		i.Replicas = append(i.Replicas, local.ReplicaInfo{
			// A leadership ends a moment after Raft has elected another leader.
			Group: g, Server: s.Server, Leads: r.Leads && s.Role == "leader", Term: s.Term, Epoch: s.Epoch, Applied: s.Applied, Servers: s.Servers,
			CatchingUp: s.CatchingUp,
		})
	}
	slices.SortFunc(i.Replicas, func(a, b local.ReplicaInfo) int { return int(a.Group) - int(b.Group) })
	return i
}

func (n *Node) askInfo(ctx context.Context, to peer.NodeID) (local.NodeInfo, error) {
	if to == n.self {
		return n.info(), nil
	}
	return askInfo(ctx, n.rpc, to)
}

func askInfo(ctx context.Context, r *rpc.Endpoint, to peer.NodeID) (local.NodeInfo, error) {
	return methodInfo.Call(ctx, r, to, nil)
}

// askAll asks all members about themselves. Those that do not answer in time are missing in the
// result.
func (n *Node) askAll(ctx context.Context) map[peer.NodeID]*local.NodeInfo {
	return askEach(ctx, n.members.Names(), n.askInfo)
}

func askEach[T any](ctx context.Context, names []peer.NodeID, ask func(context.Context, peer.NodeID) (T, error)) map[peer.NodeID]*T {
	ctx, cancel := context.WithTimeout(ctx, manage.AskTimeout)
	defer cancel()
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards told
		told = make(map[peer.NodeID]*T)
	)
	for _, name := range names {
		wg.Go(func() {
			if info, err := ask(ctx, name); err == nil {
				mu.Lock()
				told[name] = &info
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return told
}
