package family

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
)

// A history names the children of its instance. But it loses them when the instance continues as new or is
// rewound, and it is gone when the instance is purged or replaced. The children still name their parent, so
// a search finds them. They also name its execution, which tells them from the children of another instance
// that has had the same ID.

// lineage says which executions belong to one run of an instance.
type lineage struct {
	ref     api.InstanceRef
	first   history.ExecutionID // the [api.Run]
	last    history.ExecutionID // empty: the instance is gone
	created time.Time
}

// runOfChild returns the run of an instance that an orchestration has started.
func runOfChild(parent *history.ParentInstance) history.ExecutionID {
	return history.ChildExecution(parent.Execution, parent.TaskID)
}

// lineageOf returns the lineage of an instance. Errors: those of [leader.Leader.Origin].
func (ts *Trees) lineageOf(ctx context.Context, in api.Instance) (lineage, error) {
	l := lineage{ref: in.Ref, first: in.Execution, last: in.Execution, created: in.Created}
	if in.Parent != nil && !in.Parent.Instance.IsEntity() {
		l.first = runOfChild(in.Parent)
		return l, nil
	}
	// Most instances have one execution, and the origin would bring their input along.
	if _, err := ts.Status(ctx, api.StatusRequest{Instance: in.Ref, Run: api.Run(in.Execution)}); !errors.Is(err, api.ErrReplaced) {
		return l, err
	}
	origin, err := route.Origin.Invoke(ctx, ts.Router, api.OriginRequest{Instance: in.Ref})
	l.first = history.ExecutionID(origin.Replaces)
	return l, err
}

// child is an instance that names its parent.
type child struct {
	id      history.InstanceID
	parent  *history.ParentInstance
	created time.Time

	ancestors      []history.InstanceID
	ended, toCheck bool
}

func childOf(in *api.Instance) child {
	return child{in.Ref.ID, in.Parent, in.Created, in.Ancestors, in.Status.Ended(), len(in.ToCheck) > 0}
}

// Each execution is a hash of the one before. These bound how many are computed for an instance that exists,
// and for one that is gone, whose last execution is not known.
const (
	maxExecutions     = 1 << 17
	maxGoneExecutions = 1 << 10
)

// own returns those of the children with the parent's ID that this run has started.
func (l lineage) own(all []child) (own []child) {
	others := make(map[history.ExecutionID]bool)
	for _, c := range all {
		others[c.parent.Execution] = true
	}
	delete(others, l.last)
	left := maxExecutions
	if l.last == "" {
		left = maxGoneExecutions
	}
	e := l.first
	for ; e != l.last && len(others) > 0 && left > 0; e, left = history.NextExecution(e), left-1 {
		delete(others, e)
	}
	// After a rewind, the hashes do not lead to the last execution. Then the time decides.
	byTime := l.last != "" && e != l.last
	for _, c := range all {
		if !others[c.parent.Execution] || byTime && !c.created.Before(l.created) {
			own = append(own, c)
		}
	}
	return own
}

// maxSingleSearches is for how many parents leaders search one by one. For more, a page of all
// orchestrations is cheaper.
const maxSingleSearches = 8

// searchChildren returns the children of runs in one task hub that were created in the period.
// Errors: those of [Trees].List.
func (ts *Trees) searchChildren(ctx context.Context, parents []lineage, created history.Period) (own []child, err error) {
	hub := parents[0].ref.Hub
	wanted := make(wantedChildren)
	for _, p := range parents {
		wanted[p.ref.ID] = created
	}
	found, err := ts.childSearches.do(ctx, hub, wanted, ts.findChildren)
	if err != nil {
		return nil, fmt.Errorf("search for sub-orchestrations: %w", err)
	}
	for _, p := range parents {
		inPeriod := slices.DeleteFunc(slices.Clone(found[p.ref.ID]), func(c child) bool { return !created.Contains(c.created) })
		own = append(own, p.own(inPeriod)...)
	}
	return own, nil
}

// findChildren is a [childSearch]. It reads one list of all orchestrations for many parents, and gives that up
// once it has cost as much as a search for each.
func (ts *Trees) findChildren(ctx context.Context, hub history.TaskHub, wanted wantedChildren) (map[history.InstanceID][]child, error) {
	found := make(map[history.InstanceID][]child)
	if len(wanted) > maxSingleSearches {
		all, pages := make(wantedChildren), len(wanted)/maxSingleSearches
		for parent, created := range wanted {
			found[parent] = nil
			all.add("", created)
		}
		if done, err := ts.collectChildren(ctx, hub, history.Filter{Created: all[""]}, pages, found); done || err != nil {
			return found, err
		}
	}
	for parent, created := range wanted {
		found[parent] = nil
		if _, err := ts.collectChildren(ctx, hub, history.Filter{Parent: parent, Created: created}, math.MaxInt, found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// collectChildren adds each orchestration on the first pages of a list to its parent, if the map has that. It reports
// whether that was the whole list.
func (ts *Trees) collectChildren(ctx context.Context, hub history.TaskHub, filter history.Filter, pages int, of map[history.InstanceID][]child) (done bool, err error) {
	for cursor := ""; pages > 0; pages-- {
		list, err := ts.List(ctx, hub, filter, cursor)
		if err != nil {
			return false, err
		}
		if list.Incomplete {
			return false, fmt.Errorf("%w to end: it still looks for the orchestrations of the older release; try again in a few minutes", local.ErrNeedsUpgrade)
		}
		for _, in := range list.Instances {
			if in.Parent == nil {
				continue
			}
			if siblings, ok := of[in.Parent.Instance]; ok {
				of[in.Parent.Instance] = append(siblings, childOf(in))
			}
		}
		if cursor = list.Cursor; cursor == "" {
			return true, nil
		}
	}
	return false, nil
}
