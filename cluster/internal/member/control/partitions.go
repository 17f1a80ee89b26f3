package control

import "runtime"

// MaxPartitions bounds the partitions of a cluster: the heartbeats of more Raft groups cost more than
// the groups gain.
const MaxPartitions = 64

// DefaultPartitions returns how many partitions a new cluster of so many nodes gets by default, if they are like this
// machine. docs/internals/load.md has the reasons.
func DefaultPartitions(nodes int) int {
	return partitionsFor(nodes, min(runtime.NumCPU(), runtime.GOMAXPROCS(0)))
}

func partitionsFor(nodes, cores int) int {
	// The loop of a leader does a fifth of the work, so it can keep three cores busy with room to spare. With two
	// leaders on a node, two others can share its load when it dies. A single node may become one of three.
	return min(max(nodes, 3)*min(max(cores/3, 2), 8), MaxPartitions)
}
