package family

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/preview"
	"github.com/reprise-run/reprise/history"
)

// maxPreviewPages is how many pages of histories the preview of a purge reads.
const maxPreviewPages = 500

var errEnoughPages = errors.New("the tree is too large for a preview")

// PreviewPurge returns the preview of a purge.
func (ts *Trees) PreviewPurge(ctx context.Context, in api.Instance, children bool, hasArchive bool) (history.Preview, error) {
	if err := ts.refuseInBatch(ctx, in, false); errors.Is(err, ErrInBatch) {
		return history.Preview{Refusal: preview.Sentences(err.Error())}, nil
	} else if err != nil {
		return history.Preview{}, err
	}
	f, err := ts.purgeFacts(ctx, in.Ref, children, hasArchive)
	if err != nil {
		return history.Preview{}, err
	}
	f.ToCheck, f.Untaken = in.ToCheck, in.Untaken
	if !children {
		all, err := ts.Batches(ctx, in)
		if err != nil {
			return history.Preview{}, err
		}
		f.Batches = len(slices.DeleteFunc(all, func(b *api.Instance) bool { return !b.Status.Ended() }))
	}
	return preview.Purge(f), nil
}

// PreviewPurgeOfGone returns the preview of a purge of an ID without a run. The error is [api.ErrNotFound] unless the
// purge finds the mark of the ID, or descendants.
func (ts *Trees) PreviewPurgeOfGone(ctx context.Context, ref api.InstanceRef, children bool, hasArchive bool) (history.Preview, error) {
	_, missing := ts.Status(ctx, api.StatusRequest{Instance: ref})
	if err := UnlessGone(missing); err != nil {
		return history.Preview{}, err
	}
	f, err := ts.purgeFacts(ctx, ref, children, hasArchive)
	f.Gone, f.Marked = missing != nil, errors.Is(missing, api.ErrRetired)
	if err == nil && !f.Marked && f.Ended == 0 && !f.Incomplete {
		err = missing
	}
	if err != nil {
		return history.Preview{}, err
	}
	return preview.Purge(f), nil
}

func (ts *Trees) purgeFacts(ctx context.Context, ref api.InstanceRef, children bool, hasArchive bool) (preview.PurgeFacts, error) {
	dry := dryPurge{finder: childFinder{trees: ts}, seen: map[history.InstanceID]bool{ref.ID: true}}
	if children {
		tree := treePurge{children: dry.children, orphans: dry.finder.orphans, purge: dry.count} // without helpers: one goroutine
		if _, err := tree.run(ctx, api.PurgeRequest{Instance: ref}); err != nil && !errors.Is(err, errEnoughPages) {
			return preview.PurgeFacts{}, err
		}
	}
	return preview.PurgeFacts{Recursive: children, Ended: dry.ended, Open: dry.open, EndedToCheck: dry.toCheck, Incomplete: dry.pages > maxPreviewPages, HasArchive: hasArchive}, nil
}

// dryPurge lets a [treePurge] count the sub-orchestrations instead of deleting them. It is not safe for
// concurrent use.
type dryPurge struct {
	finder                      childFinder
	seen                        map[history.InstanceID]bool // attempts of a child may share an ID
	pages, ended, open, toCheck int
}

func (d *dryPurge) children(ctx context.Context, of api.PurgeRequest, from int64) ([]api.PurgeRequest, int64, error) {
	if d.pages++; d.pages > maxPreviewPages {
		return nil, 0, errEnoughPages
	}
	return d.finder.purgesOfChildren(ctx, of, from)
}

func (d *dryPurge) count(ctx context.Context, req api.PurgeRequest) (int64, error) {
	if d.seen[req.Instance.ID] {
		return 0, nil
	}
	in, err := d.finder.trees.Status(ctx, api.StatusRequest{Instance: req.Instance})
	if err != nil || !req.IsChild(in.Parent) {
		return 0, err
	}
	d.seen[req.Instance.ID] = true
	if in.Status.Ended() {
		d.ended++
		d.toCheck += min(len(in.ToCheck), 1)
	} else {
		d.open++
	}
	return 0, nil
}
