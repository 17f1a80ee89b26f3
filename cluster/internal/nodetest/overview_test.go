//go:build long

package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// expectTroubles compares the groups with the beginnings of "kind count title: detail". Their filters must
// select just so many instances.
func (q *inquiry) expectTroubles(want ...string) history.Overview {
	q.t.Helper()
	o, err := q.liveNode().Overview(q.within(time.Minute), "default")
	q.must(err)
	var got []string
	for _, g := range o.Troubles {
		got = append(got, fmt.Sprintf("%s %d %s: %s", g.Kind, g.Count, g.Title, g.Detail))
		counts, err := q.liveNode().CountInstances(q.within(time.Minute), cluster.CountQuery{Hub: "default", Filter: g.Filter})
		q.must(err)
		if n := counts.Groups[""]; g.AtLeast || g.Example == "" || g.Oldest.IsZero() || g.Exact == g.Entities || g.Exact && n != g.Count || g.Entities && n != 0 {
			q.t.Errorf("%+v; its filter selects %d", g, n)
		}
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		q.t.Fatalf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
	return o
}

func TestOverview(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		q := &inquiry{standstill: &standstill{testCluster: w}}
		w.bind = q.bind
		w.withDisks("a", "b", "c")
		q.deploy("first")
		q.expectTroubles()
		for _, cause := range []string{"holder", "token", "activity that fails", "activity without a node", "event"} {
			q.launch(q.liveNode(), startOf(standing.Name(), cause, cause))
		}
		for _, cause := range []string{"lock", "version", "unbound entity", "back-off"} {
			q.launch(q.liveNode(), startOf(puzzle.Name(), cause, cause))
		}
		time.Sleep(5 * time.Second) // of the bubble's time; the instances still count as moving
		q.must(q.liveNode().Suspend(q.within(time.Minute), api.SuspendRequest{Instance: refOf("event"), Reason: "audit"}))
		want := []string{
			`unbound 1 no node binds entity "scarce"`,
			`unbound 1 no node binds orchestrator "edition" in version "2"`,
			`activity 1 activity "broken" is failing`,
			`activity 1 activity "moody" is failing`,
			`activity 1 no node runs activity "missing"`,
			`suspended 1 orchestrator "standing" is suspended: audit`,
		}
		q.expectTroubles(want...)

		q.crash("c")
		time.Sleep(time.Minute)
		want = slices.Insert(want, 5, "lock 1 long wait for the lock of @account@1: @account@1 is locked by holder.")
		want = slices.Insert(want, 2, "capacity 1 long wait for an answer of @scarce@1: @scarce@1 is not locked.")
		o := q.expectTroubles(want...)
		if got := fmt.Sprint(o.ByStatus, o.Waits); got != "map[Pending:1 Running:8 Suspended:1] [{event:proceed 2} {activity:outside 1} {child 1}]" {
			t.Error(got)
		}
		uses, err := q.liveNode().CodeInUse(q.within(time.Minute), "default")
		if want := []history.CodeUse{{Name: "edition", Version: "2", Open: 1, Parked: 1, NoEdition: 1}, {Name: "puzzle", Open: 4, Edition2: 4}, {Name: "standing", Open: 5, Edition2: 5}}; err != nil || !slices.Equal(uses, want) {
			t.Errorf("code in use: %+v, %v", uses, err)
		}
		top, err := q.liveNode().Instances(q.within(time.Minute), cluster.InstancesQuery{Hub: "default", Filter: history.Filter{TopLevel: true}})
		if err != nil || len(top.Instances) != 9 {
			t.Errorf("%d top-level orchestrations, %v", len(top.Instances), err)
		}

		q.setFree(diskNone, "a", "b")
		o, err = q.liveNode().Overview(q.within(time.Minute), "default")
		if err != nil || !slices.ContainsFunc(o.Troubles, func(g history.Trouble) bool { return g.Title == "the disks are full" && g.Count == 10 }) {
			t.Errorf("with full disks: %+v, %v", o.Troubles, err)
		}
	})
}

// One change of code is one group, whatever the inputs and the places in the histories.
func TestOverviewOfABadRelease(t *testing.T) {
	dose.FullOnly(t, "it keeps a whole cluster busy for long")
	bubble(t, func(t *testing.T, w *testCluster) {
		q := &inquiry{standstill: &standstill{testCluster: w}}
		w.configure = func(c *cluster.Config) { c.Program = q.program }
		w.bind = func(r *reprise.Registry, _ string) {
			wrong := q.program == "wrong"
			reprise.Bind(r, puzzle, func(o *reprise.Orchestration, input string) (reprise.None, error) {
				for range len(input) {
					work.Start(o, 1)
				}
				if wrong {
					return reprise.None{}, o.Sleep(time.Duration(len(input)) * time.Second)
				}
				work.Start(o, len(input))
				return reprise.None{}, waitFor(o)
			})
		}
		q.deploy("first")
		for i := range 20 {
			q.launch(q.liveNode(), startOf(puzzle.Name(), fmt.Sprint(i), strings.Repeat("x", i%4)))
		}
		time.Sleep(time.Second)
		q.deploy("wrong")
		for i := range 20 {
			q.proceed(fmt.Sprint(i))
		}
		time.Sleep(time.Second)
		g := q.expectTroubles(`mismatch 20 orchestrator "puzzle" does not fit`).Troubles[0]
		if g.Recorded != `TaskScheduled "work"` || g.Decided != "TimerCreated" || !strings.Contains(g.Site, "overview_test.go:") {
			t.Errorf("%+v", g)
		}
		q.deploy("repaired")
		q.expectTroubles()
	})
}
