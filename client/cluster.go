package client

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api/reprisev1"
	"github.com/reprise-run/reprise/internal/units"
	"github.com/reprise-run/reprise/internal/wire"
)

// Cluster describes a cluster as one of its nodes sees it. It is not a snapshot. "reprise
// cluster -o json" prints it.
type Cluster struct {
	ID         string      `json:"clusterId"`
	Self       string      `json:"answeredBy"` // the node that answered
	Layout     uint64      `json:"layout"`
	Nodes      []Node      `json:"nodes"`
	Partitions []Partition `json:"partitions"`
	// FormatLevel is the newest level of stored forms that the nodes write.
	// NextFormatLevel is the level to which it can rise when all nodes support that;
	// 0 if no node knows a newer one. UpgradeWaitsFor are the reasons why it cannot rise yet.
	FormatLevel     int      `json:"formatLevel"`
	NextFormatLevel int      `json:"nextFormatLevel,omitempty"`
	UpgradeWaitsFor []string `json:"upgradeWaitsFor,omitempty"`
	// LastBackup is when the last backup was completed; zero if the cluster has recorded none.
	LastBackup time.Time `json:"lastBackup,omitzero"`
	// Losses say for each node and each zone that is up what would stop without it.
	Losses []Loss `json:"losses,omitempty"`
	// Paused is set while nothing runs, after a restore with a pause. See [Client.ResumeCluster].
	Paused bool `json:"paused,omitempty"`
	// Freezing is set while a freeze waits for running work, and Frozen from then until the thaw. See [Client.FreezeCluster].
	Freezing bool `json:"freezing,omitempty"`
	Frozen   bool `json:"frozen,omitempty"`
}

// Node is a member of the cluster.
type Node struct {
	Name           string            `json:"name"`
	State          string            `json:"state"` // alive, leaving or dead
	Zone           string            `json:"zone,omitempty"`
	APIAddress     string            `json:"apiAddress"`
	PeerAddress    string            `json:"peerAddress"`
	GossipAddress  string            `json:"gossipAddress"`
	Labels         map[string]string `json:"labels,omitempty"`
	Orchestrations []string          `json:"orchestrations"`
	Activities     []string          `json:"activities"`
	Entities       []string          `json:"entities"`
	Running        int64             `json:"running"` // number of activities that run there now
	// ClockAhead is how far the node's clock is ahead of the median of all clocks; negative
	// if it is behind, 0 if that is unknown. ClockWrong means that the difference is more than
	// a second. Such a node does not lead partitions that another node can lead.
	ClockAhead time.Duration `json:"clockAheadNanos"`
	ClockWrong bool          `json:"clockWrong"`
	// Problems say what else keeps the node from leading: a slow disk, a node that it cannot connect
	// to, or a partition that it has failed to lead in the last ten minutes. A node that did not answer has
	// a problem only if it has reported that its stores do not open.
	Problems []string `json:"problems,omitempty"`
	// Withheld says which orchestrators the node does not run because of preflight, and why.
	Withheld []string `json:"withheld,omitempty"`
	// Drained means that the node gets no new work; see [Client.DrainNode]. DrainWaitsFor says what it still
	// does. That is empty when the drain is complete.
	Drained       bool     `json:"drained,omitempty"`
	DrainWaitsFor []string `json:"drainWaitsFor,omitempty"`
	// DiskFree and DiskSize are the free bytes on the disk of the data directory, and its size; 0
	// if that is unknown. DiskLow means that little is free: if a majority of a partition's nodes
	// is like this, clients can start nothing new there. DiskFull means that nearly nothing is
	// free. Then nothing runs there.
	DiskFree uint64 `json:"diskFreeBytes"`
	DiskSize uint64 `json:"diskSizeBytes"`
	DiskLow  bool   `json:"diskLow"`
	DiskFull bool   `json:"diskFull"`
	// DamagedFiles are the files in which the node has found damage. Problems names the repair.
	DamagedFiles []string `json:"damagedFiles,omitempty"`
	// Release is the release of the node's program; empty if the node does not answer. FormatLevel is
	// the newest format level that the program knows; 0 if that is unknown.
	Release     string `json:"release"`
	FormatLevel int    `json:"formatLevel"`
	// ConsoleURL is the address of the node's console, with a final slash; empty if the node serves none, or
	// does not answer.
	ConsoleURL string `json:"consoleUrl,omitempty"`
}

// Partition is a Raft group. Number 0 is the system group, which has no slots.
type Partition struct {
	ID        uint32      `json:"id"`
	Slots     []SlotRange `json:"slots"`
	Leader    string      `json:"leader"` // empty if there is none
	Preferred string      `json:"preferred"`
	Epoch     uint64      `json:"epoch"`
	Replicas  []Replica   `json:"replicas"`
}

// SlotRange is a range of slots. First and Last belong to it.
type SlotRange struct {
	First uint32 `json:"first"`
	Last  uint32 `json:"last"`
}

// Replica is the copy of a partition on a node.
type Replica struct {
	Node      string `json:"node"`
	ServerID  string `json:"serverId"`
	Voter     bool   `json:"voter"`
	Applied   uint64 `json:"appliedIndex"` // newest applied log index; 0 if the node did not answer
	Reachable bool   `json:"reachable"`
	// Damage says why the node does not run the replica.
	Damage string `json:"damage,omitempty"`
	// CatchUp is the zero value unless the replica is far behind its leader.
	CatchUp CatchUp `json:"catchUp,omitzero"`
}

// CatchUp is the progress of a replica that is far behind. The figures are estimates for its stage.
type CatchUp struct {
	// Stage is "waiting" (for a snapshot), "snapshot" or "log".
	Stage     string        `json:"stage"`
	DoneBytes int64         `json:"doneBytes"` // only of a snapshot
	LeftBytes int64         `json:"leftBytes"`
	TimeLeft  time.Duration `json:"timeLeftNanos"` // 0 if no end is in sight
	// Code is set if the replica cannot catch up, and Reason then says why. docs/operate/nodes.md lists the codes.
	Code   string `json:"code,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// String describes the progress for people.
func (c CatchUp) String() string {
	text := c.Stage
	switch total := c.DoneBytes + c.LeftBytes; {
	case c.Stage == "waiting":
		text = "waiting for a snapshot"
	case c.Stage == "snapshot" && total > 0:
		text += fmt.Sprintf(", %d%% of %s", 100*c.DoneBytes/total, units.Size(uint64(total)))
	case total > 0:
		text += fmt.Sprintf(", %s behind", units.Size(uint64(c.LeftBytes)))
	}
	if c.TimeLeft > 0 {
		text += fmt.Sprintf(", about %s left", units.Duration(c.TimeLeft))
	}
	return text
}

func catchUpOf(m *reprisev1.CatchUp) CatchUp {
	return CatchUp{Stage: m.GetStage(), DoneBytes: m.GetDoneBytes(), LeftBytes: m.GetLeftBytes(), TimeLeft: m.GetTimeLeft().AsDuration(), Code: m.GetCode(), Reason: m.GetReason()}
}

// StopCost is what a cluster would lose if a node stopped now. Each string of Partitions and Code is
// one reason not to stop it. It is safe if there are none.
type StopCost struct {
	// Partitions are about partitions that would stop, or would have no complete copy of their
	// data.
	Partitions []string `json:"partitions"`
	// Code is what only this node can run. Instances that need it would wait.
	Code []string `json:"code"`
	// Activities and AtMostOnce name the attempts that the stop cuts off unless they end in time. The former
	// would run again, and the latter would fail. A busy node always has some.
	Activities []string `json:"activities,omitempty"`
	AtMostOnce []string `json:"atMostOnce,omitempty"`
}

// SafeToStop returns what the cluster would lose if a node stopped now. The answer is true for one
// node and for this moment: ask again before you stop the next one. Error: [ErrNoNode].
func (c *Client) SafeToStop(ctx context.Context, node string) (StopCost, error) {
	return c.safeToStop(ctx, node, &reprisev1.SafeToStopRequest{Node: node})
}

// RemoveNode removes a node from the cluster for good. It returns when that is committed; the
// cluster moves the replicas to other nodes afterwards. The name can be used again with an empty
// data directory, so the certificate of the node stays valid; see [Client.RevokeNode].
//
// A node that is alive is removed only with force. It ends by itself when other nodes have its
// replicas. Errors: [ErrNoNode], and [ErrRefused] with the reason.
func (c *Client) RemoveNode(ctx context.Context, name string, force bool) error {
	what := c.general("remove-node", "remove node %s", name)
	_, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.RemoveNode, &reprisev1.RemoveNodeRequest{Name: name, Force: force})
	return err
}

// UpgradeCluster raises the format level of the cluster to the newest that all nodes know, and returns
// it. From then on, no node can go back to an older release. If no node knows a newer level, it changes
// nothing and returns the present one. Error: [ErrRefused] if not all nodes support the next level.
func (c *Client) UpgradeCluster(ctx context.Context) (level int, err error) {
	what := c.general("upgrade-cluster", "upgrade the cluster")
	what.long = true
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.UpgradeCluster, &reprisev1.UpgradeClusterRequest{})
	return int(m.GetFormatLevel()), err
}

// Cluster returns a description of the cluster.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) {
	what := c.general("cluster", "describe the cluster")
	m, err := ask(ctx, c, what, reprisev1.NewRepriseServiceClient, reprisev1.RepriseServiceClient.DescribeCluster, &reprisev1.DescribeClusterRequest{})
	if err != nil {
		return Cluster{}, err
	}
	d := Cluster{
		ID: m.GetClusterId(), Self: m.GetSelf(), Layout: m.GetLayout(), Nodes: []Node{}, Partitions: []Partition{},
		FormatLevel: int(m.GetFormatLevel()), NextFormatLevel: int(m.GetNextFormatLevel()), UpgradeWaitsFor: m.GetUpgradeWaitsFor(),
		LastBackup: wire.Time(m.GetLastBackup()), Paused: m.GetPaused(), Freezing: m.GetFreezing(), Frozen: m.GetFrozen(),
	}
	for _, n := range m.GetNodes() {
		d.Nodes = append(d.Nodes, Node{
			Name: n.GetName(), Zone: n.GetZone(), State: n.GetState(), APIAddress: n.GetApiAddress(), PeerAddress: n.GetPeerAddress(), GossipAddress: n.GetGossipAddress(),
			Labels: n.GetLabels(), Orchestrations: n.GetOrchestrations(), Activities: n.GetActivities(), Entities: n.GetEntities(), Running: n.GetRunning(),
			ClockAhead: n.GetClockAhead().AsDuration(), ClockWrong: n.GetClockWrong(), Problems: n.GetProblems(), Withheld: n.GetWithheld(),
			Drained: n.GetDrained(), DrainWaitsFor: n.GetDrainWaitsFor(),
			DiskFree: n.GetDiskFree(), DiskSize: n.GetDiskSize(), DiskLow: n.GetDiskLow(), DiskFull: n.GetDiskFull(), DamagedFiles: n.GetDamagedFiles(),
			Release: n.GetRelease(), FormatLevel: int(n.GetFormatLevel()), ConsoleURL: n.GetConsoleUrl(),
		})
	}
	for _, p := range m.GetPartitions() {
		part := Partition{ID: p.GetId(), Slots: []SlotRange{}, Leader: p.GetLeader(), Preferred: p.GetPreferred(), Epoch: p.GetEpoch(), Replicas: []Replica{}}
		for _, s := range p.GetSlots() {
			part.Slots = append(part.Slots, SlotRange{First: s.GetFirst(), Last: s.GetLast()})
		}
		for _, r := range p.GetReplicas() {
			part.Replicas = append(part.Replicas, Replica{Node: r.GetNode(), ServerID: r.GetServerId(), Voter: r.GetVoter(), Applied: r.GetApplied(), Reachable: r.GetReachable(), Damage: r.GetDamage(), CatchUp: catchUpOf(r.GetCatchUp())})
		}
		d.Partitions = append(d.Partitions, part)
	}
	d.Losses = d.losses()
	return d, nil
}
