package bulkrewind

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
)

// Count previews the rewind of each orchestration that fits a filter, and sums the plans up. It takes only the newest
// limit orchestrations; 0: all.
func Count(ctx context.Context, c *client.Client, f client.Filter, change history.Change, limit int64) (Result, error) {
	n := counter{client: c, change: change, todo: make(map[history.InstanceID]history.InstanceID), planned: make(map[history.InstanceID]bool)}
	var ids []history.InstanceID
	for in, err := range c.List(ctx, f) {
		if err != nil {
			return Result{}, err
		}
		if ids, n.todo[in.ID] = append(ids, in.ID), in.Parent; int64(len(ids)) == limit {
			break
		}
	}
	for _, id := range slices.Backward(ids) {
		if err := n.visit(ctx, id); err != nil {
			return Result{}, err
		}
	}
	n.orderSteps()
	return n.Result, nil
}

type counter struct {
	Result
	client *client.Client
	change history.Change
	todo   map[history.InstanceID]history.InstanceID // with their parents
	// planned has the instances in the accepted plans. True: the plan is too long to name all their children.
	planned map[history.InstanceID]bool
}

// visit counts an instance after its parent, whose plan may include it.
func (n *counter) visit(ctx context.Context, id history.InstanceID) error {
	parent, open := n.todo[id]
	if !open {
		return nil
	}
	delete(n.todo, id)
	if err := n.visit(ctx, parent); err != nil {
		return err
	}
	n.Checked++
	if cut, named := n.planned[id]; named || n.planned[parent] {
		n.planned[id] = cut || n.planned[parent]
		n.WithParent++
		return nil
	}
	if err := n.preview(ctx, id); !errors.Is(err, client.ErrNotFound) { // otherwise it was purged meanwhile
		return err
	}
	return nil
}

func (n *counter) preview(ctx context.Context, id history.InstanceID) error {
	p, err := n.client.Preview(ctx, id, n.change)
	if err != nil {
		return err
	}
	n.add(p, n.change.Guard)
	switch {
	case p.Plan != nil && p.Plan.Stage == history.PlanProposed && !isRefused(p):
		for _, s := range p.Plan.Steps {
			if n.planned[s.Instance] = p.Plan.MoreSteps > 0; s.Reason == history.ReasonRewound {
				n.planned[s.Target] = p.Plan.MoreSteps > 0
			}
		}
	case p.Plan == nil && isRefused(p) && !n.change.Undone.AllowsRepeats(): // release 0.5 has no objections
		repeating := n.change
		repeating.Undone = repeating.Undone.AllowRepeats()
		if p, err = n.client.Preview(ctx, id, repeating); !isRefused(p) {
			n.NeedRepeats++
		}
	}
	return err
}

// isRefused is false for a caller who only lacks the role.
func isRefused(p history.Preview) bool { return len(p.Consequences) == 0 }
