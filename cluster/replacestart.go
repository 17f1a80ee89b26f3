package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/control"
	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// orderPatience is how long an ordinary start waits to hear of an order. All other nodes may be down.
const orderPatience = 250 * time.Millisecond

func mayGetOrders(r local.Record) bool {
	return r.Layout != nil && len(r.Layout.Nodes) > 1
}

// noteFailure makes the next start search patiently for an order to replace the replicas. A node that
// fails may never again run for long enough to hear of one.
func (n *Node) noteFailure() { n.setFailed(true) }

func (n *Node) setFailed(failed bool) {
	if r := n.data.Record(); !mayGetOrders(r) || r.Failed == failed {
		return
	}
	if err := n.data.TryUpdate(func(r *local.Record) { r.Failed = failed }); err != nil {
		n.log.Warn("could not leave a note for the next start", "error", err)
	}
}

// noteStarted takes back the failure that the start has noted in advance, unless there was a real one meanwhile.
func (n *Node) noteStarted() {
	n.setFailed(false)
	n.mu.Lock()
	failed := n.failed
	n.mu.Unlock()
	if failed {
		n.noteFailure()
	}
}

// replaceStores follows an order of [Admin.ReplaceReplicas], before the stores are opened. The order may be old,
// so the node checks the others again.
func (n *Node) replaceStores(ctx context.Context, startMembers func() error) error {
	record := n.data.Record()
	if !mayGetOrders(record) {
		return nil
	}
	n.noteFailure() // in advance, because a start that hangs is killed
	n.revoked.Store(&record.Layout.Revoked)
	names := func() []peer.NodeID { return n.data.Record().Layout.Names() }
	r := rpc.New(n.ctx, peer.NewRelay(n.net, names, n.log), &n.tasks)
	n.startRPC = r
	if !record.Failed && record.Order() == 0 && !n.hearsOfOrder(ctx, r, record) {
		return nil
	}
	askOthers := func(ctx context.Context) map[peer.NodeID]*local.NodeInfo {
		return askEach(ctx, names(), func(ctx context.Context, to peer.NodeID) (local.NodeInfo, error) {
			if to == n.self {
				return local.NodeInfo{}, rpc.ErrNotReady
			}
			return askInfo(ctx, r, to)
		})
	}
	// Gossip comes only if all addresses have changed. A node that joined it at each failed start would
	// never count as away.
	told := askOthers(ctx)
	for deadline := time.Now().Add(manage.StopPatience); len(told) == 0 && time.Now().Before(deadline) && chans.Sleep(ctx, manage.StopPause); {
		if err := startMembers(); err != nil {
			return err
		}
		n.members.LearnAddresses()
		told = askOthers(ctx)
	}
	l := record.Layout
	for name := range told {
		if theirs, err := control.AskLayout(ctx, r, name, l.Cluster, n.cfg.FormatLevel); err != nil {
			n.log.Warn("could not ask whether to replace the replicas", "peer", name, "error", err)
		} else if theirs.Version > l.Version {
			l = theirs
		}
	}
	if err := n.data.TryUpdate(func(r *local.Record) { r.Layout = l }); err != nil || n.data.Record().Order() == 0 {
		return err
	}
	// Only open stores show whether an order during a copy is a repetition. But a start may never get that far.
	if failedWithOrder := record.Failed && record.Order() != 0; record.Copying && !failedWithOrder {
		return nil
	}
	if _, err := manage.CheckReplace(ctx, l, n.self, askOthers); err != nil {
		n.log.Warn("put off replacing the replicas", "error", err)
		return ctx.Err()
	}
	dir := n.data.AsideDir()
	if err := n.data.SetAside(); err != nil {
		return fmt.Errorf("set the stores aside: %w", local.NotWritable(dir, err))
	}
	n.log.Warn("set the stores aside; the groups give this node new replicas", "dir", dir)
	return nil
}

// hearsOfOrder reports whether any node that answers in time has a new order for this one. If this node misses one,
// it follows it with another restart.
func (n *Node) hearsOfOrder(ctx context.Context, r *rpc.Endpoint, record local.Record) bool {
	ctx, cancel := context.WithTimeout(ctx, orderPatience)
	defer cancel()
	others := slices.DeleteFunc(record.Layout.Names(), func(name peer.NodeID) bool { return name == n.self })
	orders := askEach(ctx, others, func(ctx context.Context, to peer.NodeID) (uint64, error) {
		l, err := control.AskLayout(ctx, r, to, record.Cluster, n.cfg.FormatLevel)
		if err != nil {
			return 0, err
		}
		return l.Replace[n.self], nil
	})
	for _, order := range orders {
		if *order > record.Replaced {
			return true
		}
	}
	return false
}
