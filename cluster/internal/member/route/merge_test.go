package route

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestMerged: pages have everything once and in order, however short the pages of the parts are.
func TestMerged(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		parts := make([][]int, 1+rng.IntN(6))
		var want []int
		for n := range rng.IntN(120) {
			i := rng.IntN(len(parts)) * rng.IntN(2) // one part has more than the others
			parts[i] = append(parts[i], n)
			want = append(want, n)
		}
		idle := rng.IntN(3) == 0 // the parts often find nothing
		steps := make([]*rand.Rand, len(parts))
		for i := range steps {
			steps[i] = rand.New(rand.NewPCG(seed, uint64(i)))
		}
		m := Merged[int, int]{
			Parts: len(parts), Compare: cmp.Compare[int], Place: func(n int) int { return n }, Full: func(n int) bool { return n%17 == 0 },
			Read: func(i, after, limit int) (items []int, next *int, err error) {
				last := after
				for _, n := range parts[i] {
					switch {
					case n <= after:
						continue
					case len(items) == limit || last > after && steps[i].IntN(4) == 0:
						return items, &last, nil
					}
					last = n
					if !idle || n%3 == 0 {
						items = append(items, n)
					}
				}
				return items, nil, nil
			},
		}
		if idle {
			want = slices.DeleteFunc(want, func(n int) bool { return n%3 != 0 })
		}
		var got []int
		limit := 1 + rng.IntN(20)
		for after := -1; ; {
			page, next, err := m.Page(after, limit)
			if err != nil || len(page) > limit {
				t.Fatalf("seed %d: page of %d, at most %d; %v", seed, len(page), limit, err)
			}
			got = append(got, page...)
			if next == nil {
				break
			}
			if *next <= after {
				t.Fatalf("seed %d: the page after %d ends at %d", seed, after, *next)
			}
			after = *next
		}
		if !slices.Equal(got, want) {
			t.Fatalf("seed %d: got %v, want %v", seed, got, want)
		}
	}
}

// One partition may have all of the newest items, for example because it was the last to catch up.
func TestMergedFromOnePart(t *testing.T) {
	reads := 0
	m := Merged[int, int]{
		Parts: 12, Compare: func(a, b int) int { return a - b }, Place: func(n int) int { return n }, Full: func(int) bool { return false },
		Read: func(part, after, limit int) (items []int, next *int, err error) {
			if part != 0 {
				return nil, nil, nil
			}
			reads++
			for i := range limit {
				items = append(items, after+i+1)
			}
			return items, &items[limit-1], nil
		},
	}
	if items, _, err := m.Page(0, 50); err != nil || len(items) != 50 || reads > 2 {
		t.Errorf("%d items in %d reads, %v", len(items), reads, err)
	}
}
