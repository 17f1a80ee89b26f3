package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
	"github.com/reprise-run/reprise/raftlog"
)

// A damaged node is repaired like one that has lost its disk. An operator puts an order into the layout, and the
// node follows it once, at its next start. So nobody needs access to the node, or to its flags.

// ErrReplaceRefused is an error of [Admin.ReplaceReplicas]: a group may need the data of the node.
var ErrReplaceRefused = api.Errorf(api.CodeRefused, "the other nodes are no intact majority")

// ReplaceReplicas repairs a node with damaged data. If that node runs, it ends with cluster.ErrReplacing. At its next start
// it sets its stores aside, also if they no longer open, and gets replicas with new identities. ReplaceReplicas
// returns when the order is committed. An order changes nothing while the node follows an earlier one, unless
// the new replicas are damaged, too.
// Errors: [ErrNoNode], [ErrReplaceRefused], [rpc.ErrUnavailable].
func (ad *Admin) ReplaceReplicas(ctx context.Context, name string) error {
	for node := peer.NodeID(name); ; {
		l := ad.layouts.Current()
		if l == nil {
			return fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
		}
		if _, known := l.Node(node); !known {
			return fmt.Errorf("%w: %q; the cluster has %v", ErrNoNode, name, l.Names())
		}
		to, err := CheckReplace(ctx, l, node, ad.askAll)
		if err != nil {
			return err
		}
		if followsOrder(l, node, ad.askAll(ctx)[node]) {
			return nil
		}
		if err = ad.control.AskToReplace(ctx, to, l, node); err == nil {
			err = ad.control.Joiner.FetchLayout(ctx, to)
		}
		if err != nil {
			return fmt.Errorf("%w: by way of %s: %w", rpc.ErrUnavailable, to, err)
		}
		if ad.layouts.Current().Replace[node] > l.Version {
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

// CheckReplace returns an error unless all groups have an intact majority without a node.
func CheckReplace(ctx context.Context, l *layout.Layout, node peer.NodeID, askAll func(context.Context) map[peer.NodeID]*local.NodeInfo) (systemLeader peer.NodeID, err error) {
	c := stopCheck{nodes: []peer.NodeID{node}, groups: l.Groups(), orders: l.Replace, forGood: true, leaders: make(map[uint32]local.ReplicaInfo)}
	told := askAll(ctx)
	for deadline := time.Now().Add(CatchUpTimeout); ; chans.Sleep(ctx, CatchUpPause) {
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
