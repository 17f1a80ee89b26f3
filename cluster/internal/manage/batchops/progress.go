package batchops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/batches"
	"github.com/reprise-run/reprise/internal/builtin"
)

// Trees has the reads of [family.Trees] that batches need. Naming that type would slow the build.
type Trees struct {
	Status  func(context.Context, api.StatusRequest) (api.Instance, error)
	History func(context.Context, api.HistoryRequest) (api.HistoryPage, error)
	List    func(ctx context.Context, hub history.TaskHub, filter history.Filter, cursor string) (family.Page, error)
	Batches func(context.Context, api.Instance) ([]*api.Instance, error)

	NestedBatches func(context.Context, api.Instance) iter.Seq2[*api.Instance, error]
}

// Reader reads batches. It is safe for concurrent use.
type Reader struct {
	Trees Trees
	Clock func() time.Time
}

// batch is what one look at a batch has found.
type batch struct {
	history.BatchStatus
	run   api.Instance
	parts []openPart

	stoppedAt time.Time // zero unless it was canceled or terminated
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
	found, err := r.find(ctx, in)
	if err != nil {
		return api.Batches{}, err
	}
	list := api.Batches{Batches: []history.BatchStatus{}, More: len(found) > api.MaxBatches}
	for i := len(found) - 1; i >= 0 && len(found) > api.MaxBatches; i-- {
		if isCompleted(found[i]) {
			found = slices.Delete(found, i, i+1)
		}
	}
	all, err := r.readAll(ctx, found[:min(len(found), api.MaxBatches)])
	for _, b := range all {
		list.Batches = append(list.Batches, b.BatchStatus)
	}
	return list, err
}

func isCompleted(in *api.Instance) bool { return in.Status == history.Completed }

// find returns the batches that an ID means, the newest first.
func (r Reader) find(ctx context.Context, in api.Instance) ([]*api.Instance, error) {
	switch {
	case builtin.IsBatch(in.Name):
		return []*api.Instance{&in}, nil
	case builtin.IsPart(in.Name) && in.Parent != nil:
		b, err := r.Trees.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: in.Parent.Instance}})
		if err != nil {
			return nil, family.UnlessGone(err)
		}
		return []*api.Instance{&b}, nil
	}
	return r.Trees.Batches(ctx, in)
}

func (r Reader) readAll(ctx context.Context, found []*api.Instance) (all []batch, _ error) {
	for _, in := range found {
		if b, err := r.read(ctx, in.Ref); err == nil {
			all = append(all, b)
		} else if family.UnlessGone(err) != nil {
			return nil, err
		}
	}
	return all, nil
}

// readCounts is [Reader.read] without the open items.
func (r Reader) readCounts(ctx context.Context, ref api.InstanceRef) (b batch, err error) {
	if b.run, err = r.Trees.Status(ctx, api.StatusRequest{Instance: ref, Payloads: true}); err != nil {
		return b, fmt.Errorf("read the batch %q: %w", ref.ID, err)
	}
	b.run.Input = nil // it may have a page of items
	b.BatchStatus, err = batches.Describe(ref.ID, b.run.Execution, b.run.Status, b.run.CustomStatus, r.Clock())
	if err == nil {
		b.stoppedAt, err = r.stoppedAt(ctx, b.run)
	}
	if err == nil {
		err = r.correctCounts(ctx, &b)
	}
	return b, err
}

// read looks at a batch and at its open parts. Its cost does not depend on the number of items.
func (r Reader) read(ctx context.Context, ref api.InstanceRef) (b batch, err error) {
	if b, err = r.readCounts(ctx, ref); err != nil {
		return b, err
	}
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
	ids, err := r.awaitedChildren(ctx, parent)
	if err != nil {
		return nil, err
	}
	all := make([]api.Instance, len(ids))
	var reads errgroup.Group
	reads.SetLimit(batches.MaxPartItems)
	for i, id := range ids {
		reads.Go(func() (err error) {
			ref := api.InstanceRef{Hub: parent.Ref.Hub, ID: id}
			if all[i], err = r.Trees.Status(ctx, api.StatusRequest{Instance: ref}); family.UnlessGone(err) != nil {
				return fmt.Errorf("read %q in a batch: %w", ref.ID, err)
			}
			return nil
		})
	}
	err = reads.Wait()
	return slices.DeleteFunc(all, func(in api.Instance) bool { return in.Ref.ID == "" || in.Status.Ended() }), err
}

// awaitedChildren searches for the open parts of a batch if its status cannot name them all. That of a part always can.
func (r Reader) awaitedChildren(ctx context.Context, parent api.Instance) (ids []history.InstanceID, _ error) {
	if !builtin.IsBatch(parent.Name) || !slices.ContainsFunc(parent.Causes, func(c history.Cause) bool { return c.More > 0 }) {
		for _, c := range parent.Causes {
			if c.Kind == history.WaitsForChild && c.More == 0 {
				ids = append(ids, history.InstanceID(c.Target))
			}
		}
		return ids, nil
	}
	for part, err := range r.partsFrom(ctx, parent.Ref, history.ListPosition{}, false) {
		if err != nil {
			return nil, err
		}
		ids = append(ids, part.Ref.ID)
	}
	return ids, nil
}

// wasRewound reports whether a part has not begun with its present execution.
func (r Reader) wasRewound(ctx context.Context, part openPart) (bool, error) {
	_, err := r.Trees.Status(ctx, api.StatusRequest{Instance: part.Ref, Run: api.Run(part.Execution)})
	return errors.Is(err, api.ErrReplaced), family.UnlessGone(err)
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
