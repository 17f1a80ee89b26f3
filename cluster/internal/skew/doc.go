// Package skew keeps a node apart from nodes that are more than one release away. Only consecutive releases are
// tested together.
//
// It compares the newest format levels that the programs know, because all releases tell them in gossip. The level
// of the cluster does not count, so a cluster can skip releases while all its nodes are stopped.
package skew
