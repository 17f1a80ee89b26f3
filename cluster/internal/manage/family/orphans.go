package family

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// The histories of a tree do not lead to a descendant whose parent is gone: purged by retention, or replaced by a new run.
// If a purge has met such a gap, it asks the index for what is left below the root. Only then, because that asks every
// partition.

// gaps are what the walk through a tree has noticed. It is safe for concurrent use.
type gaps struct {
	mu    sync.Mutex
	found bool
	// rootGone is set if the ID of the root has no run. Then the tree may have grown at any time.
	rootGone bool
	created  history.Period       // in which the tree has grown
	gone     []history.InstanceID // children that a history names
}

// note is called with the status of each run in the tree. It is zero if the run is gone.
func (g *gaps) note(of api.PurgeRequest, in api.Instance) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case of.Parent == "" && in.Ref.ID != "":
		g.created.From = cmp.Or(in.FirstCreated, in.Created)
		if len(in.Restarts) > 0 && in.Restarts[0].Created.Before(g.created.From) {
			g.created.From = in.Restarts[0].Created
		}
		g.created.From = g.created.From.Add(-purgeClockLag)
	case of.Parent == "":
		g.rootGone = of.Run == ""
		g.found = g.rootGone
	case in.Ref.ID == "":
		g.found, g.gone = true, append(g.gone, of.Instance.ID)
	case !of.IsChild(in.Parent):
		g.found = true
	}
	g.found = g.found || !in.FirstCreated.IsZero() || len(in.Restarts) > 0
}

// lostHistory notes a run whose history does not name all its children.
func (g *gaps) lostHistory() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.found = true
}

// orphans returns requests for the ended descendants of the root that the walk has not reached, unless they are below one
// that stays. The walk must be over.
func (f *childFinder) orphans(ctx context.Context, root api.PurgeRequest) (all []api.PurgeRequest, _ error) {
	if !f.gaps.found {
		return nil, nil
	}
	left, err := f.leftBelow(ctx, root.Instance)
	if err != nil {
		return nil, fmt.Errorf("search for the descendants of %q: %w", root.Instance.ID, err)
	}
	staying := map[history.InstanceID]bool{}
	for _, c := range left {
		staying[c.id] = !purgeable(root, c.ended, c.toCheck)
	}
	stays := func(id history.InstanceID) bool { return staying[id] }
	for _, c := range left {
		if c.id == root.Instance.ID || stays(c.id) || stays(c.parent.Instance) || slices.ContainsFunc(c.ancestors, stays) {
			continue
		}
		parent := root
		if parent.Instance.ID = c.parent.Instance; root.Identity.ID != "" {
			parent.Identity.ID += "//" + string(c.parent.Execution)
		}
		all = append(all, purgeOfChild(parent, c.parent.TaskID, c.id))
	}
	return all, nil
}

// leftBelow returns the runs that name the root as their parent or ancestor. Those of older releases know no ancestors, so it
// adds the ones that name a child that is gone.
func (f *childFinder) leftBelow(ctx context.Context, root api.InstanceRef) (left []child, _ error) {
	wanted := wantedChildren{root.ID: f.gaps.created}
	for _, id := range f.gaps.gone {
		wanted[id] = f.gaps.created
	}
	found, err := f.trees.childSearches.do(ctx, root.Hub, wanted, f.trees.findChildren)
	for _, parent := range slices.Sorted(maps.Keys(wanted)) {
		for _, c := range found[parent] {
			if f.gaps.created.Contains(c.created) && (parent == root.ID || len(c.ancestors) == 0 && c.parent.Depth > 1) {
				left = append(left, c)
			}
		}
	}
	for page := (Page{}); err == nil; {
		page, err = f.trees.ListBelow(ctx, root, f.gaps.created, page.Cursor)
		for _, in := range page.Instances {
			if in.Parent != nil {
				left = append(left, childOf(in))
			}
		}
		if page.Cursor == "" {
			break
		}
	}
	return left, err
}
