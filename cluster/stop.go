package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/activities"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// DefaultStopGrace is the default of [Config].StopGrace. With it, a stop fits the 30 seconds of Kubernetes,
// unless it waits for other workers; see [Node.WorkerStopGrace].
const DefaultStopGrace = 15 * time.Second

// How long the other steps of a graceful stop may take, if the context allows as much.
const (
	handOverPatience = 3 * time.Second
	leavePatience    = time.Second
	unloadPatience   = time.Second
	// recordTimeout is for the last results, which may need an election. Only recordOvertime of it lies
	// beyond the grace.
	recordTimeout  = 5 * time.Second
	recordOvertime = 2 * time.Second
	// stopTogether is how much later than this node another one may begin to stop, and still get its results recorded.
	stopTogether = 2 * time.Second
	stopPoll     = 50 * time.Millisecond
)

// longestGrace keeps sums of times from overflowing if the setting means "for ever".
const longestGrace = 365 * 24 * time.Hour

// stopGrace is how long a stop waits for activities in Go.
func (c Config) stopGrace() time.Duration { return min(max(c.StopGrace, 0), longestGrace) }

// WorkerStopGrace returns how long a stop waits for the activities of workers of the Durable Task protocol:
// [Config].StopGrace, or the grace of a worker that has disconnected, if that is longer.
func (n *Node) WorkerStopGrace() time.Duration {
	return min(max(n.cfg.StopGrace, n.hosts.Pool.Grace()), longestGrace)
}

// PrepareStop begins a graceful stop while the node still serves clients. The node takes no new attempts, tells
// the others that it leaves, sends its Go workers elsewhere, and waits for its other running activities; see [Config].StopGrace. Call it before the
// server stops, because workers answer through that, and activities may call it. Then call [Node.Stop].
func (n *Node) PrepareStop(ctx context.Context) {
	began := n.beginStop()
	n.hosts.Gateway.SendAway(ctx)
	running := n.hosts.Runner.Load() + n.hosts.Pool.RefuseActivities()
	if running == 0 && !n.hosts.Pool.HoldsEntities() || ctx.Err() != nil {
		return
	}
	n.log.Info("waiting for activities before the stop", "activities", running, "stop-grace", n.cfg.stopGrace(), "for-workers", n.WorkerStopGrace())
	n.HandOver(ctx) // now, because the process may be killed before the wait is over
	n.awaitActivities(ctx, began)
}

// beginStop makes the node take no new work. It returns the time of its first call, from which the grace counts.
func (n *Node) beginStop() time.Time {
	now := time.Now()
	n.stopBegan.CompareAndSwap(nil, &now)
	n.warden.BeginStop()
	n.hosts.Runner.BeginStop()
	n.hosts.Pool.RefuseActivities()
	n.announce()
	return *n.stopBegan.Load()
}

func (n *Node) hasBegunStop() bool { return n.stopBegan.Load() != nil }

func (n *Node) isLeaving() bool { return n.hasBegunStop() || n.isStopping() }

// Stop ends the node gracefully. It takes no new work, hands leadership over, waits for running activities
// and the record of their results, and tells the others that it leaves. If other nodes stop, too, and need this
// one for a majority, it also waits for their activities. [Config].StopGrace limits these waits.
//
// When ctx is done, Stop waits for nothing more: if ctx is done from the start, the node ends as if it crashed.
func (n *Node) Stop(ctx context.Context) error {
	n.mu.Lock()
	if n.stopping {
		n.mu.Unlock()
		return nil
	}
	n.stopping = true
	n.mu.Unlock()
	if ctx.Err() != nil {
		n.announce()
		n.hosts.Runner.GiveUp()
		return n.shutdown()
	}
	began := n.beginStop()
	n.hosts.Gateway.SendAway(ctx)
	n.HandOver(ctx)
	handedOver := time.Now()
	n.finishActivities(ctx)
	needed := n.serveOthers(ctx, began)
	n.hosts.StoreLastSightings(!needed)
	n.hosts.Pool.StoreLastHubs()
	if time.Since(handedOver) > time.Second { // long enough to win an election
		n.HandOver(ctx)
	}
	var holding sync.WaitGroup
	for _, l := range n.replicas.Leaders() { // which no other node has taken
		holding.Go(func() { l.HoldAttempts(ctx) })
	}
	holding.Wait()
	if ctx.Err() == nil {
		leave, cancel := context.WithTimeout(ctx, leavePatience)
		if err := n.members.Leave(leave); err != nil {
			n.log.Debug("left without notice", "error", err)
		}
		cancel()
	}
	defer n.awaitLocalFunctions(ctx, began) // only the shutdown ends all turns
	return n.shutdown()
}

// awaitActivities returns when no activity runs here and no operation on a worker, or the grace is over.
func (n *Node) awaitActivities(ctx context.Context, began time.Time) {
	inGo, cancel := context.WithDeadline(ctx, began.Add(n.cfg.stopGrace()))
	defer cancel()
	onWorkers, cancel := context.WithDeadline(ctx, began.Add(n.WorkerStopGrace()))
	defer cancel()
	n.hosts.Runner.AwaitAttempts(inGo, onWorkers)
	n.hosts.Pool.FinishOperations(onWorkers)
}

// finishActivities waits for the activities of this node and the record of their results. The others are lost.
func (n *Node) finishActivities(ctx context.Context) {
	began := n.beginStop()
	n.awaitActivities(ctx, began)
	left := max(time.Until(began.Add(n.WorkerStopGrace())), 0)
	ctx, cancel := context.WithTimeout(ctx, min(recordTimeout, left+recordOvertime))
	defer cancel()
	n.hosts.Runner.AwaitResults(ctx)
	if lost := n.hosts.Runner.GiveUp(); lost > 0 {
		n.log.Warn("cut off activities; they run again, or fail if they run at most once", "activities", lost, "stop-grace", n.cfg.stopGrace())
	}
}

// awaitLocalFunctions waits within the grace for local activities that run on after their attempt or their turn.
func (n *Node) awaitLocalFunctions(ctx context.Context, began time.Time) {
	for n.code.AbandonedLocals() > 0 && time.Since(began) < n.cfg.stopGrace() && chans.Sleep(ctx, stopPoll) {
	}
	if left := n.code.AbandonedLocals(); left > 0 {
		n.log.Warn("stopped while functions of local activities still ran", "activities", left, "stop-grace", n.cfg.stopGrace())
	}
}

// serveOthers keeps this node's votes in the cluster while other stopping nodes need them to record results.
// A node says that it stops before it asks. So of two that stop together, at least one learns of the other.
// It reports whether the cluster has no majority without this node.
func (n *Node) serveOthers(ctx context.Context, began time.Time) (needed bool) {
	ctx, cancel := context.WithDeadline(ctx, latest(began.Add(n.WorkerStopGrace()+recordOvertime), time.Now().Add(manage.AskTimeout)))
	defer cancel()
	for logged := false; ; logged = true {
		others, busy := n.tellLeaving(ctx), 0
		for _, o := range others {
			if o.Stopping || time.Since(began) < stopTogether {
				busy += o.Unrecorded
			}
		}
		if needed = n.neededForMajority(others); busy == 0 || !needed {
			return needed
		}
		if !logged {
			n.log.Info("waiting for the activities of other nodes, which need this one for a majority", "activities", busy)
		}
		if !chans.Sleep(ctx, stopPoll) {
			return needed
		}
	}
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// tellLeaving tells all other nodes that this one stops. Those that do not answer in time are missing in the result.
func (n *Node) tellLeaving(ctx context.Context) map[peer.NodeID]activities.PeerState {
	ctx, cancel := context.WithTimeout(ctx, manage.AskTimeout)
	defer cancel()
	var (
		wg     sync.WaitGroup
		mu     sync.Mutex // guards states
		states = make(map[peer.NodeID]activities.PeerState)
	)
	for _, m := range n.members.Others() {
		wg.Go(func() {
			state, err := n.hosts.Runner.TellLeaving(ctx, m.Name)
			if err != nil {
				return
			}
			state.Stopping = state.Stopping || m.Leaving
			mu.Lock()
			defer mu.Unlock()
			states[m.Name] = state
		})
	}
	wg.Wait()
	return states
}

// neededForMajority reports whether a group in which this node votes has no majority among the nodes that stay.
func (n *Node) neededForMajority(others map[peer.NodeID]activities.PeerState) bool {
	for _, r := range n.replicas.All() {
		voters, staying, votes := 0, 0, false
		for _, s := range r.Group.Configuration() {
			if !s.Voter {
				continue
			}
			voters++
			votes = votes || s.ID.Node() == n.self
			if o, answered := others[s.ID.Node()]; answered && !o.Stopping {
				staying++
			}
		}
		if votes && staying <= voters/2 {
			return true
		}
	}
	return false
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
		n.held.Close()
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
	if n.warden != nil {
		errs = append(errs, n.warden.Close())
	}
	if n.data != nil {
		errs = append(errs, n.data.Close())
	}
	return errors.Join(errs...)
}
