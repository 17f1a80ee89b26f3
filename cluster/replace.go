package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

const (
	// replacePause is how often a node looks whether its replacement can go on.
	replacePause = 2 * time.Second
	// orderLifetime is how long a running node puts an order off. Later, nobody would expect it to exit.
	orderLifetime = 2 * time.Minute
)

// orderWatch follows an order while the stores are open: it says when the node can end for it, and it deletes the
// old stores after the restart.
type orderWatch struct {
	*storeRepair
	host      *raftlog.Host
	space     *local.DiskSpace
	readiness *local.Readiness
	changed   *local.Broadcast
	askAll    func(context.Context) map[peer.NodeID]*local.NodeInfo
}

// endForReplace ends this node when it has an order that it can follow.
func (n *Node) endForReplace(ctx context.Context, orders *orderWatch) {
	// The start has noted a failure in advance. Take that back, unless there was a real one meanwhile.
	n.repair.setFailed(false)
	n.mu.Lock()
	failed := n.failed
	n.mu.Unlock()
	if failed {
		n.repair.noteFailure()
	}
	if !orders.await(ctx) {
		return
	}
	n.PrepareStop(ctx)
	n.HandOver(ctx)
	n.finishActivities(ctx)
	n.fatal(ErrReplacing)
}

// await waits for an order that the node can follow. It returns false if ctx is done first.
func (w *orderWatch) await(ctx context.Context) bool {
	for {
		changed := w.changed.Wait()
		if order := w.data.Record().Order(); order != 0 && !w.dropsRepetition(order) && w.awaitMajority(ctx, order) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// dropsRepetition drops an order that comes while this node copies and has found no new damage. A caller
// cannot know that if the node does not answer, such as during its restart.
func (w *orderWatch) dropsRepetition(order uint64) bool {
	if len(w.host.DamagedFiles())+len(w.host.Damaged()) > 0 {
		w.endCopy()
		return false
	}
	if !w.data.Record().Copying {
		return false
	}
	if err := w.data.TryUpdate(func(r *local.Record) { r.Replaced = order }); err != nil {
		w.log.Warn("could not drop a repeated order to replace the replicas", "error", err)
	} else {
		w.log.Info("dropped a repeated order to replace the replicas, because the copy is under way")
	}
	return true
}

// awaitMajority waits until it is safe to follow an order. It returns false if the order has expired or is gone.
func (w *orderWatch) awaitMajority(ctx context.Context, order uint64) bool {
	expires := time.Now().Add(orderLifetime)
	// The first pause lets the operator's call return, which may go through this node.
	for logged := false; chans.Sleep(ctx, replacePause) && w.data.Record().Order() == order; logged = true {
		switch _, err := manage.CheckReplace(ctx, w.layouts.Newest(), w.self, w.askAll); {
		case err == nil:
			return true
		case time.Now().After(expires):
			err = errors.Join(err, w.data.TryUpdate(func(r *local.Record) { r.Replaced = order }))
			w.log.Warn("gave up replacing the replicas; repeat the command when the other nodes are intact", "error", err)
		case !logged:
			w.log.Warn("put off replacing the replicas", "error", err)
		}
	}
	return false
}

// dropReplaced deletes the old stores when the new replicas are complete. If those need the space, it is enough
// that the others are still an intact majority. Otherwise the old stores may be the last copy of some rows.
func (w *orderWatch) dropReplaced(ctx context.Context) {
	for dropped := false; w.data.Record().Replaced != 0 && chans.Sleep(ctx, replacePause); {
		complete := w.readiness.Look().Served
		if complete {
			w.endCopy()
		} else {
			if dropped || !w.space.State().Low {
				continue
			}
			if _, err := manage.CheckReplace(ctx, w.layouts.Newest(), w.self, w.askAll); err != nil {
				continue
			}
		}
		if found, err := w.data.DropAside(); err != nil {
			w.log.Warn("could not delete what was set aside", "error", err)
		} else if found {
			w.log.Info("deleted the stores that were set aside", "complete", complete)
		}
		if dropped = true; complete {
			return
		}
	}
}
