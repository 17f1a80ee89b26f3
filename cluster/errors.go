package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/shell"
)

// Errors of [Start] and [Recover], and causes given to [Config].OnFatal. The wrapping error
// says what was found where, and what to do.
var (
	// ErrConfig: the configuration makes no sense or is not safe.
	ErrConfig = local.ErrConfig
	// ErrPortInUse: another program listens on one of the node's addresses.
	ErrPortInUse = errors.New("address already in use")
	// ErrLocked: another process uses the data directory.
	ErrLocked = local.ErrLocked
	// ErrNotWritable: the data directory cannot be written to.
	ErrNotWritable = local.ErrNotWritable
	// ErrNewerFormat: a newer version of the program wrote the data directory.
	ErrNewerFormat = layout.ErrNewerFormat
	// ErrCorrupt: a file of the data directory is damaged.
	ErrCorrupt = local.ErrCorrupt
	// ErrOtherCluster: the data, or a peer, belongs to another cluster.
	ErrOtherCluster = layout.ErrOtherCluster
	// ErrOtherNode: the data directory belongs to a node of another name.
	ErrOtherNode = local.ErrOtherNode
	// ErrRemoved: the node was removed from its cluster, and no group needs its data.
	ErrRemoved = control.ErrRemoved
	// ErrRemovalRefused: of [Admin.RemoveNode]: the cluster needs the node, or it is alive.
	ErrRemovalRefused = manage.ErrRemovalRefused
	// ErrCutGone: of [Backups.ReadBackup]: the state is no longer held.
	ErrCutGone = rpc.ErrCutGone
	// ErrRecoveryRefused: of [Recover]: a group needs no recovery, or not this one.
	ErrRecoveryRefused = errors.New("recovery refused")
)

// ErrUnavailable: the request found no leader in time, or its outcome is unknown and it is
// not safe to repeat it. The wrapped error is the last one that occurred.
var ErrUnavailable = rpc.ErrUnavailable

// ErrNoLeader is an ErrUnavailable: the partition has had no leader for as long as [LimitSearch]
// allows.
var ErrNoLeader = route.ErrNoLeader

// ErrNoNode: the cluster has no node with that name.
var ErrNoNode = manage.ErrNoNode

// ErrNeedsUpgrade: the cluster has not finished an upgrade that the request needs. Nothing was done.
var ErrNeedsUpgrade = local.ErrNeedsUpgrade

// LimitSearch limits how long requests with the context look for the leader of a partition that
// has none. Then they fail with [ErrNoLeader]. Otherwise they look until the context is done.
func LimitSearch(ctx context.Context, d time.Duration) context.Context {
	return route.LimitSearch(ctx, d)
}

// PlainRefusal returns the error for that refusal. It is a [api.ErrInvalid].
func PlainRefusal(hub history.TaskHub) error {
	return fmt.Errorf("%w: the payload is not encrypted, but all code of task hub %q encrypts; send it with the key (client.WithCodec, or --payload-key), "+
		"or let the task hub store plain payloads, as for webhooks: %s", api.ErrInvalid, hub, shell.Command("reprise hub set", []string{string(hub)}, "--accept-plain"))
}

// ErrReplacing is given to [Config].OnFatal after [Admin.ReplaceReplicas]. Start the node again.
var ErrReplacing = errors.New("this node must restart to replace its replicas")
