package partition

import (
	"container/heap"
	"maps"
	"math"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// A search can walk through the lists, or through the index of any tag or parent that its filter demands. Each way
// passes all that fit, in the same order. The search probes the first keys of each, and takes the one that gets
// furthest. So neither a common tag nor a common status slows it down.

// probeRows is how many keys a probe reads.
const probeRows = 128

// plan returns the sources with the fewest orchestrations to look at.
func (q Search) plan(r Reader, wait history.Wait) (best sources, err error) {
	choices, err := q.indexChoices(r)
	if err != nil {
		return nil, err
	}
	var ways []func() (sources, error)
	for _, terms := range choices {
		ways = append(ways, func() (sources, error) { return q.indexSources(r, terms) })
	}
	if f := &q.Filter; len(ways) == 0 || len(f.Status) > 0 || f.Name != "" || f.WaitsFor != "" || f.Failure != "" || !f.Completed.IsZero() {
		ways = append(ways, func() (sources, error) { return q.listSources(r, wait) })
	}
	var furthest history.ListPosition
	for i, way := range ways {
		all, err := way()
		if err != nil || len(ways) == 1 {
			return all, err
		}
		reached, err := all.probe(r)
		if err != nil || reached.ID == "" { // so few that more probes would not pay
			return all, err
		}
		if i == 0 || reached.Compare(furthest) > 0 {
			best, furthest = all, reached
		}
	}
	return best, nil
}

// indexChoices returns sets of terms. An orchestration that fits has exactly one term of each set. There are none
// while the index is incomplete.
func (q Search) indexChoices(r Reader) (choices [][]term, err error) {
	if q.Filter.Parent != "" {
		choices = append(choices, []term{parentTerm(q.Filter.Parent)})
	}
	if q.Below != "" {
		choices = append(choices, []term{ancestorTerm(q.Below)})
	}
	oneOf := func(key string, values ...string) {
		terms := []term{manyTags}
		for _, value := range slices.Compact(slices.Sorted(slices.Values(values))) {
			terms = append(terms, tagTerm(key, value))
		}
		choices = append(choices, terms)
	}
	for _, key := range slices.Sorted(maps.Keys(q.Filter.Tags)) {
		oneOf(key, q.Filter.Tags[key])
	}
	for _, c := range q.Filter.Where {
		if c.Operator == history.TagIn {
			oneOf(c.Key, c.Values...)
		}
	}
	if len(choices) == 0 {
		return nil, nil
	}
	meta, err := readMeta(r, q.Partition)
	if err != nil || meta.IndexedSlots < history.Slots {
		return nil, err
	}
	return choices[:min(len(choices), maxIndexedTags)], nil
}

// indexSources returns the rows of some terms. They do not tell what an orchestration waits for, so it counts as moving.
func (q Search) indexSources(r Reader, terms []term) (all sources, err error) {
	for _, t := range terms {
		s := &source{left: math.MaxInt64, moves: true, parse: func(key []byte) (history.ListPosition, error) {
			_, _, p, err := parseIndexKey(key)
			return p, err
		}}
		s.from, s.to = rangeAfter(q.begin(), t.prefix(q.Partition, q.Hub, 0))
		if err := q.add(r, &all, s); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// probe returns the position after probeRows rows; the zero value if there are fewer. The sources stay as they are.
func (s sources) probe(r Reader) (history.ListPosition, error) {
	copies := make(sources, len(s))
	for i, one := range s {
		copies[i] = new(*one)
	}
	heap.Init(&copies)
	for read := 0; len(copies) > 0; read++ {
		if read == probeRows {
			return copies[0].rows[0], nil
		}
		if err := copies.advance(r); err != nil {
			return history.ListPosition{}, err
		}
	}
	return history.ListPosition{}, nil
}
