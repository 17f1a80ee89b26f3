package state

import (
	"bytes"
	"slices"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// position is a place in a list, as the end of a key.
type position []byte

// positionOf returns the position of a key in the list that has the given count.
func positionOf(key, count []byte) position { return key[len(count)-1:] }

// reach moves p down to another position, if that is deeper.
func (p *position) reach(to position) {
	if bytes.Compare(to, *p) > 0 {
		*p = append((*p)[:0], to...)
	}
}

// Depth has a position for each list. The lists of moving instances have few rows, and behind those the
// tombstones of all that have moved before. A reader that knows the depth of the last row need not pass them.
type Depth struct {
	lists  map[string]*position // by the key of the count; at most [maxKnownTallies]
	others position             // of all other lists
}

// of returns the position for the list that has the given count.
func (d *Depth) of(count []byte) *position {
	p := d.lists[string(count)]
	switch {
	case p != nil:
		return p
	case d.lists == nil || len(d.lists) >= maxKnownTallies:
		return &d.others
	}
	p = new(position)
	d.lists[string(count)] = p
	return p
}

// End returns the first key behind d in a list.
func (d *Depth) End(p uint32, l partition.List) []byte {
	prefix, _ := partition.ListRange(p, l, history.ListPosition{})
	return slices.Concat(prefix, *d.of(partition.TallyKey(prefix)), []byte{0})
}

// TakeDepth returns a depth behind which no list has a moving instance. The caller must then read all those lists, and
// call [View.KeepDepth] for the rows that it leaves.
func (v *View) TakeDepth() Depth {
	t := &v.tallies
	d := t.depth
	t.depth = Depth{lists: make(map[string]*position)}
	for key := range t.changed { // the caller may miss a list whose count is not written yet
		if count := []byte(key); partition.CountsMoving(count) {
			t.depth.of(count).reach(position(min(string(t.openDepth), string(*d.of(count)))))
		}
	}
	return d
}

// KeepDepth notes that there may be moving instances up to a key of a list.
func (v *View) KeepDepth(key []byte) {
	count := partition.TallyKey(key)
	v.tallies.depth.of(count).reach(positionOf(key, count))
}
