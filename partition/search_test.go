package partition

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// TestSearchWithManyNames: somebody made the names of orchestrations from data, so each has a list of its
// own. A search keeps few lists in memory, and finds everything.
func TestSearchWithManyNames(t *testing.T) {
	s := newMapStore()
	const all = 200
	for i := range all {
		id := history.InstanceID(fmt.Sprintf("i%03d", i))
		a := NewAddress(7, "default", id)
		r := NewRecord(&history.ExecutionStarted{Name: "order-" + string(id), ExecutionID: "x"}, at(float64(i*37%all)))
		r.Status, r.Listing = history.Completed, ListingOf(history.Completed, false)
		s.Set(a.RecordKey(), r.Encode())
		s.Set(listKey(a, r, r.Listing), nil)
		s.Set(TallyKey(listKey(a, r, r.Listing)), Tally{Rows: 1}.Encode())
	}
	q := Search{Partition: 7, Hub: "default", MaxRows: 8}
	var lists sources
	err := q.eachList(s, func(l List, n int64) error {
		err := q.add(s, &lists, q.listSource(l, n))
		if len(lists) > 2*q.MaxRows+2 {
			t.Fatalf("%d lists are in memory", len(lists))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for more := true; more; more = q.After.ID != "" {
		q.After, err = q.Find(s, func(_ Address, r *Record) (bool, error) {
			if want := at(float64(all - 1 - found)); !r.Created.Equal(want) {
				t.Errorf("orchestration %d was created at %v, not at %v", found, r.Created, want)
			}
			found++
			return true, nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if found != all {
		t.Errorf("found %d of %d", found, all)
	}
}

// TestSearchReadsInParts: the failures are in large steps. A search for them stops before it has read too
// much, and goes on from there.
func TestSearchReadsInParts(t *testing.T) {
	s := newMapStore()
	const all, size = 10, maxSearchBytes / 4
	large := history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "report", Input: make(history.Payload, size)}}
	end := history.Event{Body: &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "too large"}}}
	row := history.EncodeEvents([]history.Event{large, end})
	for i := range all {
		a := NewAddress(7, "default", history.InstanceID(fmt.Sprint("i", i)))
		r := NewRecord(&history.ExecutionStarted{Name: "report", ExecutionID: "x"}, at(float64(i)))
		r.Status, r.Listing, r.Episodes = history.Failed, ListingOf(history.Failed, false), 1
		s.Set(a.RecordKey(), r.Encode())
		s.Set(listKey(a, r, r.Listing), nil)
		s.Set(TallyKey(listKey(a, r, r.Listing)), Tally{Rows: all}.Encode())
		rows.Set(s, historyKey(a, "x", 0), row)
	}
	counted := int64(0)
	q := Search{Partition: 7, Hub: "default", MaxRows: 1000}
	for more := true; more; more = q.After.ID != "" {
		read := &meter{Reader: s}
		var err error
		q.After, err = q.Count(read, history.GroupByFailure, func(group string, n int64) {
			if group != "too large" {
				t.Errorf("group %q", group)
			}
			counted += n
		})
		if err != nil {
			t.Fatal(err)
		}
		if read.bytes > maxSearchBytes+2*size {
			t.Errorf("a part of the search has read %d bytes", read.bytes)
		}
	}
	if counted != all {
		t.Errorf("counted %d of %d", counted, all)
	}
}

// TestSearchKeepsRecordsApart: a search decodes all records in one place. No field of one may show up in the
// next, and what the caller keeps must not change.
func TestSearchKeepsRecordsApart(t *testing.T) {
	s := newMapStore()
	want := []map[string]string{{"shop": "north"}, nil, {"shop": "south"}}
	for i, tags := range want {
		a := NewAddress(7, "default", history.InstanceID(fmt.Sprint("i", i)))
		r := NewRecord(&history.ExecutionStarted{Name: "order", ExecutionID: "x"}, at(0))
		r.Status, r.Listing, r.Tags = history.Completed, ListingOf(history.Completed, false), tags
		s.Set(a.RecordKey(), r.Encode())
		s.Set(listKey(a, r, r.Listing), nil)
		s.Set(TallyKey(listKey(a, r, r.Listing)), Tally{Rows: int64(len(want))}.Encode())
	}
	var got []map[string]string
	_, err := Search{Partition: 7, Hub: "default", MaxRows: 10}.Find(s, func(_ Address, r *Record) (bool, error) {
		got = append(got, r.Tags)
		return true, nil
	})
	if err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("tags %v, error %v; want %v", got, err, want)
	}
}
