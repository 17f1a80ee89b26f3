package batchops

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
	"github.com/reprise-run/reprise/internal/shell"
)

// nested are batches further below a run, of its children or of its items, whose failed items a retry does not reach.
type nested struct {
	ids  []history.InstanceID
	more bool // further batches below have failed items, and nobody has looked whether the retry reaches them
}

// nestedBelow leaves out a batch that has failed an item or a run that the steps rewind, because it runs again with that.
func (r Retrier) nestedBelow(ctx context.Context, root api.Instance, steps []step) (n nested, _ error) {
	if builtin.IsPart(root.Name) {
		found, err := r.find(ctx, root)
		if len(found) == 0 {
			return n, err
		}
		root = *found[0]
	}
	failing := 0
	for in, err := range r.Trees.NestedBatches(ctx, root) {
		if err != nil {
			return n, err
		}
		b, err := r.read(ctx, in.Ref)
		if family.UnlessGone(err) != nil {
			return n, err
		} else if err != nil || b.Failed+b.SetAside+b.Retrying == 0 && b.Status != history.Failed {
			continue
		}
		if failing++; failing > api.MaxBatches {
			n.more = true
			break
		}
		top, err := r.failedAbove(ctx, b.run)
		if err != nil {
			return n, err
		}
		isItem := depthOf(top) > depthOf(root) && builtin.IsPart(top.Parent.Name)
		if !isItem && !slices.ContainsFunc(steps, func(s step) bool { return s.rewind == top.Ref }) {
			n.ids = append(n.ids, b.ID)
		}
	}
	return n, nil
}

func depthOf(in api.Instance) int32 {
	if in.Parent == nil {
		return 0
	}
	return in.Parent.Depth
}

func (n nested) sentences() (all []string) {
	for _, id := range n.ids {
		all = append(all, fmt.Sprintf("Not retried: the failed items of a nested batch. Run \"%s\".", shell.Join([]string{"reprise", "batch", "retry", string(id)})))
	}
	if n.more {
		all = append(all, "Further nested batches have failed items. Repeat this retry afterwards to see which are left.")
	}
	return all
}
