// Package control creates, joins, upgrades and balances a cluster.
//
// [Bootstrap] creates a cluster with other nodes, and [Joiner] finds an existing one. [System] leads the
// system group, whose leader alone changes the layout; [Upgrades] raises the format level there. The leader
// of each group moves it towards the layout, one change at a time. [Fitness] gives away what this node
// should not lead, with the help of [Clocks] and [DiskSpeed].
//
// [New] wires these parts. Their calls between nodes are JSON, and neither the name of a method nor that of
// a field may change.
package control
