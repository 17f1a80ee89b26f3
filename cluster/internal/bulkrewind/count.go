package bulkrewind

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// Previewer says what the rewind of one orchestration would do, and which others a job leaves to it.
type Previewer func(context.Context, history.InstanceID) (_ history.Preview, covered []history.InstanceID, _ error)

// Count previews the rewind of the first limit orchestrations of a list, and sums the plans up. The guard is that of
// the rewinds. inBatch tells those that the job leaves to their batch.
func Count(ctx context.Context, list iter.Seq2[*api.Instance, error], of Previewer, inBatch func(*api.Instance) bool, guard *history.Guard, limit int64) (api.RewindSummary, error) {
	n := counter{previewOf: of, guard: guard, todo: make(map[history.InstanceID]history.InstanceID), covered: make(map[history.InstanceID]bool)}
	var children []history.InstanceID // only they are held, because lists have them before their parents
	for in, err := range list {
		if err != nil {
			return api.RewindSummary{}, err
		}
		run := in.RunStatus()
		if inBatch(in) {
			n.InBatch++
		} else if n.todo[run.ID] = run.Parent; run.Parent != "" && !run.Parent.IsEntity() {
			children = append(children, run.ID)
		} else if err := n.visit(ctx, run.ID); err != nil {
			return api.RewindSummary{}, err
		}
		if n.Checked++; n.Checked == limit {
			break
		}
	}
	for _, id := range slices.Backward(children) {
		if err := n.visit(ctx, id); err != nil {
			return api.RewindSummary{}, err
		}
	}
	n.orderSteps()
	return n.RewindSummary, nil
}

type counter struct {
	sum
	previewOf Previewer
	guard     *history.Guard
	todo      map[history.InstanceID]history.InstanceID // with their parents
	// covered has the runs that the job leaves to other rewinds: true if these have a point, false if they have looked in vain.
	covered map[history.InstanceID]bool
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
	switch hasPoint, covered := n.covered[id]; {
	case hasPoint:
		n.WithParent++
	case covered:
		n.Missing++
	default:
		return n.preview(ctx, id)
	}
	return nil
}

func (n *counter) preview(ctx context.Context, id history.InstanceID) error {
	p, covered, err := n.previewOf(ctx, id)
	if errors.Is(err, api.ErrNotFound) { // it was purged meanwhile
		return nil
	} else if err != nil {
		return err
	}
	n.add(id, p, n.guard)
	for _, other := range covered {
		n.covered[other] = p.Plan == nil || p.Plan.Point != history.PointMissing
	}
	return nil
}
