package family

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/chans"
)

// descent walks down a tree of orchestrations, level by level, also through those that have ended. It
// needs some memory for each instance of the tree.
type descent struct {
	trees *Trees
	// running is called for each descendant that has not ended, before its children are read. Calls overlap.
	running func(ctx context.Context, m member) error
	// ends says that the root has ended, and that running ends each descendant. Then no more children are
	// started, and the walk waits for those that are on their way.
	ends bool
	// limit bounds how many instances are visited; 0: no limit. Beyond it, the error is [errEnoughPages].
	limit int

	mu      sync.Mutex // protects the fields below
	seen    map[history.ExecutionID]bool
	next    []member
	unclear []member // their histories do not name all their children
}

// member is a run of an instance in the tree.
type member struct {
	lineage
	parent history.InstanceID // empty for the root
	// awaited says that all instances above this one run and wait for it.
	awaited bool
}

const (
	// visitedAtOnce is how many instances of a tree are visited at a time.
	visitedAtOnce = 16
	// childClockLag is how much older than its parent a child may seem. Each partition has its own clock.
	childClockLag = time.Minute
)

// run walks the tree below a run of an instance.
func (d *descent) run(ctx context.Context, root api.InstanceRef, run api.Run) error {
	d.seen = make(map[history.ExecutionID]bool)
	d.add(member{lineage: lineage{ref: root, first: history.ExecutionID(run)}, awaited: true})
	for len(d.next) > 0 {
		if d.limit > 0 && len(d.seen) > d.limit {
			return errEnoughPages
		}
		level := d.next
		d.next = nil
		if err := forEachMember(ctx, level, d.visit); err != nil {
			return err
		}
		if len(d.next) == 0 && len(d.unclear) > 0 { // as late as possible, so that one search serves many
			if err := d.search(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

func forEachMember(ctx context.Context, all []member, do func(context.Context, member) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(visitedAtOnce)
	for _, m := range all {
		group.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := do(ctx, m); err != nil {
				return fmt.Errorf("orchestration %q: %w", m.ref.ID, err)
			}
			return nil
		})
	}
	return group.Wait()
}

// add puts a run into the next level, unless it is known.
func (d *descent) add(m member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.seen[m.first] {
		d.seen[m.first], d.next = true, append(d.next, m)
	}
}

// visit handles one instance, and finds its children or leaves that to the search.
func (d *descent) visit(ctx context.Context, m member) error {
	complete, err := d.visitExisting(ctx, &m)
	if UnlessGone(err) != nil || complete {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unclear = append(d.unclear, m)
	return nil
}

// visitExisting fills in what the cluster knows of m. It reports whether no search for children is needed.
func (d *descent) visitExisting(ctx context.Context, m *member) (complete bool, err error) {
	status := api.StatusRequest{Instance: m.ref, Run: api.Run(m.first)}
	in, err := d.trees.Status(ctx, status)
	if err != nil && UnlessGone(err) == nil && m.parent != "" && d.ends {
		if err := d.trees.awaitStarts(ctx, api.InstanceRef{Hub: m.ref.Hub, ID: m.parent}); err != nil {
			return false, err
		}
		in, err = d.trees.Status(ctx, status)
	}
	if err != nil {
		return false, err
	}
	m.created = in.Created
	switch {
	case in.Status.Ended():
		m.awaited = false
	case m.parent != "":
		if err := d.running(ctx, *m); err != nil {
			return false, err
		}
	case d.ends: // somebody has rewound or started the root since, and wants it to run
		return true, nil
	}
	d.mu.Lock()
	for _, r := range in.Restarts { // their histories are gone
		d.unclear = append(d.unclear, member{lineage: lineage{m.ref, r.First, r.Last, r.Created}})
	}
	d.mu.Unlock()
	return d.readChildren(ctx, m)
}

// readChildren adds the children that the history names, and reports whether these are all.
func (d *descent) readChildren(ctx context.Context, m *member) (complete bool, err error) {
	execution := m.first
	for from := int64(0); ; {
		page, err := d.trees.History(ctx, api.HistoryRequest{Instance: m.ref, Run: api.Run(m.first), FromEpisode: from, Outline: true})
		if err != nil {
			return false, err
		}
		m.last = page.Execution
		for _, e := range page.Events {
			switch b := e.Body.(type) {
			case *history.ExecutionStarted:
				if b.ForkOf != "" { // the history names the children of the original
					return false, nil
				}
				execution = b.ExecutionID
			case *history.ExecutionRewound:
				execution = b.Execution
			case *history.SubOrchestrationInstanceCreated:
				if startsChild(b) {
					ref := api.InstanceRef{Hub: m.ref.Hub, ID: b.Instance}
					d.add(member{lineage{ref: ref, first: history.ChildExecution(execution, e.ID), created: e.Time}, m.ref.ID, m.awaited})
				}
			}
		}
		if from = page.NextEpisode; from == 0 {
			return m.last == m.first, nil
		}
	}
}

// startsChild reports whether a decision may have started a child. The history of a worker also has the calls that
// failed for an invalid ID.
func startsChild(b *history.SubOrchestrationInstanceCreated) bool {
	return !b.Detached && history.ValidateOrchestrationID(b.Instance) == nil
}

// search adds the children of the unclear members.
func (d *descent) search(ctx context.Context) error {
	unclear := d.unclear
	d.unclear = nil
	if d.ends {
		err := forEachMember(ctx, unclear, func(ctx context.Context, m member) error { return d.trees.awaitStarts(ctx, m.ref) })
		if err != nil {
			return err
		}
	}
	parents := make([]lineage, len(unclear))
	for i, m := range unclear {
		parents[i] = m.lineage
	}
	var created history.Period
	if oldest := slices.MinFunc(parents, func(a, b lineage) int { return a.created.Compare(b.created) }); !oldest.created.IsZero() {
		created.From = oldest.created.Add(-childClockLag)
	}
	children, err := d.trees.searchChildren(ctx, parents, created)
	for _, c := range children {
		ref := api.InstanceRef{Hub: parents[0].ref.Hub, ID: c.id}
		d.add(member{lineage: lineage{ref: ref, first: runOfChild(c.parent), created: c.created}, parent: c.parent.Instance})
	}
	return err
}

const (
	// startTimeout is how long a node waits for starts of children to arrive, and startPoll how often it asks.
	startTimeout = 30 * time.Second
	startPoll    = 100 * time.Millisecond
)

// awaitStarts returns when the starts of children have arrived that an instance has sent so far.
func (ts *Trees) awaitStarts(ctx context.Context, parent api.InstanceRef) error {
	req := api.SentStartsRequest{Instance: parent}
	for began := time.Now(); time.Since(began) < startTimeout; {
		starts, err := route.SentStarts.Invoke(ctx, ts.Router, req)
		if err != nil || starts.Newest.IsZero() {
			return err
		}
		req.Until = starts.Newest // another instance with the ID may go on sending
		if !chans.Sleep(ctx, startPoll) {
			return ctx.Err()
		}
	}
	return fmt.Errorf("%w: sub-orchestrations of %q are still being started", rpc.ErrUnavailable, parent.ID)
}
