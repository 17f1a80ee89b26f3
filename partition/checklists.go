package partition

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// checkLists compares the lists of instances, their counts and the index with the records.
func (c *checker) checkLists(r Reader) error {
	meta, err := readMeta(r, c.partition)
	if err != nil {
		return err
	}
	want, tallies := map[string]bool{}, map[string]Tally{} // a row that is false in want may be missing
	for _, path := range slices.Sorted(maps.Keys(c.instances)) {
		in := c.instances[path]
		if key, size := in.countedSize(); size != 0 {
			t := tallies[string(key)]
			t.Bytes += size
			tallies[string(key)] = t
		}
		if in.record == nil || in.record.Listing == NotListed {
			continue // without a record, other rows are a violation anyway
		}
		if in.record.Entity != nil {
			in.bad("is an entity and is listed")
			continue
		}
		if err := in.checkListing(r, want); err != nil {
			return err
		}
		if meta.Indexing {
			for _, t := range in.record.terms() {
				want[string(indexKey(in.addr, in.record, t))] = int(history.SlotOf(in.addr.Hub, in.addr.ID)) < meta.IndexedSlots
			}
		}
	}
	for _, t := range []Table{TableListed, TableWaits, TableEnded, TableIndex} {
		from, to := TableRange(c.partition, t)
		err := r.Scan(from, to, func(key, _ []byte) bool {
			if _, ok := want[string(key)]; !ok {
				c.bad("no instance belongs to %s", Describe(key, nil))
			}
			delete(want, string(key))
			if count := TallyKey(key); count != nil {
				t := tallies[string(count)]
				t.Rows++
				tallies[string(count)] = t
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	for _, key := range slices.Sorted(maps.Keys(want)) {
		if want[key] {
			c.bad("a list lacks %s", Describe([]byte(key), nil))
		}
	}
	if err := errors.Join(countMarks(r, c.partition, tallies), countBlobs(r, c.partition, tallies)); err != nil {
		return err
	}
	from, to := TableRange(c.partition, TableTallies)
	err = Scan(r, from, to, func(key, value []byte) (bool, error) {
		t, err := DecodeTally(value)
		if has := tallies[string(key)]; err == nil && (t != has || t == Tally{}) {
			c.bad("%s, but it should be %+v", Describe(key, value), has)
		}
		delete(tallies, string(key))
		return true, err
	})
	for _, key := range slices.Sorted(maps.Keys(tallies)) {
		c.bad("%+v are not counted in %s", tallies[key], Describe([]byte(key), nil))
	}
	return err
}

// checkListing adds the rows that the instance should have in the lists to want.
func (in *foundRows) checkListing(r Reader, want map[string]bool) error {
	rec := in.record
	if l := ListingOf(rec.ShownStatus(), rec.Listing.Stands()); l != rec.Listing {
		in.bad("is listed as %#x, and should be as %#x", rec.Listing, l)
	}
	key := listKey(in.addr, rec, rec.Listing)
	want[string(key)] = true
	if rec.Status.Ended() {
		want[string(endedKey(in.addr, rec))] = true
		value, err := r.Get(endedKey(in.addr, rec))
		if err != nil {
			return err
		}
		if value != nil && !slices.Equal(value, endedValue(rec)) {
			in.bad("is among the ended instances as %x, and should be as %x", value, endedValue(rec))
		}
	}
	if day := rec.checkDay(); day != rec.checks.value().listedDay {
		in.bad("has steps to check of %q, and is listed for %q", day, rec.checks.listedDay)
	} else if day != "" {
		want[string(waitKey(in.addr, rec, checkWait(day)))] = true
	}
	if rec.keepsUnread {
		if want[string(waitKey(in.addr, rec, unreadWait))] = true; !rec.HasUnread() {
			in.bad("stays for unread events, and has none")
		}
	}
	if !rec.Listing.Stands() {
		return nil
	}
	value, err := r.Get(key)
	if err != nil || value == nil {
		return err
	}
	said, err := decodeWaits(value)
	if err != nil {
		return fmt.Errorf("check the list of what %s waits for: %w", in.addr, err)
	}
	waits, err := ReadWaits(r, in.addr, rec)
	if err != nil {
		return err
	}
	if !slices.Equal(said, waits) {
		in.bad("waits for %v, and is listed for %v", waits, said)
	}
	for _, w := range said {
		want[string(waitKey(in.addr, rec, w))] = true
	}
	return nil
}

// countedSize returns what the instance counts as its size, and in which row.
func (in *foundRows) countedSize() (key []byte, size int64) {
	switch rec := in.record; {
	case rec == nil:
		return nil, 0
	case rec.Entity != nil:
		return statesKey(in.addr.Partition, in.addr.Hub), rec.Bytes
	case rec.Listing == NotListed:
		return nil, 0
	default:
		return TallyKey(listKey(in.addr, rec, rec.Listing)), rec.countedSize()
	}
}
