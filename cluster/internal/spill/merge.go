package spill

import (
	"bytes"
	"cmp"
	"context"
	"slices"
)

// rowsPerLook is after how many rows a merge looks whether its context has ended.
const rowsPerLook = 1024

// Merge calls row with the rows of a group in the order of their keys, and deletes their files. The slices are valid
// only during the call. All writers must be closed.
func (d *Dir) Merge(ctx context.Context, group uint32, row func(key, value []byte) error) error {
	d.mu.Lock()
	runs := d.runs[group]
	delete(d.runs, group)
	d.mu.Unlock()
	for len(runs) > d.fanIn {
		slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.rows, b.rows) }) // the long ones are read once
		w, err := d.create()
		if err != nil {
			return err
		}
		n := min(d.fanIn, len(runs)-d.fanIn+1)
		if err := cmp.Or(d.merge(ctx, runs[:n], w.add), w.close()); err != nil {
			return err
		}
		runs = append(runs[n:], w.run)
	}
	return d.merge(ctx, runs, row)
}

func (d *Dir) merge(ctx context.Context, runs []run, row func(key, value []byte) error) (err error) {
	var heads []*runReader // in the order of their present rows
	for _, file := range runs {
		r, failed := d.open(file)
		if failed != nil {
			return failed
		}
		defer func() { err = cmp.Or(err, diskError(r.file.Close()), diskError(d.fs.Remove(r.path))) }()
		if heads, err = advance(slices.Insert(heads, 0, r)); err != nil {
			return err
		}
	}
	for n := 0; len(heads) > 0; n++ {
		if n%rowsPerLook == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if err := row(heads[0].key, heads[0].value); err != nil {
			return err
		}
		if heads, err = advance(heads); err != nil {
			return err
		}
	}
	return nil
}

// advance reads the next row of the first reader, and moves the reader to its place. Usually it stays in front.
func advance(heads []*runReader) ([]*runReader, error) {
	r, others := heads[0], heads[1:]
	if more, err := r.next(); !more {
		return others, err
	}
	if len(others) > 0 && bytes.Compare(r.key, others[0].key) > 0 {
		at, _ := slices.BinarySearchFunc(others, r.key, func(other *runReader, key []byte) int { return bytes.Compare(other.key, key) })
		copy(heads, others[:at])
		heads[at] = r
	}
	return heads, nil
}
