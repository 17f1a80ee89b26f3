package api

import (
	"fmt"
	"time"

	"github.com/reprise-run/reprise/internal/units"
)

// Cluster describes a cluster as one of its nodes sees it. It combines the answers of several nodes, so it is
// not a snapshot.
type Cluster struct {
	ID         string      `json:"clusterId"`
	Self       string      `json:"answeredBy"` // the node that answered
	Layout     uint64      `json:"layout"`     // the version of the layout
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
	// Paused is set while nothing runs, after a restore with a pause. See [ResumeCluster].
	Paused bool `json:"paused,omitempty"`
	// LostSince is when the backup began from which the cluster was restored. It lacks what the old one accepted later.
	// It is zero if that was still frozen.
	LostSince time.Time `json:"lostSince,omitzero"`
	// Freezing is set while a freeze waits for running work, and Frozen from then until the thaw. See [FreezeCluster].
	Freezing bool `json:"freezing,omitempty"`
	Frozen   bool `json:"frozen,omitempty"`
}

// NodeState says how a node is.
type NodeState string

// The states of a node.
const (
	NodeAlive   NodeState = "alive"
	NodeLeaving NodeState = "leaving"
	NodeDead    NodeState = "dead" // in the layout, but not alive
)

// Node is a member of the cluster.
type Node struct {
	Name           string            `json:"name"`
	State          NodeState         `json:"state"` // alive, leaving or dead
	Zone           string            `json:"zone,omitempty"`
	APIAddress     string            `json:"apiAddress"`
	PeerAddress    string            `json:"peerAddress"`
	GossipAddress  string            `json:"gossipAddress"`
	Labels         map[string]string `json:"labels,omitempty"`
	Orchestrations []string          `json:"orchestrations"` // names, and versions of them as "name@version"
	Activities     []string          `json:"activities"`
	Entities       []string          `json:"entities"`
	Running        int               `json:"running"` // number of activities that run there now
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
	// Drained means that the node gets no new work; see [DrainNode]. DrainWaitsFor says what it still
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
	ServerID  string `json:"serverId"`     // its identity in Raft
	Voter     bool   `json:"voter"`        // false while the replica catches up
	Applied   uint64 `json:"appliedIndex"` // newest applied log index; 0 if the node did not answer
	Reachable bool   `json:"reachable"`    // false if the node did not answer, or does not run the replica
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
