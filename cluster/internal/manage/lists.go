package manage

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/dispatch"
	"github.com/reprise-run/reprise/cluster/internal/jobs"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/cluster/internal/member/rpc"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/partition/leader"
)

// InstancesQuery selects orchestrations of a task hub, and a page of them.
type InstancesQuery struct {
	Hub    history.TaskHub
	Filter history.Filter
	// Payloads adds inputs, outputs and custom statuses to the answer.
	Payloads bool
	// Limit bounds the length of the page; 0: 100.
	Limit int
	// Cursor is the one of the page before; empty for the first page.
	Cursor string

	below        history.InstanceID // see [partition.Search]
	withoutParts bool
}

// ForUser returns the query for a filter that a user has given; see [hidesParts]. Other queries see all orchestrations.
func (q InstancesQuery) ForUser() InstancesQuery {
	q.withoutParts = hidesParts(q.Filter)
	return q
}

// hidesParts reports whether a user's filter leaves out the parts of batches. Their batch stands for them, unless the
// filter has a name, a parent, an ID prefix or a wait.
func hidesParts(f history.Filter) bool {
	return f.Name == "" && f.Parent == "" && f.IDPrefix == "" && f.WaitsFor == ""
}

// mayHaveParts reports whether the format level lets batches run.
func (rs *Runs) mayHaveParts() bool { return rs.layouts.FormatLevel() >= history.RerunLevel }

// InstancesList is a page of the answer, newest first.
type InstancesList struct {
	Instances []*api.Instance
	// Cursor asks for the next page; empty on the last page. A page may be short, or even empty, and
	// have a cursor.
	Cursor string
	// Incomplete is set after an upgrade from a release without lists, until all orchestrations are in
	// the lists.
	Incomplete bool
}

// Instances lists orchestrations. Every partition answers with everything that was acknowledged before
// the call. An orchestration that exists from the first page to the last appears exactly once, if it
// fits the filter all the time. Errors: [api.ErrInvalid], ErrUnavailable.
func (rs *Runs) Instances(ctx context.Context, q InstancesQuery) (list InstancesList, err error) {
	if err := prepareFilter(&q.Filter); err != nil {
		return list, err
	}
	size := 0
	list.Instances, list.Cursor, list.Incomplete, err = listing[*api.Instance]{
		hash: filterHash(q.Hub, q.Filter),
		compare: func(a, b listPosition) int {
			return history.ListPosition{Created: a.at, ID: a.id}.Compare(history.ListPosition{Created: b.at, ID: b.id})
		},
		place: func(in *api.Instance) listPosition { return listPosition{in.Created, in.Ref.ID} },
		full: func(in *api.Instance) bool {
			size += in.Bytes() + listItemBytes
			return size > listBytes
		},
		read: func(part uint32, after listPosition, limit int) ([]*api.Instance, listPosition, bool, error) {
			page, err := route.Instances.Read(ctx, rs.router, api.InstancesRequest{
				Partition: part, Hub: q.Hub, Filter: q.Filter, After: history.ListPosition{Created: after.at, ID: after.id}, Limit: limit, Payloads: q.Payloads, Below: q.below,
				WithoutParts: q.withoutParts && rs.mayHaveParts(),
			})
			return page.Instances, listPosition{page.Next.Created, page.Next.ID}, page.Incomplete, err
		},
	}.page(rs, q.Cursor, q.Limit)
	hints := dispatch.NameHints{}
	for _, in := range list.Instances {
		*in = rs.explainer.Instance(*in, hints)
	}
	return list, err
}

// CountQuery selects orchestrations of a task hub, and says how to group them.
type CountQuery struct {
	Hub    history.TaskHub
	Filter history.Filter
	By     history.GroupBy

	withoutParts bool
}

// ForUser is like [InstancesQuery.ForUser]. A count by cause is one for each wait.
func (q CountQuery) ForUser() CountQuery {
	q.withoutParts = hidesParts(q.Filter) && q.By != history.GroupByCause
	return q
}

// CountInstances counts orchestrations. Counts by status and name take the same time for any number of
// orchestrations. Other filters make the leaders look at each one, or at those with the tag or the parent.
// Errors: as for [Runs.Instances], and [local.ErrNeedsUpgrade].
func (rs *Runs) CountInstances(ctx context.Context, q CountQuery) (api.InstanceCounts, error) {
	counts := api.InstanceCounts{Groups: make(map[string]int64)}
	if err := prepareFilter(&q.Filter); err != nil {
		return counts, err
	}
	parts, err := rs.partitions()
	if err != nil {
		return counts, err
	}
	if _, byTag := q.By.Tag(); byTag && rs.layouts.FormatLevel() < history.GroupByTagLevel {
		return counts, fmt.Errorf("%w before it can count by a tag", local.ErrNeedsUpgrade)
	}
	answers := make([]api.CountAnswer, len(parts))
	err = route.InParallel(len(parts), func(i int) (err error) {
		answers[i], err = rs.countPartition(ctx, api.CountRequest{Partition: parts[i].ID, Hub: q.Hub, Filter: q.Filter, By: q.By, WithoutParts: q.withoutParts && rs.mayHaveParts()})
		return err
	})
	if err != nil {
		return counts, err
	}
	for _, a := range answers {
		counts.Incomplete = counts.Incomplete || a.Incomplete
		for group, n := range a.Groups {
			counts.Groups[group] += n
		}
	}
	if q.By == history.GroupByFailure {
		leader.JoinNames(counts.Groups)
	}
	return counts, leader.BoundGroups(counts.Groups, q.By)
}

// countPartition adds up the parts of a partition's count.
func (rs *Runs) countPartition(ctx context.Context, req api.CountRequest) (sum api.CountAnswer, err error) {
	sum.Groups = make(map[string]int64)
	for {
		a, err := route.Count.Read(ctx, rs.router, req)
		if err != nil {
			return sum, fmt.Errorf("count orchestrations of partition %d: %w", req.Partition, err)
		}
		sum.Incomplete = sum.Incomplete || a.Incomplete
		for group, n := range a.Groups {
			sum.Groups[group] += n
		}
		if err := leader.BoundGroups(sum.Groups, req.By); err != nil || a.Next.ID == "" {
			return sum, err
		}
		req.After = a.Next
	}
}

// EndedQuery selects orchestrations of a task hub that have ended, and a page of them.
type EndedQuery struct {
	Hub       history.TaskHub
	Status    []history.Status // any of these; none: all
	Completed history.Period
	Limit     int    // 0: 100
	Cursor    string // of the page before; empty for the first page
}

// EndedList is a page of the answer, in the order in which the orchestrations ended.
type EndedList struct {
	Instances  []api.EndedInstance
	Cursor     string // as in [InstancesList], like the next field
	Incomplete bool
}

// EndedInstances lists orchestrations by the time when they ended, the first one first. Errors: as for
// [Runs.Instances].
func (rs *Runs) EndedInstances(ctx context.Context, q EndedQuery) (list EndedList, err error) {
	list.Instances, list.Cursor, list.Incomplete, err = listing[api.EndedInstance]{
		hash:    xxhash.Sum64String("ended in " + string(q.Hub)),
		compare: func(a, b listPosition) int { return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.id, b.id)) },
		place:   func(e api.EndedInstance) listPosition { return listPosition{e.Completed, e.ID} },
		full:    func(api.EndedInstance) bool { return false },
		read: func(part uint32, after listPosition, limit int) ([]api.EndedInstance, listPosition, bool, error) {
			page, err := route.Ended.Read(ctx, rs.router, api.EndedRequest{
				Partition: part, Hub: q.Hub, Status: q.Status, Completed: q.Completed, After: api.EndedInstance{ID: after.id, Completed: after.at}, Limit: limit,
			})
			return page.Instances, listPosition{page.Next.Completed, page.Next.ID}, page.Incomplete, err
		},
	}.page(rs, q.Cursor, q.Limit)
	return list, err
}

// listPosition is the place of an orchestration in a list. The zero value is before the first one.
type listPosition struct {
	at time.Time
	id history.InstanceID
}

// listing is a list of orchestrations. Each partition has a part of it.
type listing[T any] struct {
	hash    uint64 // tells its cursors from those of other lists
	compare func(a, b listPosition) int
	place   func(T) listPosition
	full    func(T) bool // as in [merged]
	// read reads a page of a part. next is where the next page begins; the zero value: there is none.
	read func(partition uint32, after listPosition, limit int) (items []T, next listPosition, incomplete bool, err error)
}

// page returns the page after a cursor, and the cursor for the next one; empty: there is none.
func (l listing[T]) page(rs *Runs, after string, limit int) (items []T, next string, incomplete bool, err error) {
	parts, err := rs.partitions()
	if err != nil {
		return nil, "", false, err
	}
	from, err := l.parseCursor(after)
	if err != nil {
		return nil, "", false, err
	}
	var unlisted atomic.Bool
	m := route.Merged[T, listPosition]{Parts: len(parts), Compare: l.compare, Place: l.place, Full: l.full, Read: func(i int, after listPosition, limit int) ([]T, *listPosition, error) {
		items, next, incomplete, err := l.read(parts[i].ID, after, limit)
		if err != nil {
			return nil, nil, fmt.Errorf("list orchestrations of partition %d: %w", parts[i].ID, err)
		}
		if incomplete {
			unlisted.Store(true)
		}
		if next.id == "" {
			return items, nil, nil
		}
		return items, &next, nil
	}}
	items, end, err := m.Page(from, pageLength(limit))
	if err == nil && end != nil {
		next = l.cursor(*end)
	}
	return items, next, unlisted.Load(), err
}

// cursor says where a page ended: after the item at a place.
func (l listing[T]) cursor(p listPosition) string {
	b := binary.BigEndian.AppendUint64(nil, l.hash)
	b = binary.BigEndian.AppendUint64(b, uint64(p.at.UnixNano()))
	return base64.RawURLEncoding.EncodeToString(append(b, p.id...))
}

func (l listing[T]) parseCursor(text string) (p listPosition, err error) {
	if text == "" {
		return p, nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	switch {
	case err != nil || len(b) <= 16:
		return p, fmt.Errorf("%w: the cursor %q is not one of a list", api.ErrInvalid, text)
	case binary.BigEndian.Uint64(b) != l.hash:
		return p, fmt.Errorf("%w: the cursor belongs to a list with another filter; use the same filter for all pages", api.ErrInvalid)
	}
	return listPosition{time.Unix(0, int64(binary.BigEndian.Uint64(b[8:]))).UTC(), history.InstanceID(b[16:])}, nil
}

// Pages of lists.
const (
	listPage    = 100
	maxListPage = 1000
	// listBytes bounds a page with more than one item. Most gRPC clients take no message above 4 MiB.
	listBytes = 3 << 20
	// listItemBytes is about the most that the IDs, names and times of an item take.
	listItemBytes = 1200
)

// pageLength returns how long a page may be, if the caller wants limit items.
func pageLength(limit int) int {
	if limit <= 0 {
		return listPage
	}
	return min(limit, maxListPage)
}

// partitions returns the partitions, if the node has a layout.
func (rs *Runs) partitions() ([]layout.Partition, error) {
	l := rs.layouts.Current()
	if l == nil {
		return nil, fmt.Errorf("%w: %w", rpc.ErrUnavailable, rpc.ErrNotReady)
	}
	return l.Partitions, nil
}

// prepareFilter spells the release of a filter as the records do.
func prepareFilter(f *history.Filter) error {
	if f.Release == "" {
		return nil
	}
	name := history.ReleaseName(f.Release)
	if name == "" {
		return fmt.Errorf("%w: the filter has the release %.40q, which is no name", api.ErrInvalid, f.Release)
	}
	f.Release = name
	return nil
}

// filterHash tells lists apart. Times do not count: somebody who lists the last two hours sends other
// times with each page.
func filterHash(hub history.TaskHub, f history.Filter) uint64 {
	f.Created, f.Changed, f.Completed = history.Period{}, history.Period{}, history.Period{}
	b, err := jobs.FilterJSON(hub, f)
	if err != nil {
		panic(fmt.Sprintf("encode a filter: %v", err)) // it has only texts and numbers
	}
	return xxhash.Sum64(b)
}

// listForTrees implements [family.Trees].List.
func (rs *Runs) listForTrees(ctx context.Context, hub history.TaskHub, filter history.Filter, cursor string) (family.Page, error) {
	list, err := rs.Instances(ctx, InstancesQuery{Hub: hub, Filter: filter, Cursor: cursor, Limit: maxListPage})
	return family.Page{Instances: list.Instances, Cursor: list.Cursor, Incomplete: list.Incomplete}, err
}

// listBelow is [family.Trees].ListBelow.
func (rs *Runs) listBelow(ctx context.Context, of api.InstanceRef, created history.Period, cursor string) (family.Page, error) {
	if rs.layouts.FormatLevel() < history.UnhandledLevel { // no run knows its ancestors, and older leaders would list all runs
		return family.Page{}, nil
	}
	list, err := rs.Instances(ctx, InstancesQuery{Hub: of.Hub, Filter: history.Filter{Created: created}, Cursor: cursor, Limit: maxListPage, below: of.ID})
	return family.Page{Instances: list.Instances, Cursor: list.Cursor}, err
}
