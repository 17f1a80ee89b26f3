package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

const methodInfo = peer.Method("cluster/info")

// nodeInfo is what a process says of its node when it is asked.
type nodeInfo struct {
	Process        uint64            `json:"Incarnation"`
	Labels         map[string]string `json:",omitempty"`
	Orchestrations []string
	Activities     []string
	Versions       []string `json:",omitempty"`
	Entities       []string `json:",omitempty"`
	Program        string   `json:",omitempty"`
	// Withheld says which orchestrators have not passed preflight, and why.
	Withheld      []string `json:",omitempty"`
	WithheldNames []string `json:",omitempty"`
	// Release is the release of the program; empty: 0.0, which does not say it.
	Release string `json:",omitempty"`
	// Console is [Node.ConsoleURL].
	Console string `json:",omitempty"`
	// Capacity is how many activities the node runs at a time.
	Capacity int
	Running  int
	Clock    clockState
	Problems []string `json:",omitempty"`
	Disk     diskState
	Replicas []replicaInfo
	// Damaged are the groups whose replica on this node does not run, with the reason.
	Damaged map[uint32]string `json:",omitempty"`
}

type replicaInfo struct {
	Group   uint32
	Server  raftlog.ServerID
	Leads   bool
	Term    uint64
	Epoch   uint64
	Applied uint64
	Servers []raftlog.Server
}

// info returns what this node says of itself when it is asked.
func (n *Node) info() nodeInfo {
	i := nodeInfo{
		Process: n.process, Labels: n.cfg.Labels, Release: layout.Release, Withheld: n.code.describeWithheld(), Console: n.ConsoleURL(),
		Orchestrations: n.code.Orchestrations(), Activities: n.code.Activities(), Versions: n.code.Versions(), Entities: n.code.Entities(), Program: programOf(n.cfg),
		WithheldNames: slices.Sorted(maps.Keys(n.code.withheld())),
		Capacity:      n.cfg.Activities, Running: n.runner.Load(), Clock: n.clocks.state(), Problems: n.fitness.problems(), Disk: n.space.get(),
	}
	for g, reason := range n.host.Damaged() {
		if i.Damaged == nil {
			i.Damaged = make(map[uint32]string)
		}
		i.Damaged[uint32(g)] = reason
	}
	for g, r := range n.replicas.all() {
		if i.Damaged[g] != "" {
			continue
		}
		s := r.group.Stats()
		i.Replicas = append(i.Replicas, replicaInfo{
			// A leadership ends a moment after Raft has elected another leader.
			Group: g, Server: s.Server, Leads: r.leads && s.Role == "leader", Term: s.Term, Epoch: s.Epoch, Applied: s.Applied, Servers: s.Servers,
		})
	}
	slices.SortFunc(i.Replicas, func(a, b replicaInfo) int { return int(a.Group) - int(b.Group) })
	return i
}

func (n *Node) handleInfo(context.Context, peer.NodeID, []byte) ([]byte, error) {
	return mustJSON(n.info()), nil
}

func (n *Node) askInfo(ctx context.Context, to peer.NodeID) (nodeInfo, error) {
	if to == n.self {
		return n.info(), nil
	}
	answer, err := n.rpc.Call(ctx, to, methodInfo, nil)
	if err != nil {
		return nodeInfo{}, err
	}
	var info nodeInfo
	if err := json.Unmarshal(answer, &info); err != nil {
		return nodeInfo{}, fmt.Errorf("decode information of %s: %w", to, err)
	}
	return info, nil
}

// describePatience is how long a question about the cluster waits for each node.
const describePatience = time.Second

// askAll asks all members about themselves. Those that do not answer in time are missing in the
// result.
func (n *Node) askAll(ctx context.Context) map[peer.NodeID]*nodeInfo {
	ctx, cancel := context.WithTimeout(ctx, describePatience)
	defer cancel()
	var (
		wg   sync.WaitGroup
		mu   sync.Mutex // guards told
		told = make(map[peer.NodeID]*nodeInfo)
	)
	for _, m := range n.members.Members() {
		wg.Go(func() {
			if info, err := n.askInfo(ctx, m.Name); err == nil {
				mu.Lock()
				told[m.Name] = &info
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return told
}
