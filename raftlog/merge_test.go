package raftlog

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestMergedBatchesHaveTheSameEffect(t *testing.T) {
	for seed := range dose.Of[uint64](8, 40) {
		random := rand.New(rand.NewPCG(seed, 0))
		key := func() []byte { return fmt.Appendf(nil, "grp1%0*d", 1+random.IntN(10), random.IntN(200)) }
		var m merger
		var plain, merged pebble.Batch
		var errs []error
		for range 16 {
			var b pebble.Batch
			for range random.IntN(maxMergedRows / 4) {
				switch n := random.IntN(1000); {
				case n < 2 && seed%2 == 0:
					errs = append(errs, b.DeleteRange(key(), key(), nil))
				case n < 300:
					errs = append(errs, b.Delete(key(), nil))
				default:
					errs = append(errs, b.Set(key(), key(), nil))
				}
			}
			errs = append(errs, m.add(&merged, b.Repr()), plain.Apply(&b, nil))
		}
		if err := errors.Join(append(errs, m.flush(&merged))...); err != nil {
			t.Fatal(err)
		}
		if got, want := rowsAfter(t, &merged), rowsAfter(t, &plain); !maps.Equal(got, want) || merged.Count() >= plain.Count() {
			t.Fatalf("seed %d: %d writes leave %v; want fewer than %d that leave %v", seed, merged.Count(), got, plain.Count(), want)
		}
	}
}

// rowsAfter applies a batch to an empty map.
func rowsAfter(t *testing.T, b *pebble.Batch) map[string]string {
	rows := make(map[string]string)
	for r := b.Reader(); ; {
		kind, key, value, ok, err := r.Next()
		switch {
		case err != nil:
			t.Fatal(err)
		case !ok:
			return rows
		case kind == pebble.InternalKeyKindSet:
			rows[string(key)] = string(value)
		case kind == pebble.InternalKeyKindDelete:
			delete(rows, string(key))
		default:
			maps.DeleteFunc(rows, func(k, _ string) bool { return k >= string(key) && k < string(value) })
		}
	}
}
