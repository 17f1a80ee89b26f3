package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/local"
	"github.com/reprise-run/reprise/cluster/internal/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A damaged node is repaired like one that has lost its disk. An operator puts an order into the layout, and the
// node follows it once, at its next start. So nobody needs access to the node, or to its flags.

var (
	// ErrReplaceRefused is an error of [Node.ReplaceReplicas]: a group may need the data of the node.
	ErrReplaceRefused = errors.New("the other nodes are no intact majority")
	// ErrReplacing is given to [Config].OnFatal after [Node.ReplaceReplicas]. Start the node again.
	ErrReplacing = errors.New("this node must restart to replace its replicas")
)

const (
	// replacePause is how often a node looks whether its replacement can go on.
	replacePause = 2 * time.Second
	// orderLifetime is how long a running node puts an order off. Later, nobody would expect it to exit.
	orderLifetime = 2 * time.Minute
)

// ReplaceReplicas repairs a node with damaged data. If that node runs, it ends with [ErrReplacing]. At its next start
// it sets its stores aside, also if they no longer open, and gets replicas with new identities. ReplaceReplicas
// returns when the order is committed. An order changes nothing while the node follows an earlier one, unless
// the new replicas are damaged, too.
// Errors: [ErrNoNode], [ErrReplaceRefused], [ErrUnavailable].
func (n *Node) ReplaceReplicas(ctx context.Context, name string) error {
	for node := peer.NodeID(name); ; {
		l := n.layouts.Current()
		if l == nil {
			return fmt.Errorf("%w: %w", ErrUnavailable, rpc.ErrNotReady)
		}
		if _, known := l.Node(node); !known {
			return fmt.Errorf("%w: %q; the cluster has %v", ErrNoNode, name, l.Names())
		}
		to, err := checkReplace(ctx, l, node, n.askAll)
		if err != nil {
			return err
		}
		if followsOrder(l, node, n.askAll(ctx)[node]) {
			return nil
		}
		if err = n.control.AskToReplace(ctx, to, l, node); err == nil {
			err = n.control.Joiner.FetchLayout(ctx, to)
		}
		if err != nil {
			return fmt.Errorf("%w: by way of %s: %w", ErrUnavailable, to, err)
		}
		if n.layouts.Current().Replace[node] > l.Version {
			return nil
		}
	}
}

// followsOrder reports whether a node has yet to follow its last order, or still copies and has found no new damage.
func followsOrder(l *layout.Layout, node peer.NodeID, info *local.NodeInfo) bool {
	switch {
	case info == nil || l.Replace[node] == 0:
		return false
	case info.Replaced < l.Replace[node]:
		return true
	case len(info.DamagedFiles)+len(info.Damaged) > 0:
		return false
	case info.Copying:
		return true
	}
	votes := make(map[uint32]bool)
	for _, r := range info.Replicas {
		votes[r.Group] = slices.ContainsFunc(r.Servers, func(s raftlog.Server) bool { return s.ID == r.Server && s.Voter })
	}
	return slices.ContainsFunc(l.Groups(), func(g uint32) bool {
		want, _ := l.Group(g)
		return slices.Contains(want.Voters(), node) && !votes[g]
	})
}

// checkReplace returns an error unless all groups have an intact majority without a node.
func checkReplace(ctx context.Context, l *layout.Layout, node peer.NodeID, askAll func(context.Context) map[peer.NodeID]*local.NodeInfo) (systemLeader peer.NodeID, err error) {
	c := stopCheck{nodes: []peer.NodeID{node}, groups: l.Groups(), orders: l.Replace, forGood: true, leaders: make(map[uint32]local.ReplicaInfo)}
	told := askAll(ctx)
	for deadline := time.Now().Add(stopPatience); ; chans.Sleep(ctx, stopPause) {
		c.learn(told)
		told = askAll(ctx)
		switch reasons := c.cost(told).Partitions; {
		case ctx.Err() != nil:
			return "", fmt.Errorf("ask all nodes: %w", ctx.Err())
		case len(reasons) == 0:
			return c.leaders[layout.SystemGroup].Server.Node(), nil
		case time.Now().After(deadline):
			return "", fmt.Errorf("%w: %s; start the other nodes or wait for them; if they are damaged, too, see docs/operate/recovery.md", ErrReplaceRefused, strings.Join(reasons, "; "))
		}
	}
}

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
		switch _, err := checkReplace(ctx, n.layouts.Newest(), n.self, n.askAll); {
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
			if _, err := checkReplace(ctx, n.layouts.Newest(), n.self, n.askAll); err != nil {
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
