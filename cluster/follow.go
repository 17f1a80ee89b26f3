package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/hosts/activities"
	"github.com/reprise-run/reprise/cluster/internal/hosts/suspects"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/idle"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/peer"
)

// The pace of follow.
const (
	followPause        = 200 * time.Millisecond // while there is something left to do
	followSettledPause = 2 * time.Second
)

// follow follows the members of the cluster: it notices which nodes came and went, learns what
// they bind, joins or creates a cluster, and learns newer layouts.
func (n *Node) follow(ctx context.Context) {
	for {
		n.observe()
		settled, err := n.control.Joiner.Step(ctx)
		n.diagnosis.setUnsettled(err)
		var tooOld *layout.TooOldError // this program, not that of another node
		switch {
		case errors.Is(err, ErrOtherCluster), errors.As(err, &tooOld):
			n.fatal(err)
			return
		case errors.Is(err, ErrRemoved):
			n.finishActivities(ctx)
			n.fatal(err)
			return
		case err != nil && ctx.Err() == nil:
			n.log.Debug("not settled in a cluster yet", "error", err)
		}
		n.hosts.Dispatcher.Nudge()
		n.hosts.Dispatcher.Whereabouts.StoreSightings()
		n.hosts.Directory.StoreHubs()
		if s := idle.Of(ctx); s != nil && n.hosts.Directory.Any() {
			s.Stir() // workers change things without a write
		}
		pause := followPause
		if settled {
			pause = followSettledPause
		}
		select {
		case <-ctx.Done():
			return
		case <-idle.Of(ctx).After(pause):
		case <-n.news:
		}
	}
}

// wakeFollow is called after the members have changed.
func (n *Node) wakeFollow() {
	chans.Signal(n.news)
}

// observe tells the parts which nodes came and went.
func (n *Node) observe() {
	c := n.members.Observe()
	for _, name := range c.Left {
		if name != n.self {
			n.log.Info("node left", "peer", name)
		}
		n.warden.Gone(name)
		n.hosts.Dispatcher.RemoveTarget(name, true)
		n.rpc.PeerLost(name)
		n.host.NodeLost(name)
	}
	for _, name := range c.Leaving {
		n.warden.Leaving(name)
		n.hosts.Dispatcher.RemoveTarget(name, false)
	}
	for _, name := range c.Came {
		n.relay.Joined(name)
		if name != n.self {
			n.log.Info("node joined", "peer", name)
			n.tasks.Go(func() { n.hosts.Dispatcher.Audit(name) })
		}
	}
	if c.Any() {
		n.hosts.RefreshNodeReleases()
		n.hosts.Directory.NodesChanged()
		n.hosts.GoNames.Refresh()
		n.changed.Fire()
	}
	for _, name := range n.members.ToAsk() {
		n.tasks.Go(func() { n.learnCode(name) })
	}
}

// learnCode asks a node what it binds, and tells the dispatcher and the leaders.
func (n *Node) learnCode(name peer.NodeID) {
	ctx, cancel := context.WithTimeout(n.ctx, 2*time.Second)
	defer cancel()
	n.warden.Greet(ctx, name)
	info, err := n.askInfo(ctx, name)
	lacksNames := err == nil && n.hosts.GoIndex.Learn(ctx, name) != nil // there may be too many for a slow link
	ok, leaving := n.members.SetInfo(name, info, err)
	if !ok {
		return // observe asks again
	}
	n.repair.forgetUnopened(name, info.Process)
	n.hosts.RefreshNodeReleases()
	if leaving {
		info.Capacity = 0 // it takes no attempts, but those that it runs count towards the limits of the cluster
	}
	labels := suspects.Labels(name, info.Labels)
	labels[history.CodeLabel] = info.EntityCode
	n.hosts.Dispatcher.SetTarget(name, activities.Offer{Process: info.Process, Activities: info.Activities, Labels: labels, Capacity: info.Capacity})
	n.hosts.BindingsChanged()
	n.hosts.GoNames.Learn(name, info)
	if lacksNames {
		n.hosts.GoIndex.LearnPatiently(n.ctx, name, func() bool { return !n.members.Gone(name) })
	}
}

// processLost is called when the network finds that a node's process is gone.
func (n *Node) processLost(name peer.NodeID) {
	n.warden.Gone(name)
	n.host.NodeLost(name)
	if n.relay.Lost(name) {
		n.rpc.PeerLost(name)
	}
	n.hosts.Dispatcher.Avoid(name)
	n.members.Lost(name)
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.stopping {
		n.tasks.Go(func() { n.hosts.Dispatcher.AwaitAnswer(name) })
		n.tasks.Go(func() { n.hosts.Dispatcher.Audit(name) })
	}
}
