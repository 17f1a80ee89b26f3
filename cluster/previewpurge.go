package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// maxPreviewPages is how many pages of histories the preview of a purge reads.
const maxPreviewPages = 500

var errEnoughPages = errors.New("the tree is too large for a preview")

func (n *Node) previewPurge(ctx context.Context, in leader.Instance, children bool) (history.Preview, error) {
	s := consequences{"It is deleted for good, with its input, result and history.", "A start with its ID then begins a new instance, even if it repeats an earlier start."}
	dry := dryPurge{finder: childFinder{node: n}, seen: map[history.InstanceID]bool{in.Ref.ID: true}}
	if children {
		tree := treePurge{children: dry.children, purge: dry.count} // without helpers: one goroutine
		if _, err := tree.run(ctx, leader.PurgeRequest{Instance: in.Ref}); err != nil && !errors.Is(err, errEnoughPages) {
			return history.Preview{}, err
		}
	} else {
		s.add("If it has sub-orchestrations, they stay.")
	}
	s.count(dry.ended, "1 sub-orchestration is deleted, too.", "%d sub-orchestrations are deleted, too.")
	s.count(dry.open, "1 sub-orchestration has not ended, and stays.", "%d sub-orchestrations have not ended, and stay.")
	incomplete := dry.pages > maxPreviewPages
	if incomplete {
		s.add("The preview has not counted all sub-orchestrations. The others that have ended are deleted, too.")
	}
	if n.hubSettings(in.Ref.Hub).Archive != "" {
		s.add("Nothing is written to the archive of the task hub.")
	}
	return history.Preview{Consequences: s, Incomplete: incomplete}, nil
}

// dryPurge lets a [treePurge] count the sub-orchestrations instead of deleting them. It is not safe for
// concurrent use.
type dryPurge struct {
	finder             childFinder
	seen               map[history.InstanceID]bool // attempts of a child may share an ID
	pages, ended, open int
}

func (d *dryPurge) children(ctx context.Context, of leader.PurgeRequest, from int64) ([]leader.PurgeRequest, int64, error) {
	if d.pages++; d.pages > maxPreviewPages {
		return nil, 0, errEnoughPages
	}
	return d.finder.purgesOfChildren(ctx, of, from)
}

func (d *dryPurge) count(ctx context.Context, req leader.PurgeRequest) (int64, error) {
	if d.seen[req.Instance.ID] {
		return 0, nil
	}
	in, err := d.finder.node.Status(ctx, leader.StatusRequest{Instance: req.Instance})
	if err != nil || !req.IsChild(in.Parent) {
		return 0, err
	}
	d.seen[req.Instance.ID] = true
	if in.Status.Ended() {
		d.ended++
	} else {
		d.open++
	}
	return 0, nil
}

func (n *Node) previewEntityPurge(ctx context.Context, ref leader.InstanceRef) (p history.Preview, err error) {
	e, err := n.DescribeEntity(ctx, ref)
	switch {
	case err != nil:
		return p, err
	case e.LockedBy != "":
		p.Refusal = fmt.Sprintf("It is locked by %q. An entity that is in use cannot be purged.", e.LockedBy)
	case e.QueueLength+e.ScheduledCount > 0:
		p.Refusal = "Operations wait for it. An entity that is in use cannot be purged."
	case !e.Exists:
		return p, leader.ErrNotFound
	default:
		p.Refusal = n.levelRefusal(history.Purge)
	}
	if p.Refusal == "" {
		p.Consequences = []string{"Its state is deleted for good. Its next operation creates it again."}
	}
	return p, nil
}
