package control

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

var methodFreeze = rpc.Declare[freezeRequest, rpc.None]("cluster/freeze", rpc.JSON)

const (
	// freezePause is the time between two questions about a freeze.
	freezePause = 200 * time.Millisecond
	// followTimeout is how long the partitions have for their answers. A client waits longer for its own.
	followTimeout = 2 * time.Second
	// maxFreezeWaits is how many reasons for a wait a person gets.
	maxFreezeWaits = 6
)

// freezeRequest asks the leader of the system group to begin a freeze, or to end it.
type freezeRequest struct {
	Cluster string
	Thaw    bool `json:",omitempty"`
}

// AskToFreeze asks the leader of the system group to begin a freeze, or to thaw the cluster.
func (c *Control) AskToFreeze(ctx context.Context, to peer.NodeID, cluster string, thaw bool) error {
	_, err := methodFreeze.Call(ctx, c.cfg.RPC.Briefly(), to, freezeRequest{cluster, thaw})
	return err
}

func (c *Control) handleFreeze(ctx context.Context, _ peer.NodeID, req freezeRequest) (rpc.None, error) {
	if req.Cluster != c.cfg.Data.Record().Cluster {
		return nil, fmt.Errorf("this node %w", layout.ErrOtherCluster)
	}
	_, err := c.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if req.Thaw {
			return l.WithFreeze(freeze.Thawed)
		}
		return l.WithFreeze(max(l.Freeze.Stage, freeze.EndingActivities))
	})
	return nil, err
}

// SpreadFreeze gives all partitions the freeze of a layout. It returns nothing if all have committed just that state,
// and have no work left that must end in its stage. Otherwise it names some of what is missing.
func (c *Control) SpreadFreeze(ctx context.Context, l *layout.Layout) (waitsFor []string) {
	ctx, cancel := context.WithTimeout(ctx, followTimeout)
	defer cancel()
	each := make([][]string, len(l.Partitions))
	var asked sync.WaitGroup
	for i, p := range l.Partitions {
		asked.Go(func() {
			switch answer, err := route.FollowFreeze.Read(ctx, c.cfg.Router, api.FreezeRequest{Partition: p.ID, State: l.Freeze}); {
			case err != nil:
				each[i] = []string{fmt.Sprintf("partition %d does not answer: %v", p.ID, err)}
			case answer.State != l.Freeze:
				each[i] = []string{fmt.Sprintf("%s has not heard of the newest layout", c.cfg.Self)}
			default:
				each[i] = answer.WaitsFor
			}
		})
	}
	asked.Wait()
	waitsFor = slices.Compact(slices.Concat(each...))
	return waitsFor[:min(len(waitsFor), maxFreezeWaits)]
}

// CompleteFreezes takes each freeze through its stages while this node leads the system group. It returns when ctx ends.
func (c *Control) CompleteFreezes(ctx context.Context) {
	for {
		changed, again := c.cfg.Changed.Wait(), (<-chan time.Time)(nil)
		if l := c.cfg.Layouts.Current(); l != nil && l.Freeze.Stage.Freezing() {
			if c.System.Leads() && len(c.SpreadFreeze(ctx, l)) == 0 {
				c.endStage(ctx, l.Freeze)
			}
			again = time.After(freezePause)
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

// endStage begins the stage after done, unless somebody has thawed the cluster meanwhile.
func (c *Control) endStage(ctx context.Context, done freeze.State) {
	l, err := c.System.Change(ctx, func(l *layout.Layout) *layout.Layout {
		if l.Freeze != done {
			return l
		}
		return l.WithFreeze(done.Stage + 1)
	})
	switch {
	case err != nil:
		c.cfg.Log.Info("could not continue the freeze; the next leader of the system group does", "error", err)
	case l.Freeze.Stage == freeze.Frozen:
		c.cfg.Log.Info("froze the cluster")
	}
}
