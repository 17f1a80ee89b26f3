package family

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// purgedAtOnce is how many instances of a tree are purged at a time.
const purgedAtOnce = 16

// Purge deletes an instance, and with children those below it. Node.Purge of package cluster has the contract.
func (ts *Trees) Purge(ctx context.Context, req api.PurgeRequest, children bool) (int64, error) {
	var in api.Instance
	var err error
	if history.ValidateOrchestrationID(req.Instance.ID) == nil {
		if in, err = ts.Status(ctx, api.StatusRequest{Instance: req.Instance, Run: req.Run}); UnlessGone(err) != nil {
			return 0, err
		}
	}
	if err := ts.refuseInBatch(ctx, in, req.SparesChecks); err != nil {
		return 0, err
	}
	if children && !req.Instance.ID.IsEntity() || builtin.IsOfBatch(in.Name) {
		return ts.purgeTree(ctx, req)
	}
	below, err := ts.purgeBatches(ctx, req, in)
	if err != nil {
		return below, err
	}
	req.Below += below
	return ts.purgeOne(ctx, req)
}

func (ts *Trees) purgeOne(ctx context.Context, req api.PurgeRequest) (int64, error) {
	return route.Purge.Invoke(ctx, ts.Router, req)
}

func (ts *Trees) purgeTree(ctx context.Context, req api.PurgeRequest) (int64, error) {
	finder := childFinder{trees: ts}
	t := treePurge{children: finder.purgesOfChildren, orphans: finder.orphans, purge: ts.purgeOne, helpers: make(chan struct{}, purgedAtOnce-1)}
	purged, err := t.run(ctx, req)
	if finder.gaps.rootGone && purged > 0 && errors.Is(err, api.ErrNotFound) { // only its descendants were left
		err = nil
	}
	return purged, err
}

// treePurge purges an instance with those below it. However deep and wide the tree is, it has few
// goroutines, and remembers only the path to each of them.
type treePurge struct {
	// children returns requests for some children of an instance, and where the next ones begin; 0: there
	// are no more.
	children func(ctx context.Context, of api.PurgeRequest, from int64) (some []api.PurgeRequest, next int64, err error)
	// orphans returns requests for the descendants to which children has not led. It may be nil.
	orphans func(ctx context.Context, root api.PurgeRequest) ([]api.PurgeRequest, error)
	purge   func(ctx context.Context, req api.PurgeRequest) (int64, error)
	helpers chan struct{} // has an element for each goroutine that helps
}

// run purges the tree below an instance, and then the instance.
func (t *treePurge) run(ctx context.Context, req api.PurgeRequest) (int64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	req.Below = t.purgeBelow(ctx, req, fail)
	if t.orphans != nil && ctx.Err() == nil {
		some, err := t.orphans(ctx, req)
		if err != nil {
			return 0, err
		}
		for _, orphan := range some { // one by one, because one may be below another
			req.Below += t.purgeChild(ctx, orphan, fail)
		}
	}
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}
	purged, err := t.purge(ctx, req)
	if errors.Is(err, api.ErrNotFound) { // another request was faster, but has not counted these
		purged = req.Below
	}
	return purged, err
}

// purgeBelow returns how many instances it has purged. After an error, it calls fail, which ends ctx.
func (t *treePurge) purgeBelow(ctx context.Context, of api.PurgeRequest, fail context.CancelCauseFunc) int64 {
	var purged atomic.Int64
	var helpers sync.WaitGroup
	for from, more := int64(0), true; more && ctx.Err() == nil; more = from != 0 {
		some, next, err := t.children(ctx, of, from)
		if err != nil {
			fail(fmt.Errorf("find the children of %q: %w", of.Instance.ID, err))
		}
		from = next
		for _, child := range some {
			select {
			case t.helpers <- struct{}{}:
				helpers.Go(func() {
					purged.Add(t.purgeChild(ctx, child, fail))
					<-t.helpers
				})
			default: // all others are busy
				purged.Add(t.purgeChild(ctx, child, fail))
			}
		}
	}
	helpers.Wait()
	return purged.Load()
}

// purgeChild purges an instance below the first one, unless that stays; see [purgeable].
func (t *treePurge) purgeChild(ctx context.Context, req api.PurgeRequest, fail context.CancelCauseFunc) int64 {
	req.Below = t.purgeBelow(ctx, req, fail)
	if ctx.Err() != nil {
		return 0
	}
	purged, err := t.purge(ctx, req)
	switch {
	case err == nil:
		return purged
	case errors.Is(err, api.ErrNotFound), errors.Is(err, api.ErrNotEnded), errors.Is(err, api.ErrStepsToCheck), errors.Is(err, api.ErrReplaced):
		return req.Below
	}
	fail(fmt.Errorf("purge its sub-orchestration %q: %w", req.Instance.ID, err))
	return 0
}

// purgeable reports whether a purge deletes a run. Any other run stays, with all below it.
func purgeable(req api.PurgeRequest, ended, toCheck bool) bool {
	return ended && !(toCheck && req.SparesChecks)
}

// childFinder finds the children in one tree.
type childFinder struct {
	trees *Trees
	// root is where the tree begins. It is nobody's child here: with IDs that are used again, parents can
	// form a circle.
	root history.InstanceID
	// copying says that the root is a fork, and that the events read so far are copies. copied has their
	// decisions that start children. Only the root can be a fork, and only one goroutine reads its history.
	copying bool
	copied  []int32
	gaps    gaps
}

// purgesOfChildren returns requests for the children of an ended instance. It finds them in the history.
func (f *childFinder) purgesOfChildren(ctx context.Context, of api.PurgeRequest, from int64) (some []api.PurgeRequest, next int64, err error) {
	in, err := f.trees.Status(ctx, api.StatusRequest{Instance: of.Instance, Run: of.Run})
	goes := purgeable(of, in.Status.Ended(), len(in.ToCheck) > 0)
	if from == 0 && (err != nil || of.Parent != "" || goes) {
		f.gaps.note(of, in)
	}
	if err != nil || !goes || !of.IsChild(in.Parent) {
		return nil, 0, UnlessGone(err)
	}
	page, err := f.trees.History(ctx, api.HistoryRequest{Instance: of.Instance, Run: of.Run, FromEpisode: from, Outline: true})
	if err != nil {
		return nil, 0, UnlessGone(err)
	}
	root := of.Parent == ""
	if root && from == 0 {
		f.root = of.Instance.ID
	}
	var rewound *history.ExecutionRewound // the last one; it also lists what is left of earlier ones
	for _, e := range page.Events {
		switch b := e.Body.(type) {
		case *history.ExecutionStarted:
			if root {
				f.copying = b.ForkOf != ""
			}
		case *history.ExecutionRewound:
			rewound = b
			if root && b.Fork == of.Instance.ID {
				some = append(some, f.startedAgain(of, b.Execution)...)
			}
		case *history.SubOrchestrationInstanceCreated:
			switch {
			case !startsChild(b):
			case root && f.copying:
				f.copied = append(f.copied, e.ID)
			default:
				some = append(some, purgeOfChild(of, e.ID, b.Instance))
			}
		}
	}
	if root && page.NextEpisode == 0 { // a fork may have been terminated before its first step
		some = append(some, f.startedAgain(of, in.Execution)...)
	}
	if rewound != nil {
		some = withKeptChildren(some, of, rewound)
	}
	if page.NextEpisode == 0 {
		if some, err = f.withEarlierChildren(ctx, some, of, in); err != nil {
			return nil, 0, UnlessGone(err)
		}
	}
	some = slices.DeleteFunc(some, func(child api.PurgeRequest) bool { return child.Instance.ID == f.root })
	return some, page.NextEpisode, nil
}

// purgeClockLag widens the time in which a purge looks for children. It is short, because a job may search for
// each of very many instances.
const purgeClockLag = 2 * time.Second

// withEarlierChildren adds requests for the children of earlier executions, which the history does not name.
func (f *childFinder) withEarlierChildren(ctx context.Context, some []api.PurgeRequest, of api.PurgeRequest, in api.Instance) ([]api.PurgeRequest, error) {
	parent, err := f.trees.lineageOf(ctx, in)
	if err != nil || parent.first == parent.last {
		return some, err
	}
	f.gaps.lostHistory()
	created := history.Period{From: in.Created.Add(-purgeClockLag), To: in.Completed.Add(purgeClockLag)}
	children, err := f.trees.searchChildren(ctx, []lineage{parent}, created)
	found := make(map[history.InstanceID]bool)
	for _, req := range some {
		found[req.Instance.ID] = true
	}
	for _, c := range children {
		if !found[c.id] && c.parent.Execution != parent.last {
			earlier := of
			if of.Identity.ID != "" {
				earlier.Identity.ID += "/" + string(c.parent.Execution) // each execution counts its decisions anew
			}
			some = append(some, purgeOfChild(earlier, c.parent.TaskID, c.id))
		}
	}
	return some, err
}

// withKeptChildren adds requests for the children from before a rewind, because the code may not have
// started them again.
func withKeptChildren(some []api.PurgeRequest, of api.PurgeRequest, rewound *history.ExecutionRewound) []api.PurgeRequest {
	found := make(map[history.InstanceID]bool)
	for _, req := range some {
		found[req.Instance.ID] = true
	}
	if of.Identity.ID != "" {
		of.Identity.ID += string(rewound.Execution) // a repeated identity would count a child twice
	}
	for i, child := range rewound.Children {
		if !found[child.Instance] {
			some = append(some, purgeOfChild(of, int32(i), child.Instance))
		}
	}
	return some
}

// startedAgain returns requests for the children that a fork may have started when it began. Its history
// has only the IDs of the original's children.
func (f *childFinder) startedAgain(fork api.PurgeRequest, first history.ExecutionID) (all []api.PurgeRequest) {
	for _, taskID := range f.copied {
		all = append(all, purgeOfChild(fork, taskID, history.ChildInstance(first, taskID)))
	}
	f.copying, f.copied = false, nil
	return all
}

// UnlessGone returns an error, or nil if it says that the instance was purged meanwhile.
func UnlessGone(err error) error {
	if errors.Is(err, api.ErrNotFound) || errors.Is(err, api.ErrReplaced) {
		return nil
	}
	return err
}

// purgeOfChild returns the request for the child that a decision has started. Its identity is the same
// each time. It does not name the execution of the child: that depends on how often the parent was rewound.
func purgeOfChild(of api.PurgeRequest, taskID int32, id history.InstanceID) api.PurgeRequest {
	req := api.PurgeRequest{Instance: api.InstanceRef{Hub: of.Instance.Hub, ID: id}, Parent: of.Instance.ID, SparesChecks: of.SparesChecks}
	if of.Identity.ID != "" {
		req.Identity = api.RequestIdentity{ID: string(history.ChildExecution(history.ExecutionID(of.Identity.ID), taskID)), Sent: of.Identity.Sent, ByActivity: of.Identity.ByActivity}
	}
	return req
}
