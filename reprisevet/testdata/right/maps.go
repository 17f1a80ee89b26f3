package right

import (
	"maps"
	"slices"
	"sort"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/reprisevet/testdata/shop"
)

func sorted(o *reprise.Orchestration, m map[string]int) {
	var a, b, c []string
	for k := range m {
		a, b, c = append(a, k), append(b, k), append(c, k)
	}
	shop.Batch.Call(o, len(a))
	sort.Slice(a, func(i, j int) bool { return a[i] < a[j] })
	sort.Sort(sort.Reverse(sort.StringSlice(b)))
	c = sortedCopy(c)
	for _, k := range slices.Concat(a, b, c, shop.SortedKeys(m), slices.Sorted(maps.Keys(m))) {
		shop.Pay(o, k)
	}
	paySorted(o, shop.Keys(m))
}

func paySorted(o *reprise.Orchestration, keys []string) {
	for _, k := range slices.Sorted(slices.Values(keys)) {
		shop.Pay(o, k)
	}
}

func orderDoesNotMatter(o *reprise.Orchestration, m map[string]int) {
	sum, last, byRank, doubled := 0, "", make([]string, len(m)), map[string]int{}
	for k, n := range m {
		sum += n
		if k > last {
			last = k
		}
		byRank[n] = k
		doubled[k] = 2 * n
		o.SetTag(k, "seen")
		note(o, k)
	}
	shop.Batch.Call(o, []any{sum, last, byRank, doubled})
	for range m {
		o.Timer(1)
	}
	keys := shop.Keys(m)
	keys = keys[:0]
	shop.Batch.Call(o, keys)
}

func note(o *reprise.Orchestration, k string) { o.Log().Info(k, "at", o.Now()) }
