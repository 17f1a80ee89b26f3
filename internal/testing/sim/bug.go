//go:build long

package sim

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/internal/testing/wholenode"
	"github.com/reprise-run/reprise/partition/leader"
	"github.com/reprise-run/reprise/raftlog"
)

// Bug is planted in every node of a world. The product does not know about it: the bug
// sits in what a node is given from outside. Only Replica needs help from the product.
// The zero value is no bug.
type Bug struct {
	// Leader changes what the leader of a partition is made of.
	Leader func(*leader.Config)
	// GoWorker is called for each Go worker, and wraps its streams.
	GoWorker func() grpc.StreamClientInterceptor
	// Disk wraps the disk of a node.
	Disk func(vfs.FS) vfs.FS
	// Crashed changes what a crash leaves on a disk. It is called with the process that
	// crashed, while its memory can still be read.
	Crashed func(process *wholenode.Node, disk vfs.FS) error
	// Backup replaces a lost disk by a copy from the node's first crash, instead of an
	// empty disk. Nodes notice that, unless Replica.TrustOldDisks is set.
	Backup bool
	// Restore changes what a restore reads from its backup.
	Restore func(cluster.RestoreConfig, *cluster.RestoreSource) error
	// Replica switches off checks inside a replica of raftlog.
	Replica raftlog.Faults
}
