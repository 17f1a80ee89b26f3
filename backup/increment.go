package backup

import (
	"context"
	"errors"
	"slices"

	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/internal/rowpage"
)

const (
	// maxIncrements bounds the layers that a restore merges. It is about a day of backups every five minutes.
	maxIncrements = 320
	// rangeRows is how many rows a deleted range counts for. Partitions delete fewer ones one by one.
	rangeRows = 64
)

// errNoIncrement: the partition must be copied whole.
var errNoIncrement = errors.New("no increment")

// copyPartition copies the changes of a partition since the last backup, or else its pages.
func (c *copier) copyPartition(ctx context.Context, d *draft, cut client.Cut, p client.CutPartition) (manifestPartition, error) {
	to := manifestPartition{ID: p.ID, Slots: p.Slots, Epoch: p.Epoch, Position: p.Position}
	if old, ok := c.continuable(p); ok {
		p.Since, to.Deleted = old.Position, old.Deleted
		pages, err := c.copyPages(ctx, cut, p, func(page client.BackupPage) error {
			if !page.Changes {
				return errNoIncrement
			}
			deleted, err := deletedIn(page.Rows)
			// Deletions are small, but the backup would go on holding the rows.
			if to.Deleted += deleted; err == nil && to.Deleted > old.Rows/2 {
				return errNoIncrement
			}
			return err
		})
		if err == nil {
			layers := d.carry(c.base, old.layers())
			to.layer, to.Increments = layers[0], append(layers[1:], d.layerOf(pages))
			rows, bytes := old.total()
			c.change(func(now *Progress) { now.Rows, now.Bytes = now.Rows+rows, now.Bytes+bytes })
		}
		if !errors.Is(err, errNoIncrement) {
			return to, err
		}
		p.Since, to.Deleted = nil, 0
	}
	pages, err := c.copyPages(ctx, cut, p, func(client.BackupPage) error { return nil })
	to.layer = d.layerOf(pages)
	return to, err
}

// continuable returns a partition of the last backup, if an increment should be added to it.
func (r *run) continuable(p client.CutPartition) (old manifestPartition, ok bool) {
	i := slices.IndexFunc(r.base.Partitions, func(old manifestPartition) bool { return old.ID == p.ID })
	if i < 0 || len(p.Position) == 0 {
		return old, false
	}
	old = r.base.Partitions[i]
	for _, l := range old.layers() {
		for _, s := range l.Pages {
			if !r.usable[r.base.Packs[s.pack()]] {
				return old, false
			}
		}
	}
	// The limit differs, so that not all partitions are copied whole by the same backup.
	_, bytes := old.total()
	return old, len(old.Position) > 0 && len(old.Increments) < maxIncrements-i && bytes-old.Bytes <= old.Bytes/2
}

// deletedIn returns about how many rows a page of changes deletes.
func deletedIn(page []byte) (rows uint64, err error) {
	err = rowpage.Each(page, func(key, value []byte) error {
		c, err := rowpage.ChangeOf(key, value)
		switch {
		case len(c.End) > 0:
			rows += rangeRows
		case c.Value == nil:
			rows++
		}
		return err
	})
	return rows, err
}
