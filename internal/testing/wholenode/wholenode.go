package wholenode

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/chans"
)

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

// freezePause is the time between two questions about a freeze.
const freezePause = 200 * time.Millisecond

// FreezeCluster returns when the cluster stands still. If ctx ends first, the error says what the freeze waits for.
func (r Rooms) FreezeCluster(ctx context.Context) error {
	version, err := r.BeginFreeze(ctx)
	if err != nil {
		return err
	}
	for reason := "no partition has answered"; ; {
		waitsFor, err := r.FreezeWaitsFor(ctx, version)
		if len(waitsFor) == 0 {
			return err
		}
		if ctx.Err() == nil {
			reason = waitsFor[0]
		}
		if !chans.Sleep(ctx, freezePause) {
			return fmt.Errorf("wait for the freeze: %s: %w", reason, ctx.Err())
		}
	}
}
