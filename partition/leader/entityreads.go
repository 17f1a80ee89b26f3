package leader

import (
	"context"
	"fmt"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Bounds of one page.
const (
	maxPageEntities = 1000
	maxPageReads    = 10_000  // entities that are looked at
	maxPageBytes    = 1 << 20 // of states; the last one may exceed it
)

// Entity reads an entity. The answer is linearizable, and does not wait for operations.
func (l *Leader) Entity(ctx context.Context, req api.EntityStatusRequest) (api.Entity, error) {
	if err := validateEntity(req.Entity, api.RequestIdentity{}); err != nil {
		return api.Entity{}, err
	}
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.Entity{}, err
	}
	var e api.Entity
	err := l.loop.readers.snapshotWithin(ctx, func(s partition.Reader) (err error) {
		e, _, err = l.loop.readers.readEntity(s, partition.NewAddress(l.loop.cfg.Partition, req.Entity.Hub, req.Entity.ID), req.State)
		return err
	})
	if e.Backlog > 0 && l.loop.readers.disksFull() {
		e.Causes = append(e.Causes, fullDisks)
	}
	if e.Backlog > 0 && l.loop.readers.inFreeze.Load() {
		e.Causes = append([]history.Cause{frozenCluster}, e.Causes...)
	}
	if e.Backlog > 0 && l.loop.readers.paused() {
		e.Causes = append([]history.Cause{pausedCluster}, e.Causes...)
	}
	return e, err
}

// Entities lists entities of the partition. The list includes everything that was committed
// before the call.
func (l *Leader) Entities(ctx context.Context, req api.EntitiesRequest) (api.EntitiesPage, error) {
	if err := history.ValidateTaskHub(req.Hub); err != nil {
		return api.EntitiesPage{}, fmt.Errorf("%w: %w", api.ErrInvalid, err)
	}
	if req.Limit <= 0 || req.Limit > maxPageEntities {
		req.Limit = maxPageEntities
	}
	if err := l.loop.readers.confirm(ctx); err != nil {
		return api.EntitiesPage{}, err
	}
	var page api.EntitiesPage
	err := l.loop.readers.snapshotWithin(ctx, func(s partition.Reader) error {
		page = api.EntitiesPage{}
		bytes, read, last := 0, 0, history.InstanceID("")
		return partition.ListEntities(s, l.loop.cfg.Partition, req.Hub, req.Prefix, req.After, func(addr partition.Address) (bool, error) {
			if len(page.Entities) >= req.Limit || read >= maxPageReads || bytes >= maxPageBytes || ctx.Err() != nil {
				page.Next = last
				return false, ctx.Err()
			}
			e, found, err := l.loop.readers.readEntity(s, addr, req.State)
			if err != nil {
				return false, err
			}
			read++
			last = addr.ID
			if found && (e.Exists || req.Transient) && within(e.Modified, req.From, req.To) {
				page.Entities = append(page.Entities, e)
				bytes += len(e.State)
			}
			return true, nil
		})
	})
	return page, err
}

// readEntity reads an entity from the applied state. found says whether it has any rows.
func (rd *readers) readEntity(s partition.Reader, addr partition.Address, state bool) (e api.Entity, found bool, err error) {
	e.Ref = api.InstanceRef{Hub: addr.Hub, ID: addr.ID}
	rec, err := partition.ReadRecord(s, addr)
	if err != nil || rec == nil || rec.Entity == nil {
		return e, false, err
	}
	e.Exists, e.Modified, e.Backlog = rec.Entity.State != 0, rec.Entity.Modified, int(rec.Stored)
	if by := rec.Entity.LockedBy; by != nil {
		e.LockedBy, e.Section = by.Instance, by.TaskID
	}
	e.Causes = rd.entityCauses(addr, rec)
	if state {
		e.State, err = partition.ReadState(s, addr, rec)
	}
	return e, true, err
}

func within(t, from, to time.Time) bool {
	return (from.IsZero() || !t.Before(from)) && (to.IsZero() || t.Before(to))
}
