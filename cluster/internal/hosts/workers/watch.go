package workers

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/cluster/access"
	"github.com/reprise-run/reprise/history"
)

// A worker that stops closes its stream first, and then answers what it has. Most items get stopGrace for that.
// An activity or operation gets [Pool.Grace], and at least lastWorkerGrace while no other worker could run it.
const (
	stopGrace       = time.Second
	lastWorkerGrace = 30 * time.Second
)

// endAfterGrace ends the leases of a worker that has disconnected: each after its grace, or all when the node stops.
func (p *Pool) endAfterGrace(l *link) {
	disconnected, tick := time.Now(), time.Tick(stopGrace/20)
	kept := map[*lease]time.Duration{} // by how much the grace begins later
	for leases := p.leasesOf(l); len(leases) > 0; leases = p.leasesOf(l) {
		select {
		case <-tick:
			p.endOverdue(l)
		case <-p.cfg.Ctx.Done():
		}
		finishing := l.finishing()
		for _, le := range leases {
			if finishing && p.awaits(le) {
				kept[le] = time.Since(disconnected)
			} else if p.cfg.Ctx.Err() != nil || time.Since(disconnected)-kept[le] >= p.grace(le) && !p.stillBeats(le) {
				p.mu.Lock()
				p.noteUnseen(le)
				p.mu.Unlock()
				p.end(le, p.replyOfDisconnected(le))
			}
		}
	}
}

// awaits reports whether a worker has an activity or operations whose answer is still of use.
func (p *Pool) awaits(le *lease) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cfg.Ctx.Err() == nil && le.sent && !le.refused && le.mayAct() && (le.activity == nil || le.wanted())
}

// replyOfDisconnected returns the reply for an item whose worker has disconnected.
func (p *Pool) replyOfDisconnected(le *lease) reply {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := le.link.refusal("has disconnected").asLeft()
	r.Gone = le.sent && !le.waited && p.cfg.Ctx.Err() == nil && !errors.Is(context.Cause(le.link.ctx), ErrSilent) &&
		!le.link.finishing() && !le.link.stops() && !errors.Is(context.Cause(le.link.stream), access.ErrRevoked)
	return r
}

func (p *Pool) leasesOf(l *link) []*lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(l.leases))
}

// grace returns how long a worker may still answer after it has disconnected.
func (p *Pool) grace(le *lease) time.Duration {
	othersWantIt := p.directory.WantedBySDK(le.Work)
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !le.sent, le.Work.Kind == history.OrchestratorWork && othersWantIt && !le.link.omitsTokens:
		return 0
	case !le.mayAct():
		return stopGrace
	case othersWantIt:
		return p.Grace()
	}
	return p.LongestGrace()
}

// Grace returns how long a worker may still answer for an activity or operation after it has disconnected. An attempt
// that is not wanted any more gets it, too: its outcome is held back until its function has returned.
//
// Each worker gets as long as the last one. Not so in development, where a new worker replaces a killed one.
func (p *Pool) Grace() time.Duration {
	if p.cfg.Dev {
		return p.cfg.ActivityGrace
	}
	return p.LongestGrace()
}

// LongestGrace returns how long the last worker of an activity may still answer after it has disconnected.
func (p *Pool) LongestGrace() time.Duration { return max(p.cfg.ActivityGrace, lastWorkerGrace) }
