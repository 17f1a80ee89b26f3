//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
)

// TestListThroughATakeover: a list that continues after a crash has each orchestration once, newest
// first. Lists and counts have every write that was acknowledged.
func TestListThroughATakeover(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		for _, n := range []string{"a", "b", "c"} {
			w.start(n, 3)
		}
		w.ready()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		const count, ended = 50, 12
		var want []history.InstanceID
		for i := range count {
			id := fmt.Sprint("o", i)
			if _, err := w.nodes["a"].StartInstance(w.within(time.Minute), startOf("unbound", id, nil)); err != nil {
				t.Fatal(err)
			}
			want = append(want, history.InstanceID(id))
			time.Sleep(time.Millisecond) // of the bubble's time, so that the order is known
		}
		for _, id := range want[:ended] {
			req := api.TerminateRequest{Instance: api.InstanceRef{Hub: "default", ID: id}, Identity: api.RequestIdentity{ID: "end " + string(id), Sent: time.Now()}}
			if err := w.nodes["b"].Terminate(w.within(time.Minute), req); err != nil {
				t.Fatal(err)
			}
		}
		counts, err := w.nodes["c"].CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", By: history.GroupByStatus})
		if err != nil || !maps.Equal(counts.Groups, map[string]int64{"Pending": count - ended, "Terminated": ended}) || counts.Incomplete {
			t.Errorf("counts are %+v, %v", counts, err)
		}

		var got []history.InstanceID
		q := cluster.InstancesQuery{Hub: "default", Limit: 7}
		node := w.nodes["a"]
		for pages := 1; ; pages++ {
			list, err := node.Instances(w.within(time.Minute), q)
			if err != nil || len(list.Instances) > q.Limit {
				t.Fatalf("page %d has %d instances; %v", pages, len(list.Instances), err)
			}
			for _, in := range list.Instances {
				got = append(got, in.Ref.ID)
			}
			if q.Cursor = list.Cursor; q.Cursor == "" {
				break
			}
			if pages == 2 {
				w.crash("a")
				node = w.nodes["c"]
			}
		}
		slices.Reverse(want)
		if !slices.Equal(got, want) {
			t.Errorf("listed %q\nwant %q", got, want)
		}

		ends := manage.EndedQuery{Hub: "default", Limit: 5}
		got = nil
		for {
			list, err := node.EndedInstances(w.within(time.Minute), ends)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range list.Instances {
				got = append(got, e.ID)
			}
			if ends.Cursor = list.Cursor; ends.Cursor == "" {
				break
			}
		}
		slices.Reverse(want)
		if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want[:ended]))) {
			t.Errorf("ended: %q, want %q", got, want[:ended])
		}

		w.until("those without code wait for it", func() bool {
			counts, err := node.CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", By: history.GroupByCause})
			return err == nil && maps.Equal(counts.Groups, map[string]int64{"code": count - ended})
		})
		time.Sleep(30 * time.Second) // of the bubble's time: now they are listed by what they wait for
		waiting := cluster.CountQuery{Hub: "default", Filter: history.Filter{WaitsFor: "code"}}
		if counts, err := node.CountInstances(w.within(time.Minute), waiting); err != nil || counts.Groups[""] != count-ended {
			t.Errorf("%v wait for code, %v", counts, err)
		}

		first, err := node.Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: "default", Limit: 1})
		if err != nil {
			t.Fatal(err)
		}
		other := cluster.InstancesQuery{Hub: "default", Cursor: first.Cursor, Filter: history.Filter{Name: "o"}}
		if _, err := node.Instances(w.within(time.Minute), other); !errors.Is(err, api.ErrInvalid) {
			t.Errorf("the cursor of another filter: %v", err)
		}
	})
}
