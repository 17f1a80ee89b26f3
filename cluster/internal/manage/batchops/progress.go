package batchops

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
)

// Reader reads batches. It is safe for concurrent use.
type Reader struct {
	Trees *family.Trees
	Clock func() time.Time
}

// batch is what one look at a batch has found.
type batch struct {
	history.BatchStatus
	run   api.Instance
	parts []openPart
}

// openPart is a part that has not ended.
type openPart struct {
	api.Instance
	items []openItem
}

// openItem is an item that has not ended.
type openItem struct {
	task int32 // in its part
	// failing are its steps that have failed before. They belong to the run owner: the part, or the item's own.
	failing []history.Cause
	owner   api.InstanceRef
}

// List returns the progress of the batches of a run, or of the batch to which it belongs.
func (r Reader) List(ctx context.Context, in api.Instance) (api.Batches, error) {
	all, more, err := r.readAll(ctx, in)
	list := api.Batches{Batches: []history.BatchStatus{}, More: more}
	for _, b := range all {
		list.Batches = append(list.Batches, b.BatchStatus)
	}
	return list, err
}

// find returns the batches that an ID means, the newest first.
func (r Reader) find(ctx context.Context, in api.Instance) (refs []api.InstanceRef, more bool, _ error) {
	switch {
	case builtin.IsBatch(in.Name):
		return []api.InstanceRef{in.Ref}, false, nil
	case builtin.IsPart(in.Name) && in.Parent != nil:
		return []api.InstanceRef{{Hub: in.Ref.Hub, ID: in.Parent.Instance}}, false, nil
	}
	all, err := r.Trees.Batches(ctx, in)
	more = len(all) > api.MaxBatches
	for i := len(all) - 1; i >= 0 && len(all) > api.MaxBatches; i-- {
		if all[i].Status == history.Completed {
			all = slices.Delete(all, i, i+1)
		}
	}
	for _, b := range all[:min(len(all), api.MaxBatches)] {
		refs = append(refs, b.Ref)
	}
	return refs, more, err
}

func (r Reader) readAll(ctx context.Context, in api.Instance) (all []batch, more bool, _ error) {
	refs, more, err := r.find(ctx, in)
	if err != nil {
		return nil, false, err
	}
	for _, ref := range refs {
		if b, err := r.read(ctx, ref); err == nil {
			all = append(all, b)
		} else if family.UnlessGone(err) != nil {
			return nil, false, err
		}
	}
	return all, more, nil
}

// read looks at a batch and at its open parts. Its cost does not depend on the number of items.
func (r Reader) read(ctx context.Context, ref api.InstanceRef) (b batch, err error) {
	if b.run, err = r.Trees.Status(ctx, api.StatusRequest{Instance: ref, Payloads: true}); err != nil {
		return b, fmt.Errorf("read the batch %q: %w", ref.ID, err)
	}
	if b.BatchStatus, err = batches.Describe(ref.ID, b.run.Execution, b.run.Status, b.run.CustomStatus, r.Clock()); err != nil {
		return b, err
	}
	b.run.Input = nil // it may have a page of items
	parts, err := r.openChildren(ctx, b.run)
	if err != nil {
		return b, err
	}
	for _, in := range parts {
		part := openPart{Instance: in}
		if part.items, err = r.openItems(ctx, in); err != nil {
			return b, err
		}
		b.parts = append(b.parts, part)
		for _, item := range part.items {
			b.count(item)
		}
	}
	return b, nil
}

func (b *batch) count(item openItem) {
	switch i := slices.IndexFunc(item.failing, history.Cause.AwaitsRepair); {
	case len(item.failing) == 0:
		b.Running++
	case i >= 0:
		b.Retrying, b.AwaitingRepair, b.LastError = b.Retrying+1, b.AwaitingRepair+1, item.failing[i].LastFailure
	default:
		b.Retrying, b.LastError = b.Retrying+1, cmp.Or(b.LastError, item.failing[0].LastFailure)
	}
}

// openItems returns those of a part. Of a child, it looks at the steps, but not at further children.
func (r Reader) openItems(ctx context.Context, part api.Instance) (all []openItem, _ error) {
	children, err := r.openChildren(ctx, part)
	for _, c := range part.Causes {
		if c.Task == nil || c.Kind != history.WaitsForActivity && c.Kind != history.WaitsForChild && !isFailing(c) {
			continue
		}
		item := openItem{task: *c.Task, failing: failingOf([]history.Cause{c}), owner: part.Ref}
		if i := slices.IndexFunc(children, func(in api.Instance) bool { return string(in.Ref.ID) == c.Target }); i >= 0 && c.Kind == history.WaitsForChild {
			item.failing, item.owner = failingOf(children[i].Causes), children[i].Ref
		}
		all = append(all, item)
	}
	return all, err
}

// openChildren returns the children for which a run waits, unless they have just ended, or have not begun.
func (r Reader) openChildren(ctx context.Context, parent api.Instance) ([]api.Instance, error) {
	all := make([]api.Instance, len(parent.Causes))
	var reads errgroup.Group
	for i, c := range parent.Causes {
		if c.Kind != history.WaitsForChild || c.More > 0 {
			continue
		}
		reads.Go(func() (err error) {
			ref := api.InstanceRef{Hub: parent.Ref.Hub, ID: history.InstanceID(c.Target)}
			if all[i], err = r.Trees.Status(ctx, api.StatusRequest{Instance: ref}); family.UnlessGone(err) != nil {
				return fmt.Errorf("read %q in a batch: %w", ref.ID, err)
			}
			return nil
		})
	}
	err := reads.Wait()
	return slices.DeleteFunc(all, func(in api.Instance) bool { return in.Ref.ID == "" || in.Status.Ended() }), err
}

// isFailing reports whether a step is being retried, or waits for a repair.
func isFailing(c history.Cause) bool {
	return c.State == history.CodeBacksOff || c.Kind == history.WaitsForActivity && (c.LastFailure != "" || c.Attempt > 1 || mayWake(c))
}

// mayWake reports whether an operator can let the next attempt of an activity begin at once.
func mayWake(c history.Cause) bool {
	return c.Kind == history.WaitsForActivity && (c.State == history.ActivityBacksOff || c.AwaitsRepair())
}

func failingOf(causes []history.Cause) []history.Cause {
	return slices.DeleteFunc(slices.Clone(causes), func(c history.Cause) bool { return !isFailing(c) })
}
