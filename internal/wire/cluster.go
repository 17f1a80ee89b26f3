package wire

import (
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/api/reprisev1"
)

// Cluster reads the description of a cluster.
func Cluster(m *reprisev1.DescribeClusterResponse) api.Cluster {
	d := api.Cluster{
		ID: m.GetClusterId(), Self: m.GetSelf(), Layout: m.GetLayout(), Nodes: []api.Node{}, Partitions: []api.Partition{},
		FormatLevel: int(m.GetFormatLevel()), NextFormatLevel: int(m.GetNextFormatLevel()), UpgradeWaitsFor: m.GetUpgradeWaitsFor(),
		LastBackup: Time(m.GetLastBackup()), Paused: m.GetPaused(), Freezing: m.GetFreezing(), Frozen: m.GetFrozen(),
	}
	for _, n := range m.GetNodes() {
		d.Nodes = append(d.Nodes, api.Node{
			Name: n.GetName(), Zone: n.GetZone(), State: api.NodeState(n.GetState()), APIAddress: n.GetApiAddress(), PeerAddress: n.GetPeerAddress(), GossipAddress: n.GetGossipAddress(),
			Labels: n.GetLabels(), Orchestrations: n.GetOrchestrations(), Activities: n.GetActivities(), Entities: n.GetEntities(), Running: int(n.GetRunning()),
			ClockAhead: n.GetClockAhead().AsDuration(), ClockWrong: n.GetClockWrong(), Problems: n.GetProblems(), Withheld: n.GetWithheld(),
			Drained: n.GetDrained(), DrainWaitsFor: n.GetDrainWaitsFor(),
			DiskFree: n.GetDiskFree(), DiskSize: n.GetDiskSize(), DiskLow: n.GetDiskLow(), DiskFull: n.GetDiskFull(), DamagedFiles: n.GetDamagedFiles(),
			Release: n.GetRelease(), FormatLevel: int(n.GetFormatLevel()), ConsoleURL: n.GetConsoleUrl(),
		})
	}
	for _, p := range m.GetPartitions() {
		part := api.Partition{ID: p.GetId(), Slots: []api.SlotRange{}, Leader: p.GetLeader(), Preferred: p.GetPreferred(), Epoch: p.GetEpoch(), Replicas: []api.Replica{}}
		for _, s := range p.GetSlots() {
			part.Slots = append(part.Slots, api.SlotRange{First: s.GetFirst(), Last: s.GetLast()})
		}
		for _, r := range p.GetReplicas() {
			c := r.GetCatchUp()
			part.Replicas = append(part.Replicas, api.Replica{
				Node: r.GetNode(), ServerID: r.GetServerId(), Voter: r.GetVoter(), Applied: r.GetApplied(), Reachable: r.GetReachable(), Damage: r.GetDamage(),
				CatchUp: api.CatchUp{Stage: c.GetStage(), DoneBytes: c.GetDoneBytes(), LeftBytes: c.GetLeftBytes(), TimeLeft: c.GetTimeLeft().AsDuration(), Code: c.GetCode(), Reason: c.GetReason()},
			})
		}
		d.Partitions = append(d.Partitions, part)
	}
	return d.WithLosses()
}

// FromCluster is the inverse of [Cluster].
func FromCluster(d api.Cluster) *reprisev1.DescribeClusterResponse {
	m := &reprisev1.DescribeClusterResponse{
		ClusterId: d.ID, Self: d.Self, Layout: d.Layout, LastBackup: FromTime(d.LastBackup), Paused: d.Paused, Freezing: d.Freezing, Frozen: d.Frozen,
		FormatLevel: int32(d.FormatLevel), NextFormatLevel: int32(d.NextFormatLevel), UpgradeWaitsFor: d.UpgradeWaitsFor,
	}
	for _, n := range d.Nodes {
		m.Nodes = append(m.Nodes, &reprisev1.Node{
			Name: n.Name, Zone: n.Zone, State: string(n.State), ApiAddress: n.APIAddress, PeerAddress: n.PeerAddress, GossipAddress: n.GossipAddress,
			Labels: n.Labels, Orchestrations: n.Orchestrations, Activities: n.Activities, Entities: n.Entities, Running: int64(n.Running),
			ClockAhead: durationpb.New(n.ClockAhead), ClockWrong: n.ClockWrong, Problems: n.Problems, Withheld: n.Withheld,
			Drained: n.Drained, DrainWaitsFor: n.DrainWaitsFor,
			DiskFree: n.DiskFree, DiskSize: n.DiskSize, DiskLow: n.DiskLow, DiskFull: n.DiskFull, DamagedFiles: n.DamagedFiles,
			Release: n.Release, FormatLevel: int32(n.FormatLevel), ConsoleUrl: n.ConsoleURL,
		})
	}
	for _, p := range d.Partitions {
		w := &reprisev1.Partition{Id: p.ID, Slots: FromSlots(p.Slots), Leader: p.Leader, Preferred: p.Preferred, Epoch: p.Epoch}
		for _, r := range p.Replicas {
			replica := &reprisev1.Replica{Node: r.Node, ServerId: r.ServerID, Voter: r.Voter, Applied: r.Applied, Reachable: r.Reachable, Damage: r.Damage}
			if c := r.CatchUp; c.Stage != "" {
				replica.CatchUp = &reprisev1.CatchUp{Stage: c.Stage, DoneBytes: c.DoneBytes, LeftBytes: c.LeftBytes, TimeLeft: durationpb.New(c.TimeLeft), Code: c.Code, Reason: c.Reason}
			}
			w.Replicas = append(w.Replicas, replica)
		}
		m.Partitions = append(m.Partitions, w)
	}
	return m
}

// FromSlots writes the slots of a partition.
func FromSlots(ranges []api.SlotRange) (m []*reprisev1.SlotRange) {
	for _, r := range ranges {
		m = append(m, &reprisev1.SlotRange{First: r.First, Last: r.Last})
	}
	return m
}
