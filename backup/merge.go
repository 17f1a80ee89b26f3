package backup

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/reprise-run/reprise/internal/rowpage"
)

// cursor is at a row of a layer. It checks each page before it uses it.
type cursor struct {
	rowpage.Change // Key is nil at the end
	pages          pageReader
	partition      uint32
	level          int   // 0: the first layer; then the increments
	want           layer // what the manifest says
	progress       *tracker

	rest        []byte // of the page
	rows, bytes uint64 // so far
	dropped     bool   // Value is in the last page, which is no longer in memory
	hidden      []byte // later layers have deleted the rows before this key
}

// merge calls row for the rows that result from the layers of a partition.
func merge(ctx context.Context, layers []*cursor, row func(key, value []byte) error) error {
	var queue []*cursor // the last one has the lowest key, from the newest layer that has it
	order := func(a, b *cursor) int { return cmp.Or(bytes.Compare(b.Key, a.Key), a.level-b.level) }
	advance := func(c *cursor) error {
		if err := c.next(ctx); err != nil || c.Key == nil {
			return err
		}
		i := len(queue)
		if i > 0 && order(queue[i-1], c) > 0 {
			i, _ = slices.BinarySearchFunc(queue, c, order)
			c.wait()
		}
		queue = slices.Insert(queue, i, c)
		return nil
	}
	for _, c := range layers {
		if err := advance(c); err != nil {
			return err
		}
		c.wait()
	}
	for last := []byte(nil); len(queue) > 0; {
		c := queue[len(queue)-1]
		queue = queue[:len(queue)-1]
		if len(c.End) > 0 {
			end := bytes.Clone(c.End)
			for _, earlier := range layers[:c.level] {
				if bytes.Compare(earlier.hidden, end) < 0 {
					earlier.hidden = end
				}
			}
		}
		if c.Value != nil && !bytes.Equal(c.Key, last) && bytes.Compare(c.Key, c.hidden) >= 0 {
			if err := c.reload(ctx); err != nil {
				return err
			}
			if err := row(c.Key, c.Value); err != nil {
				return err
			}
		}
		last = append(last[:0], c.Key...)
		if err := advance(c); err != nil {
			return err
		}
	}
	return nil
}

// next moves to the next row.
func (c *cursor) next(ctx context.Context) (err error) {
	for len(c.rest) == 0 {
		if c.rest, err = c.pages.next(ctx); err != nil {
			return err
		}
		if c.rest == nil {
			if c.Change = (rowpage.Change{}); c.rows != c.want.Rows || c.bytes != c.want.Bytes {
				return fmt.Errorf("%w: it has %d rows, not %d", ErrDamaged, c.rows, c.want.Rows)
			}
			return nil
		}
		count, _, err := checkPage(c.partition, c.Key, c.rest)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrDamaged, err)
		}
		rows, size := uint64(count), uint64(len(c.rest))
		c.rows, c.bytes = c.rows+rows, c.bytes+size
		c.progress.change(func(now *Progress) { now.Rows, now.Bytes = now.Rows+rows, now.Bytes+size })
	}
	return c.take(c.rest)
}

// take moves to the first of some rows.
func (c *cursor) take(rows []byte) (err error) {
	c.dropped = false
	if c.Key, c.Value, c.rest, err = rowpage.First(rows); err == nil && c.level > 0 {
		c.Change, err = rowpage.ChangeOf(c.Key, c.Value)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return nil
}

// wait drops a value that exceeds the memory of an increment, because hundreds of them may wait with one.
func (c *cursor) wait() {
	if c.level > 0 && int64(len(c.Value)) > c.pages.ahead && c.pages.last.Rows == 1 {
		c.Change, c.rest, c.dropped = rowpage.Change{Key: bytes.Clone(c.Key), End: bytes.Clone(c.End), Value: []byte{}}, nil, true
	}
}

// reload reads a dropped value again.
func (c *cursor) reload(ctx context.Context) error {
	if !c.dropped {
		return nil
	}
	again := pageReader{archive: c.pages.archive, pack: c.pages.last.pack, from: c.pages.last.index, to: c.pages.last.index + 1}
	rows, err := again.next(ctx)
	if err != nil {
		return err
	}
	return c.take(rows)
}
