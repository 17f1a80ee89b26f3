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
}

func (c cursor) String() string {
	data, _ := json.Marshal(c) // it has only texts, a number and the time of a start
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
	refs, _, err := r.find(ctx, in)
	if err != nil {
		return page, err
	}
	if len(refs) == 0 {
		return page, noBatch(in.Ref.ID)
	}
	if from.Batch != "" {
		i := slices.IndexFunc(refs, func(ref api.InstanceRef) bool { return ref.ID == from.Batch })
		if i < 0 {
			return page, fmt.Errorf("%w: the batch of the cursor is gone; begin with the first page", api.ErrInvalid)
		}
		refs = refs[i:]
	}
	page.Items = []api.FailedItem{}
	limit, bytes, parts := min(cmp.Or(p.Limit, defaultItems), maxItems), 0, 0
	for _, ref := range refs {
		for part, err := range r.partsFrom(ctx, ref, from.Part, !p.Retrying) {
			if err != nil {
				return page, err
			}
			at := cursor{Batch: ref.ID, Part: positionOf(part)}
			if at.Part.ID == from.Part.ID {
				at.From = from.From
			}
			if parts++; parts > maxPageParts {
				page.Cursor = at.String()
				return page, nil
			}
			items, err := r.itemsOf(ctx, part.Ref, p.Retrying)
			if family.UnlessGone(err) != nil {
				return page, fmt.Errorf("read the part %q: %w", part.Ref.ID, err)
			}
			for _, it := range items {
				if it.first < at.From {
					continue
				}
				if bytes += len(it.Input) + it.Failure.Bytes(); len(page.Items) == limit || len(page.Items) > 0 && bytes > maxPageBytes {
					at.From = it.first
					page.Cursor = at.String()
					return page, nil
				}
				it.Batch = ref.ID
				page.Items = append(page.Items, it.FailedItem)
			}
		}
		from = cursor{}
	}
	return page, nil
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
	canceled bool  // by its part, so that is no failure of its own
}

// itemsOf returns the items of a part that have failed, or else those that are being retried.
func (r Reader) itemsOf(ctx context.Context, part api.InstanceRef, retrying bool) ([]*item, error) {
	if !retrying {
		all, err := r.unfinished(ctx, part)
		return slices.DeleteFunc(all, func(it *item) bool { return it.Failure == nil }), err
	}
	in, err := r.Trees.Status(ctx, api.StatusRequest{Instance: part})
	if err != nil {
		return nil, err
	}
	open, err := r.openItems(ctx, in)
	if open = slices.DeleteFunc(open, func(o openItem) bool { return len(o.failing) == 0 }); err != nil || len(open) == 0 {
		return nil, err
	}
	all, err := r.unfinished(ctx, part)
	return slices.DeleteFunc(all, func(it *item) bool {
		i := slices.IndexFunc(open, func(o openItem) bool { return o.task == it.Task })
		if i >= 0 {
			c := open[i].failing[0]
			it.Failure, it.Time, it.Attempt = &history.Failure{Message: c.LastFailure}, c.Since.UTC(), c.Attempt
		}
		return i < 0
	}), err
}

// unfinished reads the history of a part, and returns the items that are not done, in the order of their starts.
func (r Reader) unfinished(ctx context.Context, part api.InstanceRef) ([]*item, error) {
	for {
		t := tries{part: part.ID, byKey: make(map[string]*item), keys: make(map[int32]string)}
		for req := (api.HistoryRequest{Instance: part}); ; {
			page, err := r.Trees.History(ctx, req)
			if err != nil {
				return nil, err
			}
			if req.FromEpisode > 0 && page.Execution != t.execution { // it was rewound meanwhile
				break
			}
			t.execution = page.Execution
			for _, e := range page.Events {
				t.note(e)
			}
			if req.FromEpisode = page.NextEpisode; page.NextEpisode == 0 {
				return slices.SortedFunc(maps.Values(t.byKey), func(a, b *item) int { return cmp.Compare(a.first, b.first) }), nil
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
}

func (t *tries) note(e history.Event) {
	switch b := e.Body.(type) {
	case *history.TaskScheduled:
		t.start(e.ID, cmp.Or(b.Key.String(), fmt.Sprint(e.ID)), api.FailedItem{Name: b.Name, Input: api.Value(b.Input)})
	case *history.SubOrchestrationInstanceCreated:
		t.start(e.ID, string(b.Instance), api.FailedItem{Name: b.Name, Child: b.Instance, Input: api.Value(b.Input)})
	case *history.TaskCompleted:
		delete(t.byKey, t.keys[b.TaskID])
	case *history.SubOrchestrationInstanceCompleted:
		delete(t.byKey, t.keys[b.TaskID])
	case *history.TaskFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.SubOrchestrationInstanceFailed:
		t.fail(b.TaskID, b.Failure, e.Time)
	case *history.TaskCanceled:
		t.cancel(b.TaskID)
	case *history.SubOrchestrationInstanceCanceled:
		t.cancel(b.TaskID)
	}
}

func (t *tries) start(task int32, key string, first api.FailedItem) {
	if t.keys[task] = key; t.byKey[key] == nil {
		t.byKey[key] = &item{FailedItem: first, first: task}
	}
	it := t.byKey[key]
	it.Part, it.Task, it.Failure, it.canceled = t.part, task, nil, false
}

func (t *tries) fail(task int32, f *history.Failure, at time.Time) {
	if it := t.byKey[t.keys[task]]; it != nil && !it.canceled {
		it.Failure, it.Time = cmp.Or(f, &history.Failure{}), at.UTC()
	}
}

func (t *tries) cancel(task int32) {
	if it := t.byKey[t.keys[task]]; it != nil {
		it.canceled = true
	}
}
