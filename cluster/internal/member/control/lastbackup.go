package control

import (
	"context"
	"fmt"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The time of the last backup is part of the layout. So every node has it, also one with a new disk.
var methodRecordBackup = rpc.Declare[backupRecord, rpc.None]("cluster/record-backup", rpc.JSON)

// backupRecord tells the leader of the system group that a backup has just been completed.
type backupRecord struct{ Cluster string }

// AskToRecordBackup asks the leader of the system group to record that a backup has just been completed.
func (c *Control) AskToRecordBackup(ctx context.Context, to peer.NodeID, cluster string) error {
	_, err := methodRecordBackup.Call(ctx, c.cfg.RPC.Briefly(), to, backupRecord{cluster})
	return err
}

// handleRecordBackup takes the time from this node's clock: nobody checks that of the machine that makes backups.
func (c *Control) handleRecordBackup(ctx context.Context, _ peer.NodeID, req backupRecord) (rpc.None, error) {
	if req.Cluster != c.cfg.Data.Record().Cluster {
		return nil, fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	_, err := c.System.Change(ctx, func(l *layout.Layout) *layout.Layout { return l.WithLastBackup(c.cfg.Clock()) })
	return nil, err
}
