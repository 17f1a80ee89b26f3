package batchops

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/manage/family"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/builtin"
)

// The bounds of a page of items. It has one item at least, however large.
const (
	defaultItems = 100
	maxItems     = 1000
	maxPageBytes = 1 << 20
	maxPageParts = 50
)

// cursor is a place among the items of a run. Batches and their parts are in the order of lists.
type cursor struct {
	Batch history.InstanceID
	Part  history.ListPosition
	From  int32 // the first decision of the next item
	// Counted is how many failed items the batch had before its first page, and Unseen how many of them no page has had.
	Counted, Unseen int64
}

func (c cursor) String() string {
	data, _ := json.Marshal(c) // it has only texts, numbers and the time of a start
	return base64.RawURLEncoding.EncodeToString(data)
}

func parseCursor(text string) (c cursor, err error) {
	if text == "" {
		return c, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || json.Unmarshal(data, &c) != nil || c.Batch == "" {
		return c, fmt.Errorf("%w: the cursor is not one of a list of items", api.ErrInvalid)
	}
	return c, nil
}

// FailedItems returns a page of the failed items in the batches of a run.
func (r Reader) FailedItems(ctx context.Context, in api.Instance, p api.FailedItemsParams) (page api.FailedItems, _ error) {
	from, err := parseCursor(p.Cursor)
	if err != nil {
		return page, err
	}
	if p.Limit < 0 {
		return page, fmt.Errorf("%w: a page of %d items", api.ErrInvalid, p.Limit)
	}
	all, err := r.find(ctx, in)
	if err != nil {
		return page, err
	}
	if len(all) == 0 {
		return page, noBatch(in.Ref.ID)
	}
	if from.Batch != "" {
		i := slices.IndexFunc(all, func(b *api.Instance) bool { return b.Ref.ID == from.Batch })
		if i < 0 {
			return page, fmt.Errorf("%w: the batch of the cursor is gone; begin with the first page", api.ErrInvalid)
		}
		all = all[i:]
	}
	f := pageFiller{Reader: r, retrying: p.Retrying, limit: min(cmp.Or(p.Limit, defaultItems), maxItems)}
	f.page.Items = []api.FailedItem{}
	for _, b := range slices.DeleteFunc(all, isCompleted) {
		if from.Batch != b.Ref.ID {
			from = cursor{Batch: b.Ref.ID}
		}
		if err := f.add(ctx, b.Ref, from); family.UnlessGone(err) != nil || f.page.Cursor != "" {
			return f.page, err
		}
	}
	return f.page, nil
}

// pageFiller makes one page of items.
type pageFiller struct {
	Reader
	retrying            bool
	limit, bytes, parts int
	page                api.FailedItems
}

// add adds the items of a batch. It sets the cursor if the page is full.
func (f *pageFiller) add(ctx context.Context, ref api.InstanceRef, from cursor) error {
	at := from
	b, err := f.readCounts(ctx, ref)
	if err != nil {
		return err
	}
	if from.Part.ID == "" && !f.retrying {
		at.Counted, at.Unseen = b.Failed, b.Failed
	}
	for part, err := range f.partsFrom(ctx, ref, from.Part, !f.retrying) {
		if err != nil {
			return err
		}
		if at.Part, at.From = positionOf(part), 0; at.Part.ID == from.Part.ID {
			at.From = from.From
		}
		if f.parts++; f.parts > maxPageParts {
			f.page.Cursor = at.String()
			return nil
		}
		var items []*item
		if wasStopped(part.Status) { // the counts of the batch may lack these items
			at.Unseen = 0
			items, err = f.leftBy(ctx, part, b.outlives(part))
		} else {
			items, err = f.itemsOf(ctx, part.Ref, f.retrying)
		}
		if family.UnlessGone(err) != nil {
			return fmt.Errorf("read the part %q: %w", part.Ref.ID, err)
		}
		for _, it := range items {
			if it.first < at.From {
				continue
			}
			if f.bytes += len(it.Input) + it.Failure.Bytes(); len(f.page.Items) == f.limit || len(f.page.Items) > 0 && f.bytes > maxPageBytes {
				at.From = it.first
				f.page.Cursor = at.String()
				return nil
			}
			it.Batch, at.Unseen = ref.ID, at.Unseen-1
			f.page.Items = append(f.page.Items, it.FailedItem)
		}
	}
	if at.Unseen <= 0 {
		return nil
	}
	gone, err := f.stillCounts(ctx, ref, at.Counted)
	if gone {
		f.page.Gone += at.Unseen
	}
	return err
}

// stillCounts reports whether a batch has at least n failed items for sure. Its count is too high while it retries some.
func (r Reader) stillCounts(ctx context.Context, ref api.InstanceRef, n int64) (bool, error) {
	b, err := r.read(ctx, ref)
	if err != nil || b.Failed < n {
		return false, err
	}
	for _, part := range b.parts {
		if rewound, err := r.wasRewound(ctx, part); rewound || err != nil {
			return false, err
		}
	}
	hasNews := func(c history.Cause) bool { // the outcome of a part is on its way
		isOpen := func(p openPart) bool { return string(p.Ref.ID) == c.Target }
		return c.Kind == history.WaitsForTurn || c.Kind == history.WaitsForCode || c.Kind == history.WaitsForChild && c.More == 0 && !slices.ContainsFunc(b.parts, isOpen)
	}
	return !slices.ContainsFunc(b.run.Causes, hasNews), nil
}

// countGone returns how many failed items of a batch are in parts that were deleted. It gives up on a long list.
func (r Reader) countGone(ctx context.Context, b batch) (int64, error) {
	const maxPages = 4
	p := api.FailedItemsParams{Limit: maxItems}
	for i := 0; i < maxPages && b.Failed > 0; i++ {
		page, err := r.FailedItems(ctx, b.run, p)
		if p.Cursor = page.Cursor; err != nil || p.Cursor == "" {
			return page.Gone, err
		}
	}
	return 0, nil
}

func noBatch(id history.InstanceID) error {
	return &api.Error{Code: api.CodeNotFound, Message: fmt.Sprintf("%q has no batch", id), Err: api.ErrNotFound}
}

func positionOf(in *api.Instance) history.ListPosition {
	return history.ListPosition{Created: in.Created, ID: in.Ref.ID}
}

// partsFrom yields the open parts of a batch, and with ended also the others that have not completed. A zero position is the first.
func (r Reader) partsFrom(ctx context.Context, batch api.InstanceRef, from history.ListPosition, ended bool) iter.Seq2[*api.Instance, error] {
	filter := history.Filter{Parent: batch.ID, Name: builtin.AllParts, Status: []history.Status{history.Running, history.Suspended}}
	if ended {
		filter.Status = append(filter.Status, history.Pending, history.Failed, history.Canceled, history.Terminated)
	}
	if from.ID != "" {
		filter.Created.To = from.Created.Add(time.Millisecond)
	}
	return func(yield func(*api.Instance, error) bool) {
		for cursor, more := "", true; more; more = cursor != "" {
			page, err := r.Trees.List(ctx, batch.Hub, filter, cursor)
			if err != nil {
				yield(nil, fmt.Errorf("list the parts of the batch %q: %w", batch.ID, err))
				return
			}
			for _, in := range page.Instances {
				if (from.ID == "" || positionOf(in).Compare(from) >= 0) && !yield(in, nil) {
					return
				}
			}
			cursor = page.Cursor
		}
	}
}

// item is one that is not done. Its failure is nil while a try is open.
type item struct {
	api.FailedItem
	first    int32 // its first decision
	canceled bool  // by its part
}

// itemsOf returns the items of a part that have failed, or else those that are being retried.
func (r Reader) itemsOf(ctx context.Context, part api.InstanceRef, retrying bool) ([]*item, error) {
	if !retrying {
		t, err := r.readTries(ctx, part)
		return slices.DeleteFunc(t.unfinished(), func(it *item) bool { return it.Failure == nil || it.canceled }), err
	}
	in, err := r.Trees.Status(ctx, api.StatusRequest{Instance: part})
	if err != nil {
		return nil, err
	}
	open, err := r.openItems(ctx, in)
	if open = slices.DeleteFunc(open, func(o openItem) bool { return len(o.failing) == 0 }); err != nil || len(open) == 0 {
		return nil, err
	}
	t, err := r.readTries(ctx, part)
	return slices.DeleteFunc(t.unfinished(), func(it *item) bool {
		i := slices.IndexFunc(open, func(o openItem) bool { return o.task == it.Task })
		if i >= 0 {
			c := open[i].failing[0]
			it.Failure, it.Time, it.Attempt = &history.Failure{Message: c.LastFailure}, c.Since.UTC(), c.Attempt
		}
		return i < 0
	}), err
}

// readTries reads the history of a part.
func (r Reader) readTries(ctx context.Context, part api.InstanceRef) (tries, error) {
	for {
		t := tries{part: part.ID, byKey: make(map[string]*item), keys: make(map[int32]string)}
		for req := (api.HistoryRequest{Instance: part}); ; {
			page, err := r.Trees.History(ctx, req)
			if err != nil {
				return tries{}, err
			}
			if req.FromEpisode > 0 && page.Execution != t.execution { // it was rewound meanwhile
				break
			}
			t.execution = page.Execution
			for _, e := range page.Events {
				t.note(e)
			}
			if req.FromEpisode = page.NextEpisode; page.NextEpisode == 0 {
				return t, nil
			}
		}
	}
}

// tries follows the items through the history of a part.
type tries struct {
	part      history.InstanceID
	execution history.ExecutionID
	byKey     map[string]*item
	keys      map[int32]string // by decision
	// begun counts the items that have had a try, and untold those that were done after the last report to the batch.
	begun, untold int
	reported      bool
}

// unfinished returns the items that have begun and are not done, in the order of their starts.
func (t *tries) unfinished() []*item {
	return slices.SortedFunc(maps.Values(t.byKey), func(a, b *item) int { return cmp.Compare(a.first, b.first) })
}

func (t *tries) note(e history.Event) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		t.start(e.ID, cmp.Or(b.Key.String(), fmt.Sprint(e.ID)), api.FailedItem{Name: b.Name, Input: api.Value(b.Input)})
	case *history.SubOrchestrationInstanceCreated:
		t.start(e.ID, string(b.Instance), api.FailedItem{Name: b.Name, Child: b.Instance, Input: api.Value(b.Input)})
	case *history.TaskCompleted:
		t.complete(b.TaskID)
	case *history.SubOrchestrationInstanceCompleted:
		t.complete(b.TaskID)
	case *history.EventSent:
		t.reported, t.untold = true, 0
	case *history.TimerCreated:
		if !b.FireAt.After(e.Time) { // the part fails after this timer, with a report
			t.reported, t.untold = true, 0
		}
	case *history.TaskFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.SubOrchestrationInstanceFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.TaskCancelRequested:
		t.cancel(b.TaskID)
	case *history.TaskCanceled:
		t.cancel(b.TaskID)
	case *history.SubOrchestrationInstanceCanceled:
		t.cancel(b.TaskID)
	}
}

func (t *tries) start(task int32, key string, first api.FailedItem) {
	if t.keys[task] = key; t.byKey[key] == nil {
		t.byKey[key] = &item{FailedItem: first, first: task}
		t.begun++
	}
	it := t.byKey[key]
	it.Part, it.Task, it.Failure, it.canceled = t.part, task, nil, false
}

func (t *tries) complete(task int32) {
	delete(t.byKey, t.keys[task])
	t.untold++
}

func (t *tries) fail(task int32, f *history.Failure, at time.Time) {
	if it := t.byKey[t.keys[task]]; it != nil {
		it.Failure, it.Time = cmp.Or(f, &history.Failure{}), at.UTC()
	}
}

func (t *tries) cancel(task int32) {
	if it := t.byKey[t.keys[task]]; it != nil {
		it.canceled = true
	}
}
