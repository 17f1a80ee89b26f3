// Package leader runs the instances of one partition while this node leads it.
//
// This package is not for users, though it stays compatible: run a node with package embedded,
// and set [Limits] in its cluster.Config.
//
// One loop owns the partition's memory. It takes inputs, such as requests, results of
// activities and messages from other partitions, and gives instances their turns. What it
// writes goes to the partition's log, one entry at a time. Effects leave only after their
// entry was applied: answers to callers, attempts of activities, messages to other
// partitions.
//
// Work that blocks runs outside the loop and comes back as an input: episodes, reads of
// histories, activities.
//
// The memory ends with the leadership. The next leader finds everything that it needs in
// the applied state, so failover needs no code of its own.
//
// Start with loop.go: it shows the parts of the loop and the order of its work.
package leader
