package bulkrewind

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/rewindways"
)

// Count previews the rewind of each orchestration that fits a filter, and sums the plans up. It takes only the newest
// limit orchestrations; 0: all.
func Count(ctx context.Context, c *client.Client, f client.Filter, change history.Change, limit int64) (Result, error) {
	n := counter{client: c, change: change, todo: make(map[history.InstanceID]history.InstanceID), planned: make(map[history.InstanceID]bool)}
	n.kept = make(map[history.InstanceID]bool)
	var children []history.InstanceID // only they are held, because lists have them before their parents
	for in, err := range c.List(ctx, f) {
		if err != nil {
			return Result{}, err
		}
		if n.todo[in.ID] = in.Parent; in.Parent != "" && !in.Parent.IsEntity() {
			children = append(children, in.ID)
		} else if err := n.visit(ctx, in.ID); err != nil {
			return Result{}, err
		}
		if n.Checked++; n.Checked == limit {
			break
		}
	}
	for _, id := range slices.Backward(children) {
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
	// planned has the children that the accepted plans name as rewound, and kept those that they keep failed.
	planned, kept map[history.InstanceID]bool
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
	if n.planned[id] {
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
	if n.kept[id] && p.Plan != nil && (len(p.Plan.Objections) == 0 || rewindways.Above(p.Plan) != nil) {
		n.WithParent++
		return nil
	}
	n.add(p, n.change.Guard)
	if p.Plan != nil && p.Plan.Stage == history.PlanProposed && !rewindways.Refused(p) {
		for _, child := range rewindways.KeptFailed(p.Plan) {
			n.kept[child] = true
		}
		for _, s := range p.Plan.Steps {
			if s.Instance != id {
				n.planned[s.Instance] = true
			}
			if s.Reason == history.ReasonRewound {
				n.planned[s.Target] = true
			}
		}
	}
	return nil
}
