package state

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// Each list has one moving instance, which is older than that of the list before.
func TestEachListHasItsDepth(t *testing.T) {
	const lists = maxKnownTallies + 10
	row := func(i int) (partition.List, []byte) {
		l := partition.List{Hub: "h", Name: fmt.Sprint("n", i), Listing: partition.ListingOf(history.Running, false)}
		key, _ := partition.ListRange(1, l, history.ListPosition{Created: time.Unix(int64(1e9-i), 0), ID: "a"})
		return l, key
	}
	var v View
	v.TakeDepth()
	for i := range lists {
		_, key := row(i)
		v.tallies.wrote(key, 1)
	}
	for look := range 2 { // the entry is still open, so the second look needs the rows, too
		d, exact := v.TakeDepth(), 0
		for i := range lists {
			l, key := row(i)
			switch bytes.Compare(d.End(1, l), append(key, 0)) {
			case -1:
				t.Fatalf("look %d misses the row of list %d", look, i)
			case 0:
				exact++
			}
		}
		if exact < lists-20 || len(d.lists) > maxKnownTallies {
			t.Errorf("look %d ends at the last row in %d lists, and has %d positions", look, exact, len(d.lists))
		}
	}
}
