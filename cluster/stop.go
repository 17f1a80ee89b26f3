package cluster

import (
	"context"
	"errors"
	"time"
)

// How long the steps of a graceful stop may take, if the context allows as much.
const (
	handOverPatience = 3 * time.Second
	drainPatience    = 5 * time.Second
	leavePatience    = time.Second
	unloadPatience   = time.Second
)

// PrepareStop tells the others that the node leaves, and waits until its workers have ended their activities.
// The limit is [Config].WorkerActivityGrace or 5 seconds, whichever is longer. Call it before the server stops,
// because their answers need it. Then call [Node.Stop].
func (n *Node) PrepareStop(ctx context.Context) {
	n.leaving.Store(true)
	n.announce()
	running := n.pool.RefuseActivities()
	if running == 0 {
		return
	}
	limit := max(drainPatience, n.cfg.WorkerActivityGrace)
	n.log.Info("waiting for the activities of workers before the stop", "activities", running, "limit", limit)
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	n.HandOver(ctx) // now, because the process may be killed before the wait is over
	n.pool.AwaitActivities(ctx)
}

func (n *Node) isLeaving() bool { return n.leaving.Load() || n.isStopping() }

// Stop ends the node gracefully: it takes no new work, hands leadership over, gives running
// activities a moment to end, and tells the others that it leaves. When ctx is done, Stop waits
// for nothing more: if ctx is done from the start, the node ends as if it crashed.
func (n *Node) Stop(ctx context.Context) error {
	n.mu.Lock()
	if n.stopping {
		n.mu.Unlock()
		return nil
	}
	n.stopping = true
	n.mu.Unlock()
	n.announce()
	n.HandOver(ctx)
	drain, cancel := context.WithTimeout(ctx, drainPatience)
	n.runner.Drain(drain)
	cancel()
	if ctx.Err() == nil {
		leave, cancel := context.WithTimeout(ctx, leavePatience)
		if err := n.members.Leave(leave); err != nil {
			n.log.Debug("left without notice", "error", err)
		}
		cancel()
	}
	return n.shutdown()
}

// HandOver gives away the leadership of every group that this node leads. It returns when the
// leaderships that other nodes took have ended here.
func (n *Node) HandOver(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	n.replicas.HandOver(ctx)
}

// shutdown ends everything that was started, in the opposite order. The node may be only half
// started.
func (n *Node) shutdown() error {
	n.mu.Lock()
	n.stopping = true
	n.mu.Unlock()
	if n.rpc != nil {
		n.rpc.Stop()
	}
	var errs []error
	if n.http != nil {
		errs = append(errs, n.http.Close())
	}
	if n.members != nil {
		errs = append(errs, n.members.Close())
	}
	n.cancel()
	if n.held != nil {
		n.held.close()
	}
	if n.host != nil {
		errs = append(errs, n.host.Close()) // waits for all leaderships
	}
	n.tasks.Wait()
	ctx, cancel := context.WithTimeout(context.Background(), unloadPatience)
	errs = append(errs, n.code.Close(ctx))
	cancel()
	if n.access != nil {
		errs = append(errs, n.access.Close())
	}
	for _, c := range n.closers {
		errs = append(errs, c.Close())
	}
	if n.data != nil {
		errs = append(errs, n.data.Close())
	}
	return errors.Join(errs...)
}
