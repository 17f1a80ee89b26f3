// Package cluster is a node of a cluster. It connects the parts: Raft groups and their
// leaders, membership, layout, routing of requests, activities, and code that other nodes
// bind.
//
// [Start] starts a node on a data directory. Package embedded also serves clients, in one
// call. Any node takes any request, and forwards it once, to the leader of the instance's
// partition.
//
// [Node] starts, wires and stops the parts. Calls go to its rooms, which are in the packages manage and dispatch
// below internal; see [Node.Runs] and the methods beside it.
//
// The layout says what the cluster shall be: its nodes, its partitions, and the nodes on which
// each partition has replicas. A small Raft group, the system group, holds it. The leader of
// each group moves the group's own Raft configuration towards the layout, one change at a
// time. Gossip says which nodes are alive and where to dial them. It is only a hint, so it can
// lose no data.
package cluster
