package leader

import (
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tagfilter"
	"github.com/reprise-run/reprise/partition"
)

// Instances lists orchestrations of the partition. The list has everything that was committed before
// the call.
func (l *Leader) Instances(ctx context.Context, req api.InstancesRequest) (page api.InstancesPage, err error) {
	if req.Limit <= 0 || req.Limit > maxPageEntities {
		req.Limit = maxPageEntities
	}
	page.Incomplete, err = l.searchWith(ctx, req.Hub, req.Filter, req.Payloads, func(s partition.Reader) (err error) {
		page.Instances = nil
		bytes := 0
		page.Next, err = partition.Search{
			Partition: l.loop.cfg.Partition, Hub: req.Hub, Filter: req.Filter, WithoutParts: req.WithoutParts, Below: req.Below, After: req.After, MaxRows: maxReads(req.Filter, history.NotGrouped),
		}.Find(s, func(addr partition.Address, rec *partition.Record) (bool, error) {
			if len(page.Instances) == req.Limit || bytes >= maxPageBytes || ctx.Err() != nil {
				return false, ctx.Err()
			}
			in, err := l.loop.readers.listed(s, addr, rec, req.Payloads)
			if err != nil {
				return false, err
			}
			page.Instances = append(page.Instances, in)
			bytes += in.Bytes()
			return true, nil
		})
		return err
	})
	return page, err
}

// CountInstances counts orchestrations of the partition, or a part of them if there are many.
func (l *Leader) CountInstances(ctx context.Context, req api.CountRequest) (a api.CountAnswer, err error) {
	if err := req.By.Validate(); err != nil {
		return a, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	a.Groups = make(map[string]int64)
	a.Incomplete, err = l.search(ctx, req.Hub, req.Filter, func(s partition.Reader) (err error) {
		a.Next, err = partition.Search{
			Partition: l.loop.cfg.Partition, Hub: req.Hub, Filter: req.Filter, WithoutParts: req.WithoutParts, After: req.After, MaxRows: maxReads(req.Filter, req.By),
		}.Count(s, req.By, func(group string, n int64) {
			if _, known := a.Groups[group]; known || len(a.Groups) <= maxGroups { // otherwise there will be an error
				a.Groups[group] += n
			}
		})
		return err
	})
	if err == nil {
		err = BoundGroups(a.Groups, req.By)
	}
	return a, err
}

// maxReads bounds how many orchestrations a request looks at. A failure costs more: it is in the history.
func maxReads(f history.Filter, by history.GroupBy) int {
	if f.Failure != "" || by == history.GroupByFailure {
		return maxPageReads / 10
	}
	return maxPageReads
}

// EndedInstances lists orchestrations of the partition by the time when they ended.
func (l *Leader) EndedInstances(ctx context.Context, req api.EndedRequest) (page api.EndedPage, err error) {
	if req.Limit <= 0 || req.Limit > maxPageEntities {
		req.Limit = maxPageEntities
	}
	page.Incomplete, err = l.search(ctx, req.Hub, history.Filter{}, func(s partition.Reader) error {
		after := partition.Ended{Address: partition.Address{ID: req.After.ID}, Completed: req.After.Completed}
		read, last := 0, req.After
		return partition.ReadEnded(s, l.loop.cfg.Partition, req.Hub, req.Completed.From, req.Completed.To, after, func(e partition.Ended) (bool, error) {
			if len(page.Instances) == req.Limit || read == maxPageReads {
				page.Next = last
				return false, nil
			}
			read++
			last = api.EndedInstance{ID: e.ID, Completed: e.Completed}
			if len(req.Status) == 0 || slices.Contains(req.Status, e.Status) {
				page.Instances = append(page.Instances, last)
			}
			return true, nil
		})
	})
	return page, err
}

// search calls fn with a snapshot of the state that has everything that was committed before. It
// reports whether the lists may lack orchestrations.
func (l *Leader) search(ctx context.Context, hub history.TaskHub, f history.Filter, fn func(partition.Reader) error) (incomplete bool, err error) {
	return l.searchWith(ctx, hub, f, false, fn)
}

// searchWith is search. If fn reads payloads, it waits for memory, and may call fn several times.
func (l *Leader) searchWith(ctx context.Context, hub history.TaskHub, f history.Filter, payloads bool, fn func(partition.Reader) error) (incomplete bool, err error) {
	if err := validateFilter(hub, f); err != nil {
		return false, err
	}
	if err := l.loop.readers.confirm(ctx); err != nil {
		return false, err
	}
	read := l.loop.readers.state.readSnapshot
	if payloads {
		read = func(fn func(partition.Reader) error) error { return l.loop.readers.snapshotWithin(ctx, fn) }
	}
	err = read(func(s partition.Reader) error {
		value, err := s.Get(partition.MetaKey(l.loop.cfg.Partition))
		if err != nil {
			return err
		}
		meta, err := partition.DecodeMeta(value)
		if err != nil {
			return err
		}
		incomplete = value != nil && !meta.Listed
		return fn(s)
	})
	return incomplete, err
}

func validateFilter(hub history.TaskHub, f history.Filter) error {
	if err := history.ValidateTaskHub(hub); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if f.Failure != "" && len(f.Status) > 0 && !slices.Contains(f.Status, history.Failed) {
		return fmt.Errorf("%w: the filter wants a failure, and only failed orchestrations have one; select no other status", api.ErrInvalid)
	}
	if _, err := tagfilter.Matcher(f.Where); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if f.WaitsFor == "" {
		return nil
	}
	if _, err := history.ParseWait(f.WaitsFor); err != nil {
		return fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	return nil
}

// listed describes an instance for a list, as [Leader.Status] does.
func (rd *readers) listed(s partition.Reader, addr partition.Address, rec *partition.Record, payloads bool) (*api.Instance, error) {
	return rd.withDetails(s, addr, api.InstanceRef{Hub: addr.Hub, ID: addr.ID}, rec,
		func(s partition.Reader, addr partition.Address, rec *partition.Record, in *api.Instance) error {
			return addPayloads(s, addr, rec, payloads, in)
		})
}
