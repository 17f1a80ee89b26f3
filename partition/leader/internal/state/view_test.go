package state

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sort"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition"
)

// TestViewAgainstMap writes random rows through a view and compares every read with a plain
// map. The entries are applied some time later.
func TestViewAgainstMap(t *testing.T) {
	seed := dose.Seed(1)
	t.Logf("seed %d", seed)
	t.Run("rows that stay in memory", func(t *testing.T) { viewAgainstMap(t, partition.TableActivities, seed) })
	t.Run("rows behind a filter", func(t *testing.T) { viewAgainstMap(t, partition.TableInstances, seed) })
}

func viewAgainstMap(t *testing.T, of partition.Table, seed uint64) {
	rng := rand.New(rand.NewPCG(seed, 0))
	db := openState(t)
	defer func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}()
	v, open := NewView(db, 1, 0), &Writes{}
	want := map[string]string{}
	table, _ := partition.TableRange(1, of)
	key := func() string { return fmt.Sprintf("%s%02d", table, rng.IntN(40)) }
	var flight []*Writes
	for step := range 4000 {
		switch rng.IntN(10) {
		case 0:
			k, rest := key(), fmt.Sprint(step)
			v.SetPartsIn(open, []byte(k), []byte("head"), []byte(rest))
			want[k] = "head" + rest
		case 1, 2, 3:
			k, value := key(), fmt.Sprint(step)
			v.SetIn(open, []byte(k), []byte(value))
			want[k] = value
		case 4, 5:
			k := key()
			v.DeleteIn(open, []byte(k))
			delete(want, k)
		case 6:
			from, to := key(), key()
			if from >= to {
				continue
			}
			v.DeleteRangeIn(open, []byte(from), []byte(to))
			for k := range want {
				if k >= from && k < to {
					delete(want, k)
				}
			}
		case 7:
			flight = append(flight, open)
			open = &Writes{}
		default:
			if len(flight) == 0 {
				continue
			}
			e := flight[0]
			flight = flight[1:]
			b := db.NewBatch()
			if err := b.SetRepr(e.Batch.Repr()); err != nil {
				t.Fatal(err)
			}
			if err := db.Apply(b, pebble.NoSync); err != nil {
				t.Fatal(err)
			}
			if rng.IntN(2) == 0 { // the entry is applied, but the loop does not know it yet
				compare(t, &v, want, key(), key())
			}
			v.Forget(e)
		}
		compare(t, &v, want, key(), key())
	}
	for _, e := range append(flight, open) {
		v.Forget(e)
	}
	if len(v.rows) > 0 || len(v.deletedRanges) > 0 {
		t.Errorf("%d rows and %d ranges are left", len(v.rows), len(v.deletedRanges))
	}
}

func compare(t *testing.T, v *View, want map[string]string, from, to string) {
	t.Helper()
	value, err := v.Get([]byte(from))
	if w, ok := want[from]; err != nil || string(value) != w || (value != nil) != ok {
		t.Fatalf("%s is %q %v, want %q", from, value, err, w)
	}
	var got, expected []string
	err = v.Scan([]byte(from), []byte(to), func(key, value []byte) bool {
		got = append(got, string(key)+"="+string(value))
		return len(got) < 7
	})
	for k, w := range want {
		if k >= from && k < to {
			expected = append(expected, k+"="+w)
		}
	}
	sort.Strings(expected)
	expected = expected[:min(7, len(expected))]
	if strings.Join(got, " ") != strings.Join(expected, " ") || err != nil {
		t.Fatalf("%s to %s: %v %v, want %v", from, to, got, err, expected)
	}
}

// Each scan passes all room that the view has for unapplied rows, so a large entry must not leave any behind.
func TestViewShrinksAfterALargeEntry(t *testing.T) {
	live := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	v, large, next := NewView(nil, 1, 0), &Writes{}, &Writes{}
	table, _ := partition.TableRange(1, partition.TableKept)
	before := live()
	for i := range 100_000 {
		v.SetUncounted(large, fmt.Append(slices.Clip(table), i), []byte("large"))
	}
	key := fmt.Append(slices.Clip(table), 7)
	v.SetUncounted(next, key, []byte("next"))
	v.Forget(large)
	*large = Writes{}
	if left := live() - before; left > 2<<20 {
		t.Errorf("%d bytes are left", left)
	}
	if got := v.WrittenBy(next, string(key)); string(got) != "next" {
		t.Errorf("the row of the next entry is %q", got)
	}
}
