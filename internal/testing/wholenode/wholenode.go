package wholenode

import "github.com/reprise-run/reprise/cluster"

// Rooms has the methods of all rooms of a node.
type Rooms struct {
	*cluster.Runs
	*cluster.Flow
	*cluster.Repairs
	*cluster.Hubs
	*cluster.Admin
	*cluster.Backups
	*cluster.Diagnosis
	*cluster.Hosts
}

// RoomsOf returns the rooms of a node.
func RoomsOf(n *cluster.Node) Rooms {
	return Rooms{n.Runs(), n.Flow(), n.Repairs(), n.Hubs(), n.Admin(), n.Backups(), n.Diagnosis(), n.Hosts()}
}

// Node is a node with its rooms.
type Node struct {
	*cluster.Node
	Rooms
}

// Of returns a node with its rooms.
func Of(n *cluster.Node) *Node { return &Node{n, RoomsOf(n)} }
