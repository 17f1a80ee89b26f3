package backup

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/layout"
	"github.com/reprise-run/reprise/internal/storeretry"
)

// Verify reads a whole backup and checks it: the checksums, the order of the rows, and that nothing
// is missing. id is as for [Restore]. If the error is a *[DamagedError], it has also
// looked for an older backup that is intact. progress may be nil. An encrypted backup needs [WithIdentities].
func Verify(ctx context.Context, in Store, id string, progress func(Progress)) (Backup, error) {
	s := storage{in}
	ctx, progress = withRetries(ctx, progress, false)
	e, older, err := s.find(ctx, id)
	if err != nil {
		return Backup{}, err
	}
	b, err := s.verify(ctx, e, progress)
	if err != nil {
		return Backup{}, s.adviseOn(ctx, err, e.cluster, older, progress)
	}
	return b, nil
}

func (s storage) verify(ctx context.Context, e entry, progress func(Progress)) (Backup, error) {
	a, err := s.open(ctx, e)
	if err != nil {
		return Backup{}, err
	}
	t := a.tracker(progress)
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(2 * runtime.GOMAXPROCS(0))
	for _, p := range a.Partitions {
		all.Go(func() error { return a.rows(ctx, p.ID, t, func(_, _ []byte) error { return nil }) })
	}
	return a.summary(), all.Wait()
}

func (a *archive) tracker(report func(Progress)) *tracker {
	t := &tracker{report: report}
	t.change(func(now *Progress) { now.Of, now.Expected = len(a.Partitions), a.summary().Bytes })
	return t
}

// adviseOn completes the error of a damaged backup with the newest older one that is intact. It drops
// the texts of callers around the error, because they are older.
func (s storage) adviseOn(ctx context.Context, err error, cluster string, older []entry, progress func(Progress)) error {
	var damage *DamagedError
	if !errors.As(err, &damage) {
		return err
	}
	for _, e := range older {
		if e.cluster != cluster {
			continue
		}
		if _, err := s.verify(ctx, e, progress); err == nil {
			damage.Intact = e.id
			break
		} else if errors.Is(err, storeretry.ErrGaveUp) { // each older one would take as long
			return fmt.Errorf("%w, as far as they could be read: %w", damage, err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return damage
}

// Restore makes the data directory of the first node of a new cluster from a backup; see
// [cluster.Restore]. id is that of a backup, or that of a cluster for its newest backup. It can be empty if the store has
// only one cluster; otherwise the error is [ErrAmbiguous].
//
// It refuses a damaged backup, and then says which older one is intact. It refuses to.StillFrozen with [ErrNotFrozen] if
// this backup or a later one shows the cluster at work. progress may be nil. An encrypted backup needs [WithIdentities].
func Restore(ctx context.Context, from Store, id string, to cluster.RestoreConfig, progress func(Progress)) (Backup, cluster.Restored, error) {
	ctx, progress = withRetries(ctx, progress, false)
	if to.StillFrozen {
		e, _, err := storage{from}.find(ctx, id)
		if err == nil {
			id, err = e.id, storage{from}.checkFrozen(ctx, e)
		}
		if err != nil {
			return Backup{}, cluster.Restored{}, err
		}
	}
	return restore(ctx, from, id, progress, func(source cluster.RestoreSource) (cluster.Restored, error) {
		return cluster.Restore(ctx, to, source)
	})
}

// checkFrozen checks that a backup and all later ones of its cluster are of a frozen cluster. It reads no
// other descriptions, because one that is out of reach must not prevent a restore.
func (s storage) checkFrozen(ctx context.Context, since entry) error {
	all, err := s.entries(ctx, since.cluster)
	for _, e := range slices.Backward(all) {
		if e.id < since.id {
			continue
		}
		switch m, err := s.load(ctx, e); {
		case unusable(err) || errors.Is(err, ErrNoBackup): // it shows nothing
		case err != nil:
			return err
		case !m.summary().Frozen:
			return fmt.Errorf("%w: backup %s shows it at work; restore without --still-frozen", ErrNotFrozen, e.id)
		}
	}
	return err
}

func restore(ctx context.Context, from Store, id string, progress func(Progress), build func(cluster.RestoreSource) (cluster.Restored, error)) (Backup, cluster.Restored, error) {
	s := storage{from}
	e, older, err := s.find(ctx, id)
	if err != nil {
		return Backup{}, cluster.Restored{}, err
	}
	var made cluster.Restored
	a, err := s.open(ctx, e)
	if err == nil {
		t := a.tracker(progress)
		made, err = build(cluster.RestoreSource{
			Cluster:     e.cluster,
			Time:        a.Time,
			FormatLevel: a.FormatLevel,
			Settings:    a.Settings,
			Partitions:  a.cutPartitions(),
			Rows: func(ctx context.Context, partition uint32, row func(key, value []byte) error) error {
				return a.rows(ctx, partition, t, row)
			},
			Dealt: func(rows, of uint64) { t.change(func(now *Progress) { now.Dealt, now.ToDeal = rows, of }) },
		})
	}
	if err != nil {
		return Backup{}, cluster.Restored{}, s.adviseOn(ctx, err, e.cluster, older, progress)
	}
	return a.summary(), made, nil
}

func (m *manifest) cutPartitions() []cluster.CutPartition {
	var all []cluster.CutPartition
	for _, p := range m.Partitions {
		to := cluster.CutPartition{ID: p.ID, Epoch: p.Epoch}
		for _, s := range p.Slots {
			to.Slots = append(to.Slots, layout.SlotRange{First: history.Slot(s.First), Last: history.Slot(s.Last)})
		}
		all = append(all, to)
	}
	return all
}
