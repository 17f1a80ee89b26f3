package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/internal/chans"
)

const (
	// replacePause is how often a node looks whether its replacement can go on.
	replacePause = 2 * time.Second
	// orderLifetime is how long a running node puts an order off. Later, nobody would expect it to exit.
	orderLifetime = 2 * time.Minute
)

// endForReplace ends this node when it has an order that it can follow.
func (n *Node) endForReplace(ctx context.Context) {
	n.noteStarted()
	for {
		changed := n.changed.Wait()
		if order := n.data.Record().Order(); order != 0 && !n.dropsRepetition(order) && n.awaitMajority(ctx, order) {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	n.PrepareStop(ctx)
	n.HandOver(ctx)
	n.finishActivities(ctx)
	n.fatal(ErrReplacing)
}

// dropsRepetition drops an order that comes while this node copies and has found no new damage. A caller
// cannot know that if the node does not answer, such as during its restart.
func (n *Node) dropsRepetition(order uint64) bool {
	if len(n.host.DamagedFiles())+len(n.host.Damaged()) > 0 {
		n.endCopy()
		return false
	}
	if !n.data.Record().Copying {
		return false
	}
	if err := n.data.TryUpdate(func(r *local.Record) { r.Replaced = order }); err != nil {
		n.log.Warn("could not drop a repeated order to replace the replicas", "error", err)
	} else {
		n.log.Info("dropped a repeated order to replace the replicas, because the copy is under way")
	}
	return true
}

// endCopy notes that the next order is no repetition.
func (n *Node) endCopy() {
	if !n.data.Record().Copying {
		return
	}
	if err := n.data.TryUpdate(func(r *local.Record) { r.Copying = false }); err != nil {
		n.log.Warn("could not note that the copy of the replicas has ended", "error", err)
	}
}

// awaitMajority waits until it is safe to follow an order. It returns false if the order has expired or is gone.
func (n *Node) awaitMajority(ctx context.Context, order uint64) bool {
	expires := time.Now().Add(orderLifetime)
	// The first pause lets the operator's call return, which may go through this node.
	for logged := false; chans.Sleep(ctx, replacePause) && n.data.Record().Order() == order; logged = true {
		switch _, err := manage.CheckReplace(ctx, n.layouts.Newest(), n.self, n.askAll); {
		case err == nil:
			return true
		case time.Now().After(expires):
			err = errors.Join(err, n.data.TryUpdate(func(r *local.Record) { r.Replaced = order }))
			n.log.Warn("gave up replacing the replicas; repeat the command when the other nodes are intact", "error", err)
		case !logged:
			n.log.Warn("put off replacing the replicas", "error", err)
		}
	}
	return false
}

// dropReplaced deletes the old stores when the new replicas are complete. If those need the space, it is enough
// that the others are still an intact majority. Otherwise the old stores may be the last copy of some rows.
func (n *Node) dropReplaced(ctx context.Context) {
	for dropped := false; n.data.Record().Replaced != 0 && chans.Sleep(ctx, replacePause); {
		complete := n.diagnosis.readiness.Look().Served
		if complete {
			n.endCopy()
		} else {
			if dropped || !n.space.State().Low {
				continue
			}
			if _, err := manage.CheckReplace(ctx, n.layouts.Newest(), n.self, n.askAll); err != nil {
				continue
			}
		}
		if found, err := n.data.DropAside(); err != nil {
			n.log.Warn("could not delete what was set aside", "error", err)
		} else if found {
			n.log.Info("deleted the stores that were set aside", "complete", complete)
		}
		if dropped = true; complete {
			return
		}
	}
}
