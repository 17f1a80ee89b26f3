package partition

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// crowd is a partition with more instances than a sample reads. It counts its lists, as a leader does, and
// the rows that are read.
type crowd struct {
	*mapStore
	t          *testing.T
	hub        history.TaskHub // of the next instances
	made, read int
}

var smallSample = Sample{Partition: 7, Hub: "default", Records: 8}

func newCrowd(t *testing.T) *crowd { return &crowd{mapStore: newMapStore(), t: t, hub: "default"} }

func (c *crowd) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *crowd) Set(key, value []byte) {
	c.rows[string(key)] = value
	if count := TallyKey(key); count != nil {
		t, err := DecodeTally(c.rows[string(count)])
		c.must(err)
		c.rows[string(count)] = t.Plus(Tally{Rows: 1}).Encode()
	}
}

func (c *crowd) Get(key []byte) ([]byte, error) {
	c.read++
	return c.mapStore.Get(key)
}

func (c *crowd) Scan(from, to []byte, fn func(key, value []byte) bool) error {
	return c.mapStore.Scan(from, to, func(key, value []byte) bool { c.read++; return fn(key, value) })
}

// add adds n orchestrations that stand still.
func (c *crowd) add(n int, name, version string, prepare func(Store, Address, *Record)) {
	for range n {
		c.made++
		a := NewAddress(7, c.hub, history.InstanceID(fmt.Sprint("i", c.made)))
		r := NewRecord(&history.ExecutionStarted{Name: name, Version: version, ExecutionID: "x"}, at(float64(c.made)))
		r.Status = history.Running
		prepare(c, a, r)
		c.must(Settle(c, a, r))
	}
}

func awaitsEvent(_ Store, _ Address, r *Record) { r.Awaits = []string{"go"} }

func inAttempt(activity string, attempt int) func(Store, Address, *Record) {
	return func(s Store, a Address, r *Record) {
		r.Activities = 1
		s.Set(a.ActivityKey(0), (&Activity{Name: activity, Attempt: attempt, First: r.Created}).Encode())
	}
}

func parkedFor(cause ParkCause, site string) func(Store, Address, *Record) {
	return func(s Store, a Address, r *Record) {
		e := history.NondeterminismError{Recorded: `#0 TaskScheduled "a" input=` + string(a.ID), Site: site}
		r.Parked = Parked{Cause: cause, Name: r.Name, Version: r.Version, Reason: e.Error()}
		s.Set(parkedKey(a, r.Parked), rows.EmptyValue)
	}
}

func (c *crowd) overview() history.Overview {
	found, err := smallSample.Findings(c, Surroundings{Now: at(10_000), NoNode: func(*Activity) error { return nil }})
	c.must(err)
	return found.Overview()
}

func TestFindingsAtTheirBounds(t *testing.T) {
	for _, test := range []struct {
		name    string
		arrange func(*crowd)
		want    []string
	}{
		{"ordinary waits need no look", func(c *crowd) { c.add(1000, "order", "", awaitsEvent) }, nil},
		{"a large group does not hide a small one", func(c *crowd) {
			c.add(1, "order", "", inAttempt("ship", 3))
			c.add(300, "order", "", inAttempt("charge", 1))
		}, []string{"activity ship 1+", "unchecked  293+"}},
		{"old instances are preferred", func(c *crowd) {
			c.add(1, "order", "", inAttempt("charge", 3))
			c.add(40, "order", "", inAttempt("charge", 1))
		}, []string{"activity charge 1+", "unchecked  33+"}},
		{"the filter also selects a healthy one", func(c *crowd) {
			c.add(2, "order", "", inAttempt("charge", 3))
			c.add(1, "order", "", inAttempt("charge", 2))
		}, []string{"activity charge 2"}},
		{"parked ones are counted by their keys", func(c *crowd) {
			c.add(20, "a", "", parkedFor(Unbound, ""))
			c.add(1000, "b", "", parkedFor(Unbound, ""))
			c.add(1, "c", "", parkedFor(Stuck, ""))
		}, []string{"unbound b 22+ exact", "unbound a 20 exact", "stuck c 1 exact"}},
		{"two changes of code", func(c *crowd) {
			c.add(3, "order", "", parkedFor(Nondeterministic, "a.go:1"))
			c.add(2, "order", "", parkedFor(Nondeterministic, "a.go:2"))
		}, []string{"mismatch order 3", "mismatch order 2"}},
		{"unread mismatches may differ", func(c *crowd) { c.add(9, "order", "", parkedFor(Nondeterministic, "a.go:1")) }, []string{"mismatch order 8+"}},
		{"a filter without a version selects all", func(c *crowd) {
			c.add(2, "order", "", parkedFor(Unbound, ""))
			c.add(1, "order", "2", parkedFor(Unbound, ""))
		}, []string{"unbound order 2", "unbound order 1 exact"}},
		{"a decision", func(c *crowd) { c.add(2, "order", "", parkedFor(NeedsDecision, "")) }, []string{"decision order 2 exact"}},
		{"unread panics may differ", func(c *crowd) { c.add(9, "order", "", parkedFor(Panicked, "")) }, []string{"stuck order 8+", "stuck order 1"}},
		{"no room", func(c *crowd) { c.add(2, "order", "", parkedFor(NoRoom, "")) }, []string{"capacity  2 exact"}},
		{"another task hub", func(c *crowd) {
			c.hub = "other"
			c.add(5, "order", "", parkedFor(Unbound, ""))
		}, nil},
		{"another task hub fills the index", func(c *crowd) {
			c.hub = "other"
			c.add(1000, "order", "", parkedFor(Unbound, ""))
		}, []string{"unchecked  1+"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newCrowd(t)
			test.arrange(c)
			c.read = 0
			var got []string
			for _, g := range c.overview().Troubles {
				text := fmt.Sprintf("%s %s %d", g.Kind, g.Name, g.Count)
				if g.AtLeast {
					text += "+"
				}
				if g.Exact {
					text += " exact"
				}
				got = append(got, text)
			}
			if !slices.Equal(got, test.want) || c.read > 100 {
				t.Errorf("got %q from %d rows, want %q", got, c.read, test.want)
			}
		})
	}
}

func TestOverviewOfManyGroups(t *testing.T) {
	c := newCrowd(t)
	for i := range maxSampledTargets + 1 {
		c.add(1, fmt.Sprint("order", i), "", parkedFor(Unbound, ""))
	}
	o := c.overview()
	if n := len(o.Troubles); n != maxTroubles || o.Troubles[n-1].Kind != history.TroubleUnchecked || o.MoreTroubles != maxSampledTargets-(n-1) {
		t.Errorf("%d groups and %d more: %+v", n, o.MoreTroubles, o.Troubles)
	}
}

func TestCodeInUseAtItsBounds(t *testing.T) {
	c := newCrowd(t)
	c.add(1, "order", "1", awaitsEvent) // out of reach
	c.add(3, "order", "2", parkedFor(Unbound, ""))
	c.add(1000, "order", "3", awaitsEvent)
	c.add(2, "report", "", parkedFor(Stuck, ""))
	c.read = 0
	got, err := smallSample.CodeInUse(c)
	want := []history.CodeUse{
		{Name: "report", Open: 2, Parked: 2, NoEdition: 2}, {Name: "order", Version: "3", Open: 6, AtLeast: true, NoEdition: 6},
		{Name: "order", Version: "2", Open: 3, Parked: 3},
	}
	if err != nil || !slices.Equal(got, want) || c.read > 100 {
		t.Errorf("got %+v from %d rows, %v; want %+v", got, c.read, err, want)
	}
}

func TestADecisionIsNoWaitForCode(t *testing.T) {
	c := newCrowd(t)
	c.add(2, "order", "", parkedFor(NeedsDecision, ""))
	if got, err := smallSample.CodeInUse(c); err != nil || len(got) != 1 || got[0].Open != 2 || got[0].Parked != 0 {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestGroupsByCause(t *testing.T) {
	for want, details := range map[string][]string{
		"[2  true]":                                               {"order 1", "order 2"},
		"[2 bank # true 1 stock true]":                            {"stock", "bank 1", "bank 2"},
		"[2 HTTP 503 true 1 HTTP 402 true]":                       {"HTTP 402", "HTTP 503", "HTTP 503"},
		"[3 <name> has no card true 1 stock true]":                {"stock", "ann has no card", "bob has no card", "eve has no card"},
		"[1 a false 1  false]":                                    {"a", ""}, // the unread one may mention it
		"[1 down false 1 bank is down true]":                      {"down", "bank is down"},
		"[2  false 1 a true 1 b true 1 c true 1 d true 1 e true]": {"a", "b", "c", "d", "e", "f", "g"},
	} {
		found := NewFindings()
		for _, text := range details {
			found.Add(Findings{Troubles: []history.Trouble{{Kind: history.TroubleFailed, Detail: text, Count: 1, Exact: true}}})
		}
		var got []any
		for _, g := range found.Overview().Troubles {
			got = append(got, g.Count, g.Filter.Failure, g.Exact)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%q: got %v, want %s", details, got, want)
		}
	}
}

func TestTopLevel(t *testing.T) {
	c := newCrowd(t)
	c.add(1, "order", "", awaitsEvent)
	c.add(2, "order", "", func(_ Store, _ Address, r *Record) { r.Parent = &history.ParentInstance{Instance: "@queue@1"} })
	c.add(4, "order", "", func(_ Store, _ Address, r *Record) { r.Parent = &history.ParentInstance{Instance: "i1"} })
	q, got := Search{Partition: 7, Hub: "default", Filter: history.Filter{TopLevel: true}, MaxRows: 10}, int64(0)
	if _, err := q.Count(c, history.NotGrouped, func(_ string, n int64) { got += n }); err != nil || got != 3 {
		t.Errorf("counted %d, %v; want 3", got, err)
	}
}

func TestRecentRunsReachOutcomesBehindABacklog(t *testing.T) {
	c := newCrowd(t)
	c.add(30, "order", "", parkedFor(Nondeterministic, "order.go:1"))
	c.add(30, "order", "", parkedFor(Unbound, ""))
	c.add(100, "order", "", inAttempt("charge", 1))
	runs, err := Sample{Partition: 7, Hub: "default", Records: 80}.ReleaseRuns(c, 0, at(0))
	c.must(err)
	failed, seen := 0, map[history.InstanceID]bool{}
	for _, run := range runs.Recent {
		if seen[run.ID] || run.Failed == run.Underway {
			t.Errorf("%+v; read twice: %t", run, seen[run.ID])
		}
		if seen[run.ID] = true; run.Failed {
			failed++
		}
	}
	if failed != 30 || len(seen) > 80 {
		t.Errorf("of %d runs, %d are parked by their code", len(seen), failed)
	}
}

func TestRecentRunsReachOldStepsThatKeepFailing(t *testing.T) {
	c := newCrowd(t)
	c.add(400, "order", "", func(_ Store, _ Address, r *Record) {
		r.LastID, r.Retries = 5, []history.CodeRetry{{Kind: history.WaitsForActivity, Name: "charge", Attempt: 4, Failures: 3, First: r.Created, Due: at(900)}}
	})
	c.add(200, "order", "", inAttempt("charge", 1))
	runs, err := Sample{Partition: 7, Hub: "default", Records: 80}.ReleaseRuns(c, 0, at(0))
	c.must(err)
	if last := runs.Recent[len(runs.Recent)-1]; !last.Failed || last.Steps != 1 || len(runs.Recent) > 80 {
		t.Errorf("the oldest of %d runs is %+v, want one that fails at its first step", len(runs.Recent), last)
	}
}

// Updates give a run turns, and do not shorten its wait.
func TestLongWaitForALockOfABusyRun(t *testing.T) {
	c := newCrowd(t)
	c.add(1, "order", "", func(s Store, a Address, r *Record) {
		r.Sections, r.Updated = 1, at(9999)
		s.Set(sectionKey(a, 0), (&Section{LockSet: []history.InstanceID{"@a@1"}, Since: at(5)}).Encode())
	})
	if got := c.overview().Troubles; len(got) != 1 || got[0].Kind != history.TroubleLock || !got[0].Oldest.Equal(at(5)) {
		t.Errorf("%+v", got)
	}
}
