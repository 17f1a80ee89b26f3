package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/control"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// orderPatience is how long an ordinary start waits to hear of an order. All other nodes may be down.
const orderPatience = 250 * time.Millisecond

// storeRepair is a node's side of the repair of damaged stores, as far as that works without them. It keeps the notes
// for the next start, follows an order before the stores open, and exchanges reports of stores that do not open.
// It is safe for concurrent use once the node has started.
type storeRepair struct {
	self        peer.NodeID
	process     uint64
	formatLevel int
	log         *slog.Logger
	data        *local.DataDir
	layouts     *local.Layouts
	// startRPC calls other nodes before the stores are open. It is nil if the node can get no order to replace them.
	startRPC *rpc.Endpoint
}

// replaceStores sets the stores aside before they are opened, if an operator has ordered that.
func (n *Node) replaceStores(ctx context.Context, startMembers func() error) error {
	record := n.data.Record()
	if !mayGetOrders(record) {
		return nil
	}
	n.revoked.now.Store(&record.Layout.Revoked)
	names := func() []peer.NodeID { return n.data.Record().Layout.Names() }
	return n.repair.beforeOpen(ctx, rpc.New(n.ctx, peer.NewRelay(n.net, names, n.log), &n.tasks), n.members, startMembers)
}

func mayGetOrders(r local.Record) bool {
	return r.Layout != nil && len(r.Layout.Nodes) > 1
}

// noteFailure makes the next start search patiently for an order to replace the replicas. A node that
// fails may never again run for long enough to hear of one.
func (sr *storeRepair) noteFailure() { sr.setFailed(true) }

func (sr *storeRepair) setFailed(failed bool) {
	if r := sr.data.Record(); !mayGetOrders(r) || r.Failed == failed {
		return
	}
	if err := sr.data.TryUpdate(func(r *local.Record) { r.Failed = failed }); err != nil {
		sr.log.Warn("could not leave a note for the next start", "error", err)
	}
}

// beforeOpen follows an order of [Admin.ReplaceReplicas], before the stores are opened. The order may be old,
// so the node checks the others again. The node must be one that may get orders.
func (sr *storeRepair) beforeOpen(ctx context.Context, r *rpc.Endpoint, members *local.Members, startMembers func() error) error {
	record := sr.data.Record()
	sr.noteFailure() // in advance, because a start that hangs is killed
	names := func() []peer.NodeID { return sr.data.Record().Layout.Names() }
	sr.startRPC = r
	if !record.Failed && record.Order() == 0 && !sr.hearsOfOrder(ctx, r, record) {
		return nil
	}
	askOthers := func(ctx context.Context) map[peer.NodeID]*local.NodeInfo {
		return askEach(ctx, names(), func(ctx context.Context, to peer.NodeID) (local.NodeInfo, error) {
			if to == sr.self {
				return local.NodeInfo{}, rpc.ErrNotReady
			}
			return askInfo(ctx, r, to)
		})
	}
	// Gossip comes only if all addresses have changed. A node that joined it at each failed start would
	// never count as away.
	told := askOthers(ctx)
	for deadline := time.Now().Add(manage.CatchUpTimeout); len(told) == 0 && time.Now().Before(deadline) && chans.Sleep(ctx, manage.CatchUpPause); {
		if err := startMembers(); err != nil {
			return err
		}
		members.LearnAddresses()
		told = askOthers(ctx)
	}
	l := record.Layout
	for name := range told {
		if theirs, err := control.AskLayout(ctx, r, name, l.Cluster, sr.formatLevel); err != nil {
			sr.log.Warn("could not ask whether to replace the replicas", "peer", name, "error", err)
		} else if theirs.Version > l.Version {
			l = theirs
		}
	}
	if err := sr.data.TryUpdate(func(r *local.Record) { r.Layout = l }); err != nil || sr.data.Record().Order() == 0 {
		return err
	}
	// Only open stores show whether an order during a copy is a repetition. But a start may never get that far.
	if failedWithOrder := record.Failed && record.Order() != 0; record.Copying && !failedWithOrder {
		return nil
	}
	if _, err := manage.CheckReplace(ctx, l, sr.self, askOthers); err != nil {
		sr.log.Warn("put off replacing the replicas", "error", err)
		return ctx.Err()
	}
	dir := sr.data.AsideDir()
	if err := sr.data.SetAside(); err != nil {
		return fmt.Errorf("set the stores aside: %w", local.NotWritable(dir, err))
	}
	sr.log.Warn("set the stores aside; the groups give this node new replicas", "dir", dir)
	return nil
}

// hearsOfOrder reports whether any node that answers in time has a new order for this one. If this node misses one,
// it follows it with another restart.
func (sr *storeRepair) hearsOfOrder(ctx context.Context, r *rpc.Endpoint, record local.Record) bool {
	ctx, cancel := context.WithTimeout(ctx, orderPatience)
	defer cancel()
	others := slices.DeleteFunc(record.Layout.Names(), func(name peer.NodeID) bool { return name == sr.self })
	orders := askEach(ctx, others, func(ctx context.Context, to peer.NodeID) (uint64, error) {
		l, err := control.AskLayout(ctx, r, to, record.Cluster, sr.formatLevel)
		if err != nil {
			return 0, err
		}
		return l.Replace[sr.self], nil
	})
	for _, order := range orders {
		if *order > record.Replaced {
			return true
		}
	}
	return false
}

// endCopy notes that the next order is no repetition.
func (sr *storeRepair) endCopy() {
	if !sr.data.Record().Copying {
		return
	}
	if err := sr.data.TryUpdate(func(r *local.Record) { r.Copying = false }); err != nil {
		sr.log.Warn("could not note that the copy of the replicas has ended", "error", err)
	}
}
