package local

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// GoNames knows which names the nodes of the cluster bind. A worker without filters must not get them, because
// it fails what it does not know. That holds while the only node with a name is down, too. So the names are stored.
// It is safe for concurrent use.
type GoNames struct {
	log     *slog.Logger
	data    *DataDir
	members *Members
	layouts *Layouts
	changed func()

	all  atomic.Pointer[BoundNames] // nil until each node that is alive has told its names
	told chan struct{}              // closed then

	mu     sync.Mutex // guards byNode
	byNode map[peer.NodeID]BoundNames
}

// NewGoNames begins with the stored names. It calls changed after the names have changed.
func NewGoNames(log *slog.Logger, data *DataDir, members *Members, layouts *Layouts, changed func()) *GoNames {
	g := &GoNames{log: log, data: data, members: members, layouts: layouts, changed: changed, told: make(chan struct{}), byNode: make(map[peer.NodeID]BoundNames)}
	maps.Copy(g.byNode, data.Record().Bound)
	return g
}

// Known returns the names of one kind that are known so far, sorted. Callers must not change them.
func (g *GoNames) Known(kind history.WorkKind) (names []string) {
	if all := g.all.Load(); all != nil {
		return all[kind]
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, bound := range g.byNode {
		names = append(names, bound[kind]...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Await returns when each node that is alive has told its names, or ctx has ended.
func (g *GoNames) Await(ctx context.Context) {
	select {
	case <-g.told:
	case <-ctx.Done():
	}
}

// Has reports whether a Go program binds the name of some work, or whether that is not known yet.
func (g *GoNames) Has(work history.Work) bool {
	all := g.all.Load()
	if all == nil {
		return true
	}
	_, found := slices.BinarySearch(all[work.Kind], work.Name)
	return found
}

// Learn takes what a node says of itself.
func (g *GoNames) Learn(node peer.NodeID, info NodeInfo) {
	orchestrators, entities := slices.Clone(info.Orchestrations), slices.Clone(info.Entities)
	for _, name := range info.WithheldNames {
		if entity, ok := strings.CutPrefix(name, "@"); ok {
			entities = append(entities, entity)
		} else {
			orchestrators = append(orchestrators, name)
		}
	}
	slices.Sort(orchestrators)
	slices.Sort(entities)
	g.mu.Lock()
	g.byNode[node] = BoundNames{
		history.OrchestratorWork: orchestrators,
		history.ActivityWork:     info.Activities,
		history.EntityWork:       entities,
	}
	g.mu.Unlock()
	g.Refresh()
}

// Refresh is called after the names, the members or the layout have changed.
func (g *GoNames) Refresh() {
	g.mu.Lock()
	defer g.mu.Unlock()
	l, before := g.layouts.Current(), g.all.Load()
	unknown := func(node peer.NodeID) bool { _, known := g.byNode[node]; return !known }
	if l == nil || before == nil && (len(g.byNode) == 0 || slices.ContainsFunc(g.members.Names(), unknown)) {
		return
	}
	var all BoundNames
	for kind := range all {
		for node, names := range g.byNode {
			if !l.HasRemoved(node) {
				all[kind] = append(all[kind], names[kind]...)
			}
		}
		slices.Sort(all[kind])
		all[kind] = slices.Compact(all[kind])
	}
	if before == nil || !before.Equal(all) {
		g.all.Store(&all)
		g.changed()
	}
	if before == nil {
		close(g.told)
	}
	if maps.EqualFunc(g.byNode, g.data.Record().Bound, BoundNames.Equal) {
		return
	}
	if err := g.data.TryUpdate(func(r *Record) { r.Bound = maps.Clone(g.byNode) }); err != nil {
		g.log.Warn("could not store which names the nodes bind", "error", err)
	}
}
