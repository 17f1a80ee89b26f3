package workers

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
	"github.com/reprise-run/reprise/internal/peer"
)

// A drained node ends the stream of each worker when that has no item left, and refuses new streams. The SDKs
// connect again, and so reach another node if their address leads to one.

// refusalPause is how long a drained node waits before it refuses a stream. The Go SDK tries again without a pause.
const refusalPause = time.Second

var errDrained = fmt.Errorf("%w: the node is drained; connect to another one", rpc.ErrUnavailable)

func (c *Config) isDrained(node peer.NodeID) bool { return c.Drained != nil && c.Drained(node) }

// DrainChanged is called after this node was drained, and after that was undone.
func (p *Pool) DrainChanged() {
	p.mu.Lock()
	p.sentAway = nil
	for _, l := range p.allLinks() {
		p.sendAwayIfDone(l)
	}
	p.mu.Unlock()
	p.publish()
}

// sendAwayIfDone disconnects a worker without items from a drained node. Call with mu held.
func (p *Pool) sendAwayIfDone(l *link) {
	if len(l.leases) == 0 && p.cfg.isDrained(p.cfg.Self) && l.ctx.Err() == nil {
		p.noteSentAway(l.Hub) // Connect publishes it
		l.disconnect(errDrained)
	}
}

// noteSentAway reports whether it has added a task hub to those whose workers were sent away. Call with mu held.
func (p *Pool) noteSentAway(hub history.TaskHub) bool {
	if len(p.sentAway) >= maxWorkers || slices.Contains(p.sentAway, hub) {
		return false
	}
	p.sentAway = append(p.sentAway, hub)
	return true
}

// NoteSentAway tells all nodes that this drained node sends workers of a task hub away.
func (p *Pool) NoteSentAway(hub history.TaskHub) {
	p.mu.Lock()
	news := p.noteSentAway(hub)
	p.mu.Unlock()
	if news {
		p.publish()
	}
}

// refuse answers a worker that connects to a drained node.
func (p *Pool) refuse(ctx context.Context, hub history.TaskHub) error {
	p.NoteSentAway(hub)
	chans.Sleep(ctx, refusalPause)
	return errDrained
}

// SentAwayBy returns the drained nodes that have sent workers of a task hub away, unless another node has one.
func (d *Directory) SentAwayBy(hub history.TaskHub) (nodes []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if slices.ContainsFunc(d.byHub[hub], func(c *candidate) bool { return !d.isDrained(c) }) {
		return nil
	}
	for node, process := range d.cfg.Processes() {
		if r := d.rosters[node]; r.Process == process && d.cfg.isDrained(node) && slices.Contains(r.SentAway, hub) {
			nodes = append(nodes, string(node))
		}
	}
	slices.Sort(nodes)
	return nodes
}

// isDrained reports whether the node of a worker is drained. The worker gets no new items.
func (d *Directory) isDrained(c *candidate) bool { return d.cfg.isDrained(peer.NodeID(c.Node)) }

// OnlyOnDrained returns the nodes of the workers that ask for some work, if all of these nodes are drained.
func (d *Directory) OnlyOnDrained(work history.Work) (nodes []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.byHub[work.Hub] {
		if !d.cfg.wants(&c.Worker, work) {
			continue
		}
		if !d.isDrained(c) {
			return nil
		}
		nodes = append(nodes, c.Node)
	}
	return slices.Compact(nodes)
}

// CountSteps returns for how many episodes and runs of operations leaders wait on the workers of this node.
func (p *Pool) CountSteps() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.allLinks() {
		for le := range l.leases {
			if le.activity == nil && le.wanted() || le.holds() {
				n++
			}
		}
	}
	return n
}
