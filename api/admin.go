package api

import (
	"slices"
	"time"
)

// The operations on the cluster and its nodes. Any node takes them.
var (
	DescribeCluster = declare[None, Cluster](Operation{
		Name: "DescribeCluster", Need: ReaderOfAny,
		Summary: "Describes the nodes and the partitions, as the node that answers sees them.",
	})
	SafeToStop = declare[SafeToStopParams, StopCost](Operation{
		Name: "SafeToStop", Need: ReaderOfAny,
		Summary: "Says what the cluster would lose if some nodes stopped now.",
	})
	CreateCluster = declare[CreateClusterParams, Creation](Operation{
		Name: "CreateCluster", Need: AdminOfAll, Effect: Changes,
		Summary: "Creates a cluster of the waiting nodes, unless there is one. Repeat it until the answer has the ID of the cluster.",
	})
	UpgradeCluster = declare[None, Upgraded](Operation{
		Name: "UpgradeCluster", Need: AdminOfAll, Effect: Deletes, Slow: true,
		Summary: "Raises the format level to the newest that all nodes know. Then no node can go back to an older release.",
	})
	FreezeCluster = declare[None, LayoutVersion](Operation{
		Name: "FreezeCluster", Need: AdminOfAll, Effect: Changes,
		Summary: "Begins to bring the cluster to a standstill, which lasts until it is thawed.",
	})
	DescribeFreeze = declare[LayoutVersion, FreezeProgress](Operation{
		Name: "DescribeFreeze", Need: ReaderOfAll,
		Summary: "Says what a freeze still waits for.",
	})
	ThawCluster = declare[None, None](Operation{
		Name: "ThawCluster", Need: AdminOfAll, Effect: Changes,
		Summary: "Ends a freeze. Never thaw a cluster whose work a restored one has taken over.",
	})
	ResumeCluster = declare[None, None](Operation{
		Name: "ResumeCluster", Need: AdminOfAll, Effect: Deletes,
		Summary: "Lets a cluster run that was restored with a pause.",
	})

	DrainNode = declare[NodeName, LayoutVersion](Operation{
		Name: "DrainNode", Need: AdminOfAll, Effect: Changes,
		Summary: "Gives a node no new work. The description of the cluster says what it still does.",
	})
	UndoDrain = declare[NodeName, LayoutVersion](Operation{
		Name: "UndoDrain", Need: AdminOfAll, Effect: Changes,
		Summary: "Gives a drained node work again.",
	})
	CompactNode = declare[NodeName, Compacted](Operation{
		Name: "CompactNode", Need: AdminOfAll, Effect: Changes, Slow: true,
		Summary: "Removes from the disk of a node what was deleted before the call. That can take minutes.",
	})
	ReplaceReplicas = declare[NodeName, None](Operation{
		Name: "ReplaceReplicas", Need: AdminOfAll, Effect: Deletes,
		Summary: "Makes a node with damaged data end, and get new copies from the others at its next start.",
	})
	RemoveNode = declare[RemoveNodeParams, None](Operation{
		Name: "RemoveNode", Need: AdminOfAll, Effect: Deletes,
		Summary: "Removes a node from the cluster for good. Its certificates stay valid.",
	})

	// A node waits some seconds for others that do not answer, so revocations are slow.

	RevokeNode = declare[RemoveNodeParams, Revoked](Operation{
		Name: "RevokeNode", Need: AdminOfAll, Effect: Deletes, Slow: true,
		Summary: "Removes a node, and makes the cluster refuse all certificates of that name. Repeat it while the answer is pending.",
	})
	RevokeCertificate = declare[Certificate, Revoked](Operation{
		Name: "RevokeCertificate", Need: AdminOfAll, Effect: Changes, Slow: true,
		Summary: "Makes the cluster refuse all certificates with a key.",
	})
	UndoRevocation = declare[Certificate, Revoked](Operation{
		Name: "UndoRevocation", Need: AdminOfAll, Effect: Changes, Slow: true,
		Summary: "Makes the cluster accept a certificate again. Of a revoked node, it also accepts later ones.",
	})
	ListRevocations = declare[None, RevocationList](Operation{
		Name: "ListRevocations", Need: ReaderOfAll,
		Summary: "Lists the revoked nodes by name, and then the revoked keys.",
	})
)

// NodeName is a request that only names a node.
type NodeName struct {
	Node string `json:"node"`
}

// LayoutVersion names a layout that has a change. A description of the cluster with a lower one is older than that change.
type LayoutVersion struct {
	Layout uint64 `json:"layout"`
}

// SafeToStopParams is the request of [SafeToStop]. It has one of its fields.
type SafeToStopParams struct {
	// Nodes stop at the same time.
	Nodes []string `json:"nodes,omitempty"`
	// Zone stands for all nodes of that zone.
	Zone string `json:"zone,omitempty"`
}

// StopCost is what a cluster would lose if some nodes stopped now, one sentence in each string. It is true only for this
// moment, so ask again before you stop the next node.
type StopCost struct {
	// Partitions are about partitions that would stop, or would have no complete copy of their data.
	Partitions []string `json:"partitions"`
	// Code is what only these nodes can run. Instances that need it would wait.
	Code []string `json:"code"`
	// Activities and AtMostOnce name the attempts that the stop cuts off unless they end in time. The former would run
	// again, and the latter would fail. A busy node always has some, so they are no reasons not to stop it.
	Activities []string `json:"activities,omitempty"`
	AtMostOnce []string `json:"atMostOnce,omitempty"`
	// Silent is about those of the nodes that do not answer. They may be down already, and what they run is not known.
	Silent []string `json:"silent,omitempty"`
}

// Reasons returns all reasons not to stop the nodes; none if it is safe.
func (c StopCost) Reasons() []string { return slices.Concat(c.Partitions, c.Code) }

// CreateClusterParams is the request of [CreateCluster].
type CreateClusterParams struct {
	// Nodes is how many nodes must have met. Give the number of all nodes.
	Nodes int `json:"nodes"`
}

// Creation is the answer of [CreateCluster].
type Creation struct {
	// ClusterID is empty if there is no cluster yet. Then WaitsFor says why.
	ClusterID string `json:"clusterId"`
	WaitsFor  string `json:"waitsFor,omitempty"`
	// Created is set if this call has begun the creation. The nodes finish it by themselves.
	Created bool `json:"created"`
}

// Upgraded is the answer of [UpgradeCluster].
type Upgraded struct {
	// FormatLevel is the level that the cluster has now.
	FormatLevel int `json:"formatLevel"`
}

// FreezeProgress is the answer of [DescribeFreeze].
type FreezeProgress struct {
	// WaitsFor names some of the work that has not ended. Empty: the cluster stands still.
	WaitsFor []string `json:"waitsFor,omitempty"`
}

// Compacted says how many bytes a node had on its disk before and after [CompactNode].
type Compacted struct {
	Before uint64 `json:"before"`
	After  uint64 `json:"after"`
}

// RemoveNodeParams is the request of [RemoveNode] and [RevokeNode].
type RemoveNodeParams struct {
	Node string `json:"node"`
	// Force also removes a node that is alive. It ends when other nodes have its replicas.
	Force bool `json:"force,omitempty"`
}

// Certificate names a certificate, and with it all others that have its key.
type Certificate struct {
	// Key is "sha256:" and the hash of the public key. The other fields may be left out.
	Key string `json:"key"`
	// Subject says whose it is, for people.
	Subject string `json:"subject,omitempty"`
	// Node is the node to which it belongs, and From when it begins to be valid.
	Node string    `json:"node,omitempty"`
	From time.Time `json:"from,omitzero"`
}

// Revoked is the answer to a change of the revocations.
type Revoked struct {
	// Untold are the nodes that could not be reached. They learn of the change when they meet another node.
	Untold []string `json:"untold,omitempty"`
	// Pending is set if the node is removed, but not revoked yet, because others still need it.
	Pending bool `json:"pending,omitempty"`
}

// RevocationList is the answer of [ListRevocations].
type RevocationList struct {
	Revocations []Revocation `json:"revocations"`
}

// Revocation stands for the certificates of a node, or for those with one key.
type Revocation struct {
	// Node is the name of a removed node. If Before is set, only its certificates that begin earlier are revoked.
	Node   string    `json:"node,omitempty"`
	Before time.Time `json:"before,omitzero"`
	// Key is "sha256:" and the hash of a public key. Subject is whose it is, if that is known.
	Key     string `json:"key,omitempty"`
	Subject string `json:"subject,omitempty"`
	// Time is when it was revoked.
	Time time.Time `json:"time"`
}
