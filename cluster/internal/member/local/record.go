package local

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// Record is what a node must remember for ever. It is stored in nodeFile.
type Record struct {
	// Format is the highest format level that the node's cluster has had, or that the node has
	// promised to support. Programs that do not know it refuse the directory.
	Format int
	Name   peer.NodeID
	// Dev marks the directory of a node for development. No other node may use it.
	Dev bool `json:",omitempty"`
	// Cluster is empty until the node belongs to a cluster. Then it never changes.
	Cluster string
	// Bootstrap is the proposal of a new cluster that the node accepted: at most one, and
	// only while it belonged to none.
	Bootstrap *Proposal `json:"Founding,omitempty"`
	// GivenUp are clusters that the node accepted and that never existed, because their
	// proposer lost its disk and proposed another one.
	GivenUp []string `json:",omitempty"`
	// Told is set when every node of the proposal knows that the cluster exists.
	Told bool `json:",omitempty"`
	// Layout is the newest layout that the node has seen. Its addresses lead a restarted node
	// to the others.
	Layout *layout.Layout `json:",omitempty"`
	// Replaced is the last order to replace its replicas that the node has followed, that has expired, or that is older than its directory.
	Replaced uint64 `json:",omitempty"`
	// Copying is set from when the node has set its stores aside until the new ones are complete, or damaged, too.
	Copying bool `json:",omitempty"`
	// Unopened has the reports of other nodes that have not answered since.
	Unopened map[peer.NodeID]Unopened `json:",omitempty"`
	// Failed is set if the last process did not finish its start, or could not read its stores.
	Failed bool `json:",omitempty"`
	// Checked is the last program that has passed preflight on this node.
	Checked string `json:",omitempty"`
	// Bound are the names that each node has bound when it was last seen.
	Bound map[peer.NodeID]BoundNames `json:",omitempty"`
	// GoWorkers may have attempts. The next process waits for them, because no other node may be left that knows them.
	GoWorkers []Sighting `json:",omitempty"`
	// SDKHubs are the task hubs in which other workers may have attempts. The next process waits for them, too.
	SDKHubs []history.TaskHub `json:",omitempty"`
}

// Unopened is the report of a process that has found its stores damaged at its start.
type Unopened struct {
	Cluster string
	Process uint64
	Error   string // for people; it names the file and the repair
}

// Proposal is a new cluster to which nodes agree.
type Proposal struct {
	Proposer peer.NodeID
	Layout   *layout.Layout
	// Servers are the first voters of each group. They are set when every node of the layout
	// has accepted: from then on the cluster exists.
	Servers map[uint32][]raftlog.ServerID `json:",omitempty"`
}

// Decided reports whether all nodes have accepted.
func (p *Proposal) Decided() bool { return p.Servers != nil }

// BoundNames has sorted names for each kind of work.
type BoundNames [history.WorkKinds][]string

// Equal reports whether both have the same names.
func (b BoundNames) Equal(other BoundNames) bool {
	return slices.EqualFunc(b[:], other[:], slices.Equal)
}

// level returns the format level that a program must know to use the directory once this program has written it. A
// directory without a cluster holds nothing, so every release may use it.
func (r Record) level() int {
	level := max(r.Format, 1)
	if r.Layout != nil {
		level = max(level, r.Layout.FormatLevel, layout.OldestLevel)
	}
	if r.Bootstrap != nil {
		level = max(level, r.Bootstrap.Layout.FormatLevel, layout.OldestLevel)
	}
	return level
}

// Outdated reports whether the directory is below [layout.OldestLevel]. The next write of the record raises it, and
// then the release that wrote it may refuse it.
func (r Record) Outdated() bool { return r.Format < r.level() }

// The file is a line with the format and the CRC32C of the rest, then JSON.
const nodeFileHeader = "reprise node %d %08x\n"

func (r Record) encode() []byte {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("cluster: encode node record: %v", err)) // it has only encodable fields
	}
	sum := crc32.Checksum(b, crc32.MakeTable(crc32.Castagnoli))
	return append(fmt.Appendf(nil, nodeFileHeader, r.Format, sum), b...)
}

func decodeNodeRecord(b []byte) (Record, error) {
	var format int
	var sum uint32
	line, rest, found := bytes.Cut(b, []byte("\n"))
	if n, _ := fmt.Sscanf(string(line)+"\n", nodeFileHeader, &format, &sum); n != 2 || !found {
		return Record{}, damagedRecord("it does not begin like one")
	}
	if err := CheckFormat(format, layout.FormatLevel); err != nil {
		return Record{}, err
	}
	if crc32.Checksum(rest, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return Record{}, damagedRecord("wrong checksum")
	}
	var r Record
	if err := json.Unmarshal(rest, &r); err != nil {
		return Record{}, damagedRecord(err.Error())
	}
	return r, nil
}

// CheckFormat returns an error if a program that knows the levels up to known must not use a
// directory.
func CheckFormat(format, known int) error {
	if format > known {
		return fmt.Errorf("%w: format %d, and this program knows up to %d; run the program that wrote it, or a newer one", layout.ErrNewerFormat, format, known)
	}
	return nil
}

// damagedRecord says why a node's file cannot be used, and what a person can do.
func damagedRecord(why string) error {
	return fmt.Errorf("%w: %s. Do not edit the file. If other nodes hold replicas, move the data directory away and start this node again: it joins as a new one. If this is the only node, restore a backup", ErrCorrupt, why)
}
