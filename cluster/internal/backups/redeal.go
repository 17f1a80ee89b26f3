package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/reprise-run/reprise/cluster/internal/member/local"
	"github.com/reprise-run/reprise/cluster/internal/spill"
	"github.com/reprise-run/reprise/partition"
	"github.com/reprise-run/reprise/raftlog"
)

const (
	// pilesDir has the rows of a backup on their way to other partitions. It is in the folder of the stores, which the
	// next restore deletes if this one is interrupted.
	pilesDir = "piles"
	// maxDealtAtOnce bounds the partitions that are read or written at the same time, and so the memory.
	maxDealtAtOnce = 16
	// rowsPerReport is after how many rows a new partition reports its progress.
	rowsPerReport = 8192
)

// redeal is a restore into another number of partitions; see [partition.Deal].
type redeal struct {
	*restore
	piles *spill.Dir
	ends  []*partition.LaneEnds // of the old partitions

	mu          sync.Mutex // protects the counts, and makes reports come one after the other
	dealt, rest uint64     // rows of the piles
}

// fillOthers makes the stores of the node, with other partitions than those of the backup.
func (r *restore) fillOthers(ctx context.Context, raftDir string) (err error) {
	d := &redeal{restore: r}
	if d.piles, err = spill.New(r.FS, r.FS.PathJoin(raftDir, pilesDir)); err != nil {
		return local.NotWritable(r.DataDir, err)
	}
	defer func() {
		// The piles have payloads. A crash must not bring them back, because no purge would find them.
		if failed := cmp.Or(d.piles.Remove(), local.SyncDir(r.FS, raftDir)); failed != nil && err == nil {
			err = local.NotWritable(r.DataDir, failed)
		}
	}()
	atOnce := min(2*runtime.GOMAXPROCS(0), maxDealtAtOnce)
	if err := d.dealAll(ctx, partition.NewDeal(r.old.PartitionOf, r.layout.PartitionOf), atOnce); err != nil {
		return err
	}
	d.rest = d.piles.Rows()
	// Rows have fences of any old partition, and workers remember epochs by the number of the partition.
	var epoch uint64
	for _, p := range r.source.Partitions {
		epoch = max(epoch, p.Epoch)
	}
	var parts []Partition
	for _, p := range r.layout.Partitions {
		parts = append(parts, Partition{ID: p.ID, Epoch: epoch})
	}
	return r.seed(ctx, raftDir, parts, atOnce, d.gather)
}

// dealAll reads the backup onto the piles.
func (d *redeal) dealAll(ctx context.Context, deal *partition.Deal, atOnce int) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(atOnce)
	for _, p := range d.source.Partitions {
		lanes := partition.NewLaneEnds(p.ID)
		d.ends = append(d.ends, lanes)
		all.Go(func() error { return d.deal(ctx, deal, p.ID, lanes) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return checkOneMoment(d.ends)
}

func (d *redeal) deal(ctx context.Context, deal *partition.Deal, id uint32, lanes *partition.LaneEnds) (err error) {
	if err := ctx.Err(); err != nil {
		return err
	}
	pile := d.piles.NewWriter()
	defer func() { err = cmp.Or(err, d.writeError(pile.Close())) }()
	dealer := deal.Dealer(id, pile)
	if err := d.partition(ctx, id, lanes, func(key, value []byte) error { return blameRow(dealer.Row(key, value)) }); err != nil {
		return err
	}
	return d.writeError(blameRow(dealer.Close()))
}

// blameRow marks an error of a dealer as that of a bad row, unless the disk is its cause.
func blameRow(err error) error {
	if err == nil || errors.Is(err, spill.ErrDisk) {
		return err
	}
	return local.Mark(err, raftlog.ErrBadRow)
}

// gather passes on the rows of a new partition.
func (d *redeal) gather(ctx context.Context, id uint32, row func(key, value []byte) error) error {
	g := partition.NewGatherer(id, d.ends, row)
	var rows uint64
	err := d.piles.Merge(ctx, id, func(key, value []byte) error {
		if rows++; rows == rowsPerReport {
			d.report(rows)
			rows = 0
		}
		return g.Row(key, value)
	})
	if err == nil {
		err = g.Close()
	}
	if err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("make partition %d: %w", id, d.writeError(err)))
	}
	d.report(rows)
	return nil
}

func (d *redeal) report(rows uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dealt, d.rest = d.dealt+rows, d.rest-rows
	if d.source.Dealt != nil && rows > 0 {
		d.source.Dealt(d.dealt, d.dealt+d.rest)
	}
}
