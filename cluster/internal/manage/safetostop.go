package manage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A cluster may lose data if a node stops that should not, so [Admin.SafeToStop] remembers nothing:
// it asks all nodes each time.
const (
	// CatchUpTimeout is how long replicas may take to get what their leaders had committed.
	CatchUpTimeout = 2 * time.Second
	CatchUpPause   = 100 * time.Millisecond
)

// SafeToStop returns what the cluster would lose if a node stopped now. Two nodes must not be
// stopped with answers from the same moment; ask [Admin.SafeToStopNodes] for that. Errors: [ErrNoNode], [rpc.ErrUnavailable].
func (ad *Admin) SafeToStop(ctx context.Context, node string) (api.StopCost, error) {
	return ad.SafeToStopNodes(ctx, node)
}

// SafeToStopNodes is [Admin.SafeToStop] for nodes that stop at the same time.
func (ad *Admin) SafeToStopNodes(ctx context.Context, nodes ...string) (api.StopCost, error) {
	l := ad.layouts.Current()
	if l == nil {
		return api.StopCost{}, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	if len(nodes) == 0 {
		return api.StopCost{}, fmt.Errorf("%w: the list of nodes is empty", ErrNoNode)
	}
	nodes = slices.Compact(slices.Sorted(slices.Values(nodes)))
	c := stopCheck{groups: l.Groups(), orders: l.Replace, leaders: make(map[uint32]local.ReplicaInfo)}
	for _, node := range nodes {
		if _, ok := l.Node(peer.NodeID(node)); !ok {
			return api.StopCost{}, fmt.Errorf("%w: %q; the cluster has %v", ErrNoNode, node, l.Names())
		}
		c.nodes = append(c.nodes, peer.NodeID(node))
	}
	c.learn(ad.askAll(ctx))
	for deadline := time.Now().Add(CatchUpTimeout); ; {
		// What the replicas say now is compared with what their leaders said before.
		told := ad.askAll(ctx)
		if ctx.Err() != nil { // some had no time to answer
			return api.StopCost{}, fmt.Errorf("ask all nodes: %w", ctx.Err())
		}
		all := maps.Clone(told) // also of those that are stopping
		c.stopping = nil
		for name := range told {
			m, alive := ad.members.Get(name)
			if alive && m.Leaving {
				c.stopping = append(c.stopping, name)
			}
			if !alive || m.Leaving {
				delete(told, name)
			}
		}
		cost := c.cost(told)
		if len(cost.Partitions) > 0 && !time.Now().After(deadline) {
			c.learn(told)
			select {
			case <-time.After(CatchUpPause):
				continue
			case <-ctx.Done():
			}
		}
		cost.Code = ad.codeCost(ctx, strings.Join(nodes, ", "), c.boundOnlyThere(told), len(cost.Partitions) == 0)
		if c.leavesOnlyDrained(l, told) {
			cost.Code = append(cost.Code, "all other nodes are drained, so no activity would begin, also on workers")
		}
		for _, node := range c.nodes {
			if all[node] == nil {
				cost.Silent = append(cost.Silent, string(node)+" does not answer, and may be down already")
				continue
			}
			repeated, atMostOnce := ad.activityCost(ctx, node)
			cost.Activities, cost.AtMostOnce = append(cost.Activities, repeated...), append(cost.AtMostOnce, atMostOnce...)
		}
		return cost, nil
	}
}

// stopCheck finds out what a cluster would lose with some nodes.
type stopCheck struct {
	nodes  []peer.NodeID
	groups []uint32
	// leaders is what the newest leader of each group said first: which replicas there are, and
	// how much they must have.
	leaders map[uint32]local.ReplicaInfo
	// stopping are the nodes that still answer, but are stopping.
	stopping []peer.NodeID
	// orders is [layout.Layout].Replace.
	orders map[peer.NodeID]uint64
	// forGood: the nodes lose their data. Then a group needs its majority even if they have no vote in it.
	forGood bool
}

// learn learns who leads the groups.
func (c *stopCheck) learn(told map[peer.NodeID]*local.NodeInfo) {
	for _, info := range told {
		for _, r := range info.Replicas {
			if known, ok := c.leaders[r.Group]; r.Leads && (!ok || r.Term > known.Term) {
				c.leaders[r.Group] = r
			}
		}
	}
}

// cost returns what the partitions would lose, by what the nodes say that will be left.
func (c *stopCheck) cost(told map[peer.NodeID]*local.NodeInfo) api.StopCost {
	because := make(map[string][]uint32)
	for _, g := range c.groups {
		if why := c.costOf(g, told); why != "" {
			because[why] = append(because[why], g)
		}
	}
	var cost api.StopCost
	for _, why := range slices.SortedFunc(maps.Keys(because), func(a, b string) int { return int(because[a][0]) - int(because[b][0]) }) {
		cost.Partitions = append(cost.Partitions, local.GroupNames(because[why])+" "+why)
	}
	return cost
}

// costOf says why a group needs the nodes; "" if it does not. Without them, a majority of the
// voters must be there and have everything that the leader had committed.
func (c *stopCheck) costOf(g uint32, told map[peer.NodeID]*local.NodeInfo) string {
	leading, led := c.leaders[g]
	if !led {
		return "cannot lose a node while no leader is known"
	}
	voters, good, needed := 0, 0, c.forGood
	var problems []string
	for _, s := range leading.Servers {
		name := s.ID.Node()
		switch {
		case !s.Voter:
			continue
		case slices.Contains(c.nodes, name):
			needed = true
		case slices.Contains(c.stopping, name), told[name] != nil && told[name].Stopping:
			problems = append(problems, string(name)+" is stopping")
		case told[name] != nil && told[name].Replaced < c.orders[name]:
			problems = append(problems, string(name)+" is about to replace its replicas")
		case c.forGood && told[name] != nil && len(told[name].DamagedFiles) > 0:
			problems = append(problems, string(name)+" has damaged files")
		default:
			if problem := problemOf(told[name], leading, s.ID); problem != "" {
				problems = append(problems, string(name)+" "+problem)
			} else {
				good++
			}
		}
		voters++
	}
	if !needed || good > voters/2 {
		return ""
	}
	why := fmt.Sprintf("would stop working, with %d of %d copies left", good, voters)
	if len(problems) > 0 {
		why += ": " + strings.Join(problems, ", ")
	}
	return why
}

// problemOf says why a replica cannot replace its leader; "" if it can.
func problemOf(info *local.NodeInfo, leading local.ReplicaInfo, id raftlog.ServerID) string {
	if info == nil {
		return "does not answer"
	}
	i := slices.IndexFunc(info.Replicas, func(r local.ReplicaInfo) bool { return r.Server == id })
	switch {
	case i < 0:
		return "has lost its replica"
	case info.Replicas[i].Term != leading.Term:
		return "does not follow the leader"
	case info.Replicas[i].Applied < leading.Applied:
		return "is behind"
	}
	return ""
}

// leavesOnlyDrained reports whether there are other nodes, and all of them are drained.
func (c *stopCheck) leavesOnlyDrained(l *layout.Layout, told map[peer.NodeID]*local.NodeInfo) bool {
	others := slices.DeleteFunc(slices.Collect(maps.Keys(told)), func(name peer.NodeID) bool { return slices.Contains(c.nodes, name) })
	return len(others) > 0 && !slices.ContainsFunc(others, func(name peer.NodeID) bool { return !l.IsDrained(name) })
}

// boundOnlyThere returns the functions of the nodes that no other one binds, apart from drained ones.
func (c *stopCheck) boundOnlyThere(told map[peer.NodeID]*local.NodeInfo) (only []boundFunction) {
	for _, node := range c.nodes {
		if info := told[node]; info != nil {
			only = append(only, slices.DeleteFunc(functionsOf(info), func(f boundFunction) bool { return slices.Contains(only, f) })...)
		}
	}
	for name, info := range told {
		if !slices.Contains(c.nodes, name) && !slices.Contains(info.Drained, name) {
			elsewhere := functionsOf(info)
			only = slices.DeleteFunc(only, func(f boundFunction) bool { return slices.Contains(elsewhere, f) })
		}
	}
	return only
}

// functionsOf returns all code that a node binds.
func functionsOf(info *local.NodeInfo) (all []boundFunction) {
	for _, f := range []struct {
		kind  string
		names []string
	}{{"orchestration", builtin.Without(info.Orchestrations)}, {"orchestration", info.Versions}, {"activity", info.Activities}, {"entity", info.Entities}} {
		for _, name := range f.names {
			all = append(all, boundFunction{f.kind, name})
		}
	}
	return all
}

// SafeToStopZone is [Admin.SafeToStopNodes] for all nodes of a zone. Errors: [ErrNoNode] if the zone has
// none, [rpc.ErrUnavailable].
func (ad *Admin) SafeToStopZone(ctx context.Context, zone string) (api.StopCost, error) {
	l := ad.layouts.Current()
	if l == nil {
		return api.StopCost{}, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	nodes := make(map[string][]string)
	var unsure []string
	for _, name := range l.Names() {
		if z := ad.members.ZoneOf(l, name); z != "" {
			nodes[z] = append(nodes[z], string(name))
		} else if _, alive := ad.members.Get(name); alive {
			unsure = append(unsure, fmt.Sprintf("%s has no zone, and may be in %s; give it a zone, or name the nodes instead", name, zone))
		}
	}
	switch {
	case len(nodes) == 0:
		return api.StopCost{}, fmt.Errorf("%w in zone %q; no node has a zone", ErrNoNode, zone)
	case len(nodes[zone]) == 0:
		return api.StopCost{}, fmt.Errorf("%w in zone %q; the zones are %s", ErrNoNode, zone, strings.Join(slices.Sorted(maps.Keys(nodes)), ", "))
	}
	cost, err := ad.SafeToStopNodes(ctx, nodes[zone]...)
	if err == nil {
		cost.Partitions = append(cost.Partitions, unsure...)
	}
	return cost, err
}
