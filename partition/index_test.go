package partition

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tagfilter"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// indexedStore has a complete index. It keeps the lengths of lists, and counts the records that are read.
type indexedStore struct {
	*mapStore
	t    *testing.T
	read int
}

func newIndexedStore(t *testing.T) *indexedStore {
	s := &indexedStore{mapStore: newMapStore(), t: t}
	s.indexed(history.Slots)
	return s
}

func (s *indexedStore) indexed(slots int) {
	s.Set(MetaKey(7), Meta{Listed: true, Indexing: true, IndexedSlots: slots}.Encode())
}

func (s *indexedStore) Get(key []byte) ([]byte, error) {
	if TableOf(key) == TableInstances {
		s.read++
	}
	return s.mapStore.Get(key)
}

func (s *indexedStore) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *indexedStore) add(i int, status history.Status, parent history.InstanceID, tags map[string]string) (Address, *Record) {
	a := NewAddress(7, "default", history.InstanceID(fmt.Sprint("i", i)))
	r := NewRecord(&history.ExecutionStarted{Name: "order", ExecutionID: "x", Tags: tags}, at(float64(i)))
	if r.Status, r.Listing = status, ToBeListed; parent != "" {
		r.Parent = &history.ParentInstance{Instance: parent}
	}
	s.must(writeRecord(s, a, r))
	key := TallyKey(listKey(a, r, r.Listing))
	tally, err := DecodeTally(s.rows[string(key)])
	s.must(err)
	tally.Rows++
	s.Set(key, tally.Encode())
	return a, r
}

func (s *indexedStore) indexKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.rows)), func(key string) bool { return TableOf(key) != TableIndex })
}

func (s *indexedStore) count(f history.Filter) (sum int) {
	_, err := Search{Partition: 7, Hub: "default", Filter: f, MaxRows: 10_000}.Count(s, history.NotGrouped, func(_ string, n int64) { sum += int(n) })
	s.must(err)
	return sum
}

func TestSearchCostsWhatItFinds(t *testing.T) {
	type tags = map[string]string
	s := newIndexedStore(t)
	for i := range 1000 {
		status := history.Completed
		if i < 3 {
			status = history.Failed
		}
		s.add(i, status, history.InstanceID(fmt.Sprint("p", i%50)), tags{"all": "", "customer": fmt.Sprint(i % 100), "shop": fmt.Sprint(i % 5)})
	}
	where, err := tagfilter.Parse("customer in 1,2,2,77,none", "customer>=2")
	s.must(err)
	for _, c := range []struct {
		filter      history.Filter
		found, read int
	}{
		{history.Filter{Tags: tags{"customer": "7"}}, 10, 10},
		{history.Filter{Tags: tags{"customer": "none"}}, 0, 0},
		{history.Filter{Tags: tags{"customer": "7"}, Created: history.Period{From: at(107), To: at(407)}}, 3, 3},
		{history.Filter{Parent: "p7"}, 20, 20},
		{history.Filter{Tags: tags{"all": "", "customer": "7"}}, 10, 10},
		{history.Filter{Tags: tags{"all": "", "shop": "1"}, Name: "order"}, 200, 200},
		{history.Filter{Tags: tags{"all": ""}, Status: []history.Status{history.Failed}}, 3, 3},
		{history.Filter{Where: where}, 20, 30},
		{history.Filter{Where: where[1:]}, 980, 1000},
	} {
		s.read = 0
		if found := s.count(c.filter); found != c.found || s.read != c.read {
			t.Errorf("%+v: found %d and read %d", c, found, s.read)
		}
	}
}

func TestIndexFollowsTags(t *testing.T) {
	s := newIndexedStore(t)
	a, r := s.add(1, history.Completed, "", nil)
	many := map[string]string{"k": "v"}
	for i := range maxIndexedTags {
		many[fmt.Sprint(i)] = ""
	}
	for i, c := range []struct {
		tags                map[string]string
		writes, rows, found int
	}{
		{nil, 0, 0, 0},
		{map[string]string{"k": "v", "l": ""}, 2, 2, 1},
		{map[string]string{"k": "v", "l": ""}, 0, 2, 1},
		{map[string]string{"k": "w", "l": ""}, 2, 2, 0},
		{map[string]string{}, 2, 0, 0},
		{many, 1, 1, 1},
	} {
		s.take()
		setTags(s, a, r, c.tags)
		s.must(writeRecord(s, a, r))
		writes, found := strings.Count(s.take(), " index "), s.count(history.Filter{Tags: map[string]string{"k": "v"}})
		if rows := len(s.indexKeys()); writes != c.writes || rows != c.rows || found != c.found {
			t.Errorf("change %d: %d writes, %d rows, %d found", i, writes, rows, found)
		}
	}
	if s.must(DeleteInstance(s, a, r)); len(s.indexKeys()) > 0 {
		t.Errorf("a purge leaves %q", s.indexKeys())
	}
}

// A search goes on from its position while the backfill runs, and after it has ended.
func TestPagesThroughABackfill(t *testing.T) {
	s, tags := newIndexedStore(t), map[string]string{"k": "v"}
	const all = 40
	for i := range all {
		s.add(i, history.Completed, "p", tags)
	}
	want := s.indexKeys()
	s.DeleteRange(TableRange(7, TableIndex))
	q, next := Search{Partition: 7, Hub: "default", Filter: history.Filter{Tags: tags}, MaxRows: 1}, SlotStart(7, 0)
	for i := all - 1; i >= 0; i-- {
		var err error
		if next != nil {
			var slots int
			next, slots, err = Backfill(s, next, 500)
			s.must(err)
			s.indexed(slots)
		}
		var got history.InstanceID
		q.After, err = q.Find(s, func(a Address, _ *Record) (bool, error) { got = a.ID; return true, nil })
		if err != nil || string(got) != fmt.Sprint("i", i) || i == all-1 && next == nil || i == all/4 && next != nil {
			t.Fatalf("page of i%d has %q, %v; the backfill is at %q", i, got, err, next)
		}
	}
	if got := s.indexKeys(); !slices.Equal(got, want) {
		t.Errorf("the backfill wrote %d rows, want %d", len(got), len(want))
	}
}

func TestCheckOfTheIndex(t *testing.T) {
	s := newIndexedStore(t)
	a, r := s.add(1, history.Completed, "p", nil)
	finds := func(text string, want bool) {
		t.Helper()
		bad, err := Check(s, 7)
		if err != nil || strings.Contains(fmt.Sprint(bad), text) != want {
			t.Errorf("want %q: %t, got %v, %v", text, want, bad, err)
		}
	}
	finds("index", false)
	s.DeleteRange(TableRange(7, TableIndex))
	finds("lacks index", true)
	s.indexed(int(history.SlotOf(a.Hub, a.ID)))
	finds("index", false)
	s.Set(indexKey(a, r, parentTerm("q")), rows.EmptyValue)
	finds("belongs to index", true)
}

// A merged partition must keep the rows that it has up to date, and must not rely on them.
func TestJoinOfAPartialIndex(t *testing.T) {
	value, err := joinMeta(Meta{}.Encode(), Meta{Indexing: true, IndexedSlots: history.Slots}.Encode())
	if want := (Meta{Indexing: true}).Encode(); err != nil || !slices.Equal(value, want) {
		t.Errorf("joined %x, %v; want %x", value, err, want)
	}
}

func TestGoldenIndex(t *testing.T) {
	s := newIndexedStore(t)
	a, r := s.add(1, history.Completed, "p", map[string]string{"customer": "42"})
	s.Set(indexKey(a, r, manyTags), rows.EmptyValue)
	datadriven.RunTest(t, "testdata/index.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range append(s.indexKeys(), string(MetaKey(7))) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s.rows[key], Describe([]byte(key), s.rows[key]))
		}
		return text
	})
}
