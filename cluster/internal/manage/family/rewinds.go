package family

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// BulkRewind is a job that rewinds all instances that fit a filter.
type BulkRewind struct {
	ID     history.InstanceID
	Filter history.Filter
	// AnyStatus is set if the job names a step, and so also reaches instances that have not failed.
	AnyStatus bool
	// Reaches returns the instances that are rewound with this one, or that its guarded plan keeps failed. If its rewind is
	// refused, these are only the runs in which it has looked for the point.
	Reaches func(context.Context, api.InstanceRef) ([]history.InstanceID, error)
}

// LeaveToParents returns a page of a job without the children that it rewinds with an instance above them. Alone, such
// a child would be rewound twice, or be refused because of its parent's saga.
func (ts *Trees) LeaveToParents(ctx context.Context, job BulkRewind, page []*api.Instance) (rest []*api.Instance, err error) {
	read := make(map[history.InstanceID]*api.Instance)
	for _, in := range page {
		read[in.Ref.ID] = in
	}
	for _, child := range page {
		reached, err := ts.anyAbove(ctx, child, job.AnyStatus, read, func(above, _ *api.Instance) (bool, error) {
			ids, err := ts.reachedFrom(ctx, job, above, slices.Contains(page, above))
			return slices.Contains(ids, child.Ref.ID), err
		})
		if err != nil {
			return nil, fmt.Errorf("read the parents of %q: %w", child.Ref.ID, err)
		}
		if !reached {
			rest = append(rest, child)
		}
	}
	return rest, nil
}

// OnePerTree is [Trees.LeaveToParents] for a job that takes the parents along. The rewind of one child then covers its tree.
func OnePerTree(ctx context.Context, job BulkRewind, page []*api.Instance) ([]*api.Instance, error) {
	covered := make(map[history.InstanceID]bool)
	for _, child := range page {
		if child.Parent == nil || child.Parent.Instance.IsEntity() || covered[child.Ref.ID] {
			continue
		}
		others, err := job.Reaches(ctx, child.Ref)
		if err != nil {
			return nil, fmt.Errorf("read the tree of %q: %w", child.Ref.ID, err)
		}
		for _, id := range others {
			covered[id] = id != child.Ref.ID
		}
	}
	return slices.DeleteFunc(page, func(in *api.Instance) bool { return covered[in.Ref.ID] }), nil
}

// ParentWentFirst reports whether an instance above a child was rewound, and comes before it in lists. These begin with
// the newest, so that needs clocks that differ. A job may then meet the child before its rewound parent has asked for it.
func (ts *Trees) ParentWentFirst(ctx context.Context, child api.Instance, anyStatus bool) (bool, error) {
	return ts.anyAbove(ctx, &child, anyStatus, map[history.InstanceID]*api.Instance{}, func(above, below *api.Instance) (bool, error) {
		return !above.Status.Ended() && above.Execution == history.RewoundExecution(below.Parent.Execution) && !above.Created.Before(child.Created), nil
	})
}

// anyAbove tests the instances whose rewind could reach a child, the nearest first. read remembers them.
func (ts *Trees) anyAbove(ctx context.Context, in *api.Instance, anyStatus bool, read map[history.InstanceID]*api.Instance, test func(above, below *api.Instance) (bool, error)) (bool, error) {
	for range history.MaxDepth {
		if in.Parent == nil || in.Parent.Instance.IsEntity() || !anyStatus && !api.RewoundWithParent(in.Status) {
			break
		}
		id := in.Parent.Instance
		if read[id] == nil {
			parent, err := ts.Status(ctx, api.StatusRequest{Instance: api.InstanceRef{Hub: in.Ref.Hub, ID: id}})
			if err != nil {
				return false, UnlessGone(err)
			}
			read[id] = &parent
		}
		if found, err := test(read[id], in); found || err != nil {
			return found, err
		}
		in = read[id]
	}
	return false, nil
}

// reachedFrom returns the instances that a job rewinds with this one. matches says that it is known to fit the filter.
func (ts *Trees) reachedFrom(ctx context.Context, job BulkRewind, in *api.Instance, matches bool) (ids []history.InstanceID, err error) {
	key := reachKey{job.ID, in.Ref.ID, in.Execution}
	if ids, known := ts.reaches.get(key); known || !slices.Contains(job.Filter.Status, in.Status) {
		return ids, nil
	}
	if !matches {
		matches, err = ts.Matches(ctx, job.Filter, in)
	}
	if matches {
		ids, err = job.Reaches(ctx, in.Ref)
	}
	if err == nil {
		ts.reaches.put(key, ids)
	}
	return ids, err
}

// Matches asks the lists whether an instance fits a filter.
func (ts *Trees) Matches(ctx context.Context, f history.Filter, in *api.Instance) (bool, error) {
	if !strings.HasPrefix(string(in.Ref.ID), string(f.IDPrefix)) || !f.Created.Contains(in.Created) {
		return false, nil
	}
	f.IDPrefix, f.Created = in.Ref.ID, history.Period{From: in.Created, To: in.Created.Add(time.Millisecond)}
	for cursor := ""; ; {
		list, err := ts.List(ctx, in.Ref.Hub, f, cursor)
		if err != nil {
			return false, err
		}
		found := slices.ContainsFunc(list.Instances, func(other *api.Instance) bool { return other.Ref.ID == in.Ref.ID })
		if cursor = list.Cursor; found || cursor == "" {
			return found, nil
		}
	}
}

// reaches remembers the results of [Trees.reachedFrom]. The children of a parent may be on many pages, and each plan
// reads all of them. It is safe for concurrent use.
type reaches struct {
	mu   sync.Mutex // guards the fields below
	of   map[reachKey][]history.InstanceID
	size int
}

type reachKey struct {
	job, parent history.InstanceID
	execution   history.ExecutionID
}

// maxReached is the number of IDs at which [reaches] forgets everything.
const maxReached = 50_000

func (r *reaches) get(key reachKey) (ids []history.InstanceID, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	ids, known = r.of[key]
	return ids, known
}

func (r *reaches) put(key reachKey, ids []history.InstanceID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of == nil || r.size > maxReached {
		r.of, r.size = make(map[reachKey][]history.InstanceID), 0
	}
	r.of[key], r.size = ids, r.size+3+len(ids)
}
