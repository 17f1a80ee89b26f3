package workers

import (
	"context"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// Go workers speak another protocol, and are not in the pool. But they are in the rosters, so the directory knows them.

// GoWorkersChanged tells all nodes what [Config].GoWorkers returns now.
func (p *Pool) GoWorkersChanged() { p.publish() }

func (c *Config) goWorkers() []history.Worker {
	if c.GoWorkers == nil {
		return nil
	}
	return c.GoWorkers()
}

func (c *Config) goSides() []history.Worker {
	if c.GoSides == nil {
		return nil
	}
	return c.GoSides()
}

func (c *Config) hubsWithSides() (hubs []history.TaskHub) {
	for _, side := range c.goSides() {
		hubs = append(hubs, side.Hub)
	}
	slices.Sort(hubs)
	return slices.Compact(hubs)
}

// runningOnSides says what side connections run, by their IDs.
type runningOnSides map[string][history.WorkKinds]int

func (in *Inspector) handleSides(_ context.Context, _ peer.NodeID, hub history.TaskHub) (runningOnSides, error) {
	return in.sidesHere(hub), nil
}

func (in *Inspector) sidesHere(hub history.TaskHub) runningOnSides {
	running := make(runningOnSides)
	for _, side := range in.cfg.goSides() {
		if side.Hub == hub {
			running[side.ID] = side.Running
		}
	}
	return running
}

// sidesEverywhere asks all nodes for their side connections.
func (in *Inspector) sidesEverywhere(ctx context.Context, hub history.TaskHub) runningOnSides {
	running := in.sidesHere(hub)
	for _, there := range askOthers(ctx, in, hub, methodSides, hub) {
		maps.Copy(running, there)
	}
	return running
}

// StillConnected reports whether the process of a Go worker has another connection than w, which has ended. A node that
// does not answer counts as having none, so less patience would give up workers that are alive.
func (in *Inspector) StillConnected(ctx context.Context, w *history.Worker) bool {
	isMain := func(other history.Worker) bool {
		return other.Go != nil && other.Go.Process == w.Go.Process && other.ID != w.ID
	}
	if slices.ContainsFunc(in.directory.Workers(w.Hub), isMain) {
		return true
	}
	open := in.sidesEverywhere(ctx, w.Hub)
	return slices.ContainsFunc(w.Go.Sides, func(s history.SideConnection) bool {
		_, isOpen := open[s.ID]
		return isOpen
	})
}

// addSides adds to what workers run that which goes through their side connections.
func (in *Inspector) addSides(ctx context.Context, hub history.TaskHub, all []history.Worker) {
	if !slices.ContainsFunc(all, func(w history.Worker) bool { return w.Go != nil && len(w.Go.Sides) > 0 }) {
		return
	}
	running := in.sidesEverywhere(ctx, hub)
	for i, w := range all {
		if w.Go == nil {
			continue
		}
		for _, side := range w.Go.Sides {
			for kind, n := range running[side.ID] {
				all[i].Running[kind] += n
			}
		}
	}
}

// whole returns the worker to which a connection belongs, as a list has it. w may be nil.
func (in *Inspector) whole(ctx context.Context, w *history.Worker) *history.Worker {
	if w == nil || w.Go == nil || len(w.Go.Sides) == 0 {
		return w
	}
	all, _ := in.List(ctx, w.Hub) // after an error, the connection is the best answer
	if i := slices.IndexFunc(all, func(other history.Worker) bool { return other.Go != nil && other.Go.Process == w.Go.Process }); i >= 0 {
		return &all[i]
	}
	return w
}

// isOutdated reports whether a Go worker has changed its offer, or its node has changed whether it gets work.
func (c *candidate) isOutdated(now history.Worker) bool {
	return c.Go != nil && (c.Go.Revision != now.Go.Revision || c.Go.Stopping != now.Go.Stopping || c.Go.Withdrawn != now.Go.Withdrawn)
}
