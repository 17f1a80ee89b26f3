package workers

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// To a leader, a worker that hangs looks like a full one. Only the worker's node sees the difference, and tells it in
// its roster. That changes what people are told, and nothing else: the queues keep their order.

// silence says whether a worker has stopped answering one kind of item. The pool's mutex guards it.
type silence struct {
	answered time.Time
	// lasts is set if an item is overdue, and the worker has answered no other for as long. An answer ends it, and so
	// does having no items.
	lasts bool
	told  bool // the roster has it
}

// silentWorker is a worker that does not answer steps, or operations.
type silentWorker struct {
	ID   string
	Kind history.WorkKind
}

// formerSilence is that of a worker whose stream the node has ended. Its SDK connects again, even if all its code hangs.
type formerSilence struct {
	hub  history.TaskHub
	name string
	kind history.WorkKind
}

// lastingName is the name of a worker, or its host if it has none. The JavaScript SDK comes back from another port.
func (l *link) lastingName() string {
	if host, _, err := net.SplitHostPort(l.Name); err == nil && l.Name == l.caller.Connection {
		return host
	}
	return l.Name
}

// judgeSilence reports whether the roster is outdated. Call with mu held.
func (p *Pool) judgeSilence(l *link, overdue []*lease, now time.Time) (changed bool) {
	for _, le := range overdue {
		if s := &l.silence[le.Work.Kind]; le.activity == nil && now.Sub(s.answered) >= le.patience {
			s.lasts = true
		}
	}
	for kind := range l.silence {
		s := &l.silence[kind]
		hasItems := len(l.places[kind]) > 0
		s.lasts = s.lasts && (hasItems || !s.told) // a new stream may not have its first item yet
		if tell := s.lasts && hasItems; tell != s.told {
			s.told, changed = tell, true
		}
	}
	return changed
}

// keepSilence remembers the silence of a worker that has disconnected. Call with mu held.
func (p *Pool) keepSilence(l *link) {
	if !errors.Is(context.Cause(l.ctx), ErrSilent) {
		return // somebody may be restarting it
	}
	for kind, s := range l.silence {
		if s.lasts {
			p.silent = append(p.silent[max(len(p.silent)-maxWorkers, 0):], formerSilence{l.Hub, l.lastingName(), history.WorkKind(kind)})
		}
	}
}

// resumeSilence gives a worker the silence of its last stream. Call with mu held.
func (p *Pool) resumeSilence(l *link) {
	for kind := range l.silence {
		if i := slices.Index(p.silent, formerSilence{l.Hub, l.lastingName(), history.WorkKind(kind)}); i >= 0 {
			l.silence[kind].lasts, p.silent = true, slices.Delete(p.silent, i, i+1)
		}
	}
}

// AllSilent reports whether there are workers that would get some steps or operations, and all have stopped answering.
func (d *Directory) AllSilent(work history.Work) (silent bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.byHub[work.Hub] {
		if c.Go != nil || d.isDrained(c) || !d.cfg.wants(&c.Worker, work) {
			continue
		}
		if silent = slices.Contains(d.rosters[peer.NodeID(c.Node)].Silent, silentWorker{c.ID, work.Kind}); !silent {
			break
		}
	}
	return silent
}

// AnySilent reports whether a worker of a task hub has stopped answering.
func (d *Directory) AnySilent(hub history.TaskHub) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.byHub[hub], func(c *candidate) bool {
		return slices.ContainsFunc(d.rosters[peer.NodeID(c.Node)].Silent, func(s silentWorker) bool { return s.ID == c.ID })
	})
}

// HeldUpBySilence is [Directory.AllSilent] for one instance. Unless it has begun on a worker, Go code comes first.
func (d *Directory) HeldUpBySilence(work history.Work, begun bool) bool {
	return (begun || !d.cfg.BoundInGo(work)) && d.AllSilent(work)
}
