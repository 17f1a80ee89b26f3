// Package local is what one node has and knows.
//
// It has a [DataDir] with its [Record], some [DiskSpace], and [Replicas] of Raft groups, of which it leads
// some. It knows the [Members] that are alive, what each says of itself ([NodeInfo]), and the newest
// layout ([Layouts]). A [Broadcast] wakes those that wait for any of this to change.
// It also has [Secrets] and addresses ([HostIPs]), and remembers the names that nodes bind ([GoNames]).
//
// Nothing here calls another node or decides anything for the cluster: packages route and control do that.
// Nodes of two releases exchange and store the structs of this package, so the names of their fields
// must stay. cluster/testdata/wire.txt lists them.
package local
