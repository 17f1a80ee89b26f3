package leader

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// recorded is an orchestration as its record says.
type recorded struct {
	id      history.InstanceID
	rec     *partition.Record
	waits   []string
	failure *history.Failure
}

// readRecorded reads all orchestrations from their records, newest first.
func readRecorded(t *testing.T, state partition.Reader) (all []recorded) {
	from, to := partition.TableRange(7, partition.TableInstances)
	err := partition.Scan(state, from, to, func(key, _ []byte) (bool, error) {
		a, _, err := partition.ParseAddress(key)
		if err != nil {
			return false, err
		}
		rec, err := partition.ReadRecord(state, a)
		if err != nil || rec.Entity != nil {
			return err == nil, err
		}
		waits, err := partition.ReadWaits(state, a, rec)
		one := recorded{id: a.ID, rec: rec}
		for _, w := range waits {
			one.waits = append(one.waits, w.String())
		}
		if err != nil {
			return false, err
		}
		one.failure, err = partition.ReadFailure(state, a, rec)
		all = append(all, one)
		return true, err
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(all, func(a, b recorded) int {
		if c := b.rec.Created.Compare(a.rec.Created); c != 0 {
			return c
		}
		return strings.Compare(string(a.id), string(b.id))
	})
	return all
}

// question is a random filter and a second opinion on it.
type question struct {
	filter history.Filter
	fits   []func(recorded) bool
}

func (q *question) and(fits func(recorded) bool) { q.fits = append(q.fits, fits) }

// ask returns a filter about things that one of the orchestrations has.
func ask(rng *rand.Rand, all []recorded) question {
	var q question
	x := all[rng.IntN(len(all))]
	some := func() bool { return rng.IntN(5) == 0 }
	if some() {
		status := []history.Status{x.rec.ShownStatus(), history.Status(rng.IntN(8))}[:1+rng.IntN(2)]
		q.filter.Status = status
		q.and(func(r recorded) bool { return slices.Contains(status, r.rec.ShownStatus()) })
	}
	if some() {
		q.filter.Name = x.rec.Name
		q.and(func(r recorded) bool { return r.rec.Name == x.rec.Name })
	}
	if some() && x.rec.Version != "" {
		q.filter.Version = x.rec.Version
		q.and(func(r recorded) bool { return r.rec.Version == x.rec.Version })
	}
	if some() {
		q.filter.IDPrefix = x.id[:1]
		q.and(func(r recorded) bool { return r.id[0] == x.id[0] })
	}
	if some() && x.rec.Tags["odd"] != "" {
		q.filter.Tags = map[string]string{"odd": x.rec.Tags["odd"]}
		q.and(func(r recorded) bool { return r.rec.Tags["odd"] == x.rec.Tags["odd"] })
	}
	if some() {
		values := []string{"0", "1", "2"}[rng.IntN(2):]
		q.filter.Where = []history.TagCondition{{Key: "odd", Operator: history.TagIn, Values: values}}
		q.and(func(r recorded) bool { return slices.Contains(values, r.rec.Tags["odd"]) })
	}
	if some() && x.rec.Parent != nil {
		q.filter.Parent = x.rec.Parent.Instance
		q.and(func(r recorded) bool { return r.rec.Parent != nil && r.rec.Parent.Instance == q.filter.Parent })
	}
	if len(x.waits) > 0 && rng.IntN(2) == 0 {
		q.filter.WaitsFor = x.waits[rng.IntN(len(x.waits))]
		q.and(func(r recorded) bool { return slices.Contains(r.waits, q.filter.WaitsFor) })
	}
	if x.failure != nil && rng.IntN(2) == 0 && x.failure.Text() != "" { // an empty text is no filter
		q.filter.Failure = x.failure.Text()
		q.and(func(r recorded) bool { return r.failure.Mentions(q.filter.Failure) })
	}
	q.period(rng, &q.filter.Created, x, func(r recorded) time.Time { return r.rec.Created })
	q.period(rng, &q.filter.Changed, x, func(r recorded) time.Time { return r.rec.Updated })
	q.period(rng, &q.filter.Completed, x, func(r recorded) time.Time { return r.rec.Completed })
	return q
}

func (q *question) period(rng *rand.Rand, p *history.Period, x recorded, of func(recorded) time.Time) {
	at := of(x)
	switch {
	case at.IsZero():
	case rng.IntN(8) == 0:
		p.From = at
		q.and(func(r recorded) bool { return !of(r).IsZero() && of(r).Compare(at) >= 0 })
	case rng.IntN(8) == 0:
		p.To = at
		q.and(func(r recorded) bool { return !of(r).IsZero() && of(r).Compare(at) < 0 })
	}
}

// checkSearches compares lists and counts with a look at every record.
func checkSearches(t *testing.T, rng *rand.Rand, state partition.Reader) {
	t.Helper()
	all := readRecorded(t, state)
	if len(all) == 0 {
		return
	}
	for range 30 {
		q := ask(rng, all)
		by := []history.GroupBy{history.NotGrouped, history.GroupByStatus, history.GroupByName, history.GroupByCause, history.GroupByFailure}[rng.IntN(5)]
		var want []history.InstanceID
		groups := map[string]int64{}
		for _, r := range all {
			if slices.ContainsFunc(q.fits, func(fits func(recorded) bool) bool { return !fits(r) }) {
				continue
			}
			want = append(want, r.id)
			switch by {
			case history.NotGrouped:
				groups[""]++
			case history.GroupByStatus:
				groups[r.rec.ShownStatus().String()]++
			case history.GroupByName:
				groups[r.rec.Name]++
			case history.GroupByCause:
				for _, w := range r.waits {
					groups[w]++
				}
			case history.GroupByFailure:
				if r.failure != nil {
					groups[r.failure.Group()]++
				}
			}
		}
		search := partition.Search{Partition: 7, Hub: history.DefaultTaskHub, Filter: q.filter, MaxRows: 1 + rng.IntN(12)}
		if got := findAll(t, state, search, 1+rng.IntN(4)); !slices.Equal(got, want) {
			t.Errorf("filter %+v finds %q, want %q", q.filter, got, want)
		}
		if got := countAll(t, state, search, by); !maps.Equal(got, groups) {
			t.Errorf("filter %+v counts %v by %q, want %v", q.filter, got, by, groups)
		}
	}
}

// findAll finds everything in pages.
func findAll(t *testing.T, state partition.Reader, q partition.Search, limit int) (ids []history.InstanceID) {
	for {
		n := 0
		next, err := q.Find(state, func(a partition.Address, _ *partition.Record) (bool, error) {
			if n == limit {
				return false, nil
			}
			n++
			ids = append(ids, a.ID)
			return true, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if next.ID == "" {
			return ids
		}
		q.After = next
	}
}

func countAll(t *testing.T, state partition.Reader, q partition.Search, by history.GroupBy) map[string]int64 {
	groups := map[string]int64{}
	for {
		next, err := q.Count(state, by, func(group string, n int64) { groups[group] += n })
		if err != nil {
			t.Fatal(err)
		}
		if next.ID == "" {
			return groups
		}
		q.After = next
	}
}
