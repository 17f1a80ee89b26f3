package cluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/route"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

const (
	// emptyPatience is how long a node tries to empty a task hub.
	emptyPatience = time.Minute
	// emptyRest lets the leaders do other work between two steps.
	emptyRest = 10 * time.Millisecond
	// emptyPause is how long a task hub must stay empty, because a message may be on its way from one
	// partition to another.
	emptyPause = 200 * time.Millisecond
)

// EmptyTaskHub ends and deletes everything in a task hub, and returns when nothing is left. Unlike
// [Node.DeleteTaskHub], it leaves the settings alone. So every node accepts new instances at once, and
// nothing more is deleted after the call. Errors: [ErrNeedsUpgrade], [ErrUnavailable], and the context's.
func (n *Node) EmptyTaskHub(ctx context.Context, hub history.TaskHub) error {
	if err := n.layouts.NeedsLevel(layout.WorkerLevel, "emptying a task hub"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, emptyPatience)
	defer cancel()
	for wasEmpty := false; ; {
		done, err := n.emptySome(ctx, hub)
		if err != nil {
			return err
		}
		empty := done == 0 && n.isEmpty(ctx, hub)
		if empty && wasEmpty {
			return nil
		}
		wasEmpty = empty
		pause := emptyRest
		if done == 0 {
			pause = emptyPause
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return fmt.Errorf("%w: instances are left; stop the clients and try again, or use \"reprise hub delete\"", ctx.Err())
		}
	}
}

// emptySome ends or deletes some instances in each partition, and returns how many.
func (n *Node) emptySome(ctx context.Context, hub history.TaskHub) (int64, error) {
	parts, err := n.listedPartitions()
	if err != nil {
		return 0, err
	}
	var all atomic.Int64
	err = route.InParallel(len(parts), func(i int) error {
		done, err := route.EmptySome.Read(ctx, n.router, leader.EmptyRequest{Partition: parts[i].ID, Hub: hub})
		if err != nil {
			return fmt.Errorf("delete instances of partition %d: %w", parts[i].ID, err)
		}
		all.Add(done)
		return nil
	})
	return all.Load(), err
}
