package local

import (
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// NodeInfo is what a process says of its node when it is asked.
type NodeInfo struct {
	Process        uint64            `json:"Incarnation"`
	Labels         map[string]string `json:",omitempty"`
	Orchestrations []string
	Activities     []string
	Versions       []string `json:",omitempty"`
	Entities       []string `json:",omitempty"`
	Program        string   `json:",omitempty"`
	// EntityCode identifies the program with all its operations, also those that are withheld.
	EntityCode string `json:",omitempty"`
	// EntityShapes is as [history.GoWorker].Shapes.
	EntityShapes map[string]uint64 `json:",omitempty"`
	Inputs       history.Inputs    `json:",omitzero"`
	// Withheld says which orchestrators have not passed preflight, and why.
	Withheld      []string `json:",omitempty"`
	WithheldNames []string `json:",omitempty"`
	// Release is the release of the program.
	Release string `json:",omitempty"`
	// Key identifies the key of the node's certificate. It is empty without TLS.
	Key string `json:",omitempty"`
	// Console is the URL of the node's console.
	Console string `json:",omitempty"`
	// Drained are the nodes to which it gives no work. If it is one of them, Unfinished says what it still runs.
	Drained    []peer.NodeID `json:",omitempty"`
	Unfinished []string      `json:",omitempty"`
	// Replaced, Copying and Unopened are those of the [Record].
	Replaced uint64                   `json:",omitempty"`
	Copying  bool                     `json:",omitempty"`
	Unopened map[peer.NodeID]Unopened `json:",omitempty"`
	// Stopping is for nodes that ask before they have gossip.
	Stopping bool `json:",omitempty"`
	// Capacity is how many activities the node runs at a time.
	Capacity int
	Running  int
	Clock    ClockState
	Problems []string `json:",omitempty"`
	Disk     DiskState
	Replicas []ReplicaInfo
	// Damaged are the groups whose replica on this node does not run, with the reason.
	Damaged      map[uint32]string `json:",omitempty"`
	DamagedFiles []string          `json:",omitempty"`
	// Refused are the requests of the node's callers that were recently refused under load.
	Refused map[history.TaskHub]Refused `json:",omitempty"`
	// Drops are those that the node's leaders have seen lately.
	Drops []Drop `json:",omitempty"`
}

// Drop says that an activity or a child went to code that drops a part of its input. All but Count are of the first time.
type Drop struct {
	Hub     history.TaskHub
	Kind    history.WorkKind
	Name    string
	Field   string // empty: the whole input
	Unsure  bool   // the code does not tell its type
	Release string
	Example history.InstanceID
	First   time.Time
	Count   int64 // of instances, at least
}

// ReplicaInfo is what a node says of one of its replicas.
type ReplicaInfo struct {
	Group   uint32
	Server  raftlog.ServerID
	Leads   bool
	Term    uint64
	Epoch   uint64
	Applied uint64
	Servers []raftlog.Server
	// CatchingUp has the followers of a leader that are far behind.
	CatchingUp map[raftlog.ServerID]raftlog.CatchUp `json:",omitempty"`
}

// ClockState is what a node knows of its own clock.
type ClockState struct {
	// Ahead is how far it is ahead of the median; 0 while that is not known.
	Ahead time.Duration
	// Wrong is set where that is too far for a leader.
	Wrong bool
}
