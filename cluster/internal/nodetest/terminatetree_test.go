//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/cluster/internal/member/route"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/peer"
)

// kin is the plan of an orchestration. It starts its children without waiting for them. Then it continues as
// new, ends, fails, or waits for an item.
type kin struct {
	ID       history.InstanceID `json:",omitempty"`
	Detached bool               `json:",omitempty"`
	Children []kin              `json:",omitempty"`
	Next     *kin               `json:",omitempty"`
	Ends     bool               `json:",omitempty"`
	Fails    bool               `json:",omitempty"`
}

var (
	ancestor = reprise.NewOrchestrator[kin, int]("ancestor")
)

// withOrphans binds the ancestor under old rules. There, as with Microsoft's SDKs, children outlive their parents.
func withOrphans(w *testCluster) { w.bind, w.options = bindAncestor, oldRules.options() }

func bindAncestor(r *reprise.Registry, _ string) {
	reprise.Bind(r, ancestor, func(o *reprise.Orchestration, k kin) (int, error) {
		for _, c := range k.Children {
			if !c.Detached {
				ancestor.Start(o, c, reprise.ChildID(c.ID))
			} else if _, err := ancestor.StartDetached(o, c, reprise.ChildID(c.ID)); err != nil {
				return 0, err
			}
		}
		switch {
		case k.Next != nil:
			return 0, ancestor.ContinueAsNew(o, *k.Next)
		case k.Ends:
			return 0, nil
		case k.Fails:
			return 0, errors.New("it fails")
		}
		return item.Await(o)
	})
}

func kids(ids ...history.InstanceID) (all []kin) {
	for _, id := range ids {
		all = append(all, kin{ID: id})
	}
	return all
}

// found starts an orchestration, and lets it do all that it can.
func (w *testCluster) found(id string, k kin) {
	w.t.Helper()
	req := startOf("ancestor", id, k)
	req.Execution = history.ExecutionID(fmt.Sprint(id, time.Now().UnixNano()))
	req.Identity, req.Reuse = api.RequestIdentity{}, api.DefaultReuse()
	w.mustStart(req)
	time.Sleep(5 * time.Second) // of simulated time
}

// expectListed compares the IDs of the orchestrations that fit a filter.
func (w *testCluster) expectListed(f history.Filter, want string) {
	w.t.Helper()
	list, err := w.nodes["a"].Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: history.DefaultTaskHub, Filter: f})
	var ids []string
	for _, in := range list.Instances {
		ids = append(ids, string(in.Ref.ID))
	}
	slices.Sort(ids)
	if got := strings.Join(ids, " "); err != nil || got != want {
		w.t.Errorf("got %q, want %q: %v", got, want, err)
	}
}

var stillOpen = history.Filter{Status: []history.Status{history.Pending, history.Running, history.Suspended}}

func (w *testCluster) terminateTree(id string) {
	w.t.Helper()
	if err := w.nodes["a"].Terminate(w.within(time.Minute), api.TerminateRequest{Instance: refOf(id), Recurse: true}); err != nil {
		w.t.Fatal(err)
	}
}

func TestTerminateTree(t *testing.T) {
	var eternal []kin // so many that one list serves them all
	for i := range 10 {
		eternal = append(eternal, kin{ID: history.InstanceID(fmt.Sprint("c", i)), Children: kids(history.InstanceID(fmt.Sprint("g", i))), Next: &kin{}})
	}
	purge := func(w *testCluster, id string) {
		if _, err := w.nodes["a"].Purge(w.within(time.Minute), api.PurgeRequest{Instance: refOf(id)}, false); err != nil {
			w.t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		before func(w *testCluster)
		root   kin
		after  func(w *testCluster)
		others int // in the preview
		left   string
	}{
		"earlier executions": {root: kin{Children: kids("c1"), Next: &kin{Children: kids("c2"), Next: &kin{Children: kids("c3")}}}, others: 2},
		"many that continue": {root: kin{Children: eternal}, others: 10},
		"below an ended child of an earlier execution": {
			root: kin{Children: []kin{{ID: "c", Children: kids("g"), Ends: true}}, Next: &kin{}}, others: 1,
		},
		"the root has ended": {root: kin{Children: []kin{{ID: "c", Children: kids("g")}}, Ends: true}, others: 2},
		"detached":           {root: kin{Children: []kin{{ID: "c"}, {ID: "d", Detached: true, Children: kids("e")}}, Next: &kin{}}, others: 1, left: "d e"},
		"the ID of a child is taken": {
			before: func(w *testCluster) { w.found("c", kin{Children: kids("g")}) }, root: kin{Children: kids("c")}, left: "c g",
		},
		"a child was replaced": {
			root:  kin{Children: []kin{{ID: "c", Children: kids("g"), Ends: true}}},
			after: func(w *testCluster) { w.found("c", kin{Children: kids("h")}) }, others: 1, left: "c h",
		},
		"a child was purged": {
			root: kin{Children: []kin{{ID: "c", Children: kids("g"), Ends: true}}}, after: func(w *testCluster) { purge(w, "c") }, others: 1,
		},
		"an earlier root had the ID": {
			before: func(w *testCluster) { w.found("root", kin{Children: kids("old"), Ends: true}) },
			root:   kin{Children: kids("c"), Next: &kin{}}, others: 1, left: "old",
		},
		"rewound": {
			before: func(w *testCluster) { w.found("root", kin{Children: kids("old"), Ends: true}) },
			root:   kin{Children: kids("c1"), Next: &kin{Children: kids("c2"), Fails: true}},
			after: func(w *testCluster) {
				if err := w.nodes["a"].Rewind(w.within(time.Minute), api.RewindRequest{Instance: refOf("root")}); err != nil {
					w.t.Fatal(err)
				}
				time.Sleep(5 * time.Second) // of simulated time, until it has failed again
			},
			others: 2, left: "old",
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				withOrphans(w)
				a := w.start("a", 1)
				w.ready()
				if c.before != nil {
					c.before(w)
				}
				w.found("root", c.root)
				if c.after != nil {
					c.after(w)
				}
				p, err := a.Preview(w.within(time.Minute), refOf("root"), history.Change{Action: history.Terminate, Recursive: true})
				counted := 0
				for _, s := range p.Consequences {
					if strings.Contains(s, "does not wait for") {
						_, err = fmt.Sscan(s, &counted)
					}
				}
				if err != nil || p.Refusal != "" || counted != c.others {
					t.Errorf("preview: %+v, %v; want %d others", p, err, c.others)
				}
				w.terminateTree("root")
				w.expectListed(stillOpen, c.left)
			})
		})
	}
}

// Each of these parents has returned, and waits for its children.
func TestTerminateTreeOfWaitingParents(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = bindAncestor
		w.three()
		w.found("root", kin{Children: []kin{{ID: "c", Children: kids("g"), Ends: true}, {ID: "d", Detached: true}}, Next: &kin{Children: kids("late")}})
		w.expectListed(stillOpen, "c d g root")
		w.terminateTree("root")
		w.expectListed(stillOpen, "d")
	})
}

// The starts of children hang in a lane while their parents continue as new and are terminated.
func TestTerminateTreeWaitsForStarts(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		withOrphans(w)
		w.three()
		w.eventually(w.nodes["a"], "leaders are spread", spreadAsPreferred)
		root, child, grandchild := w.idLedBy("b", "root"), w.idLedBy("c", "child"), w.idLedBy("b", "grandchild")
		below := kin{ID: history.InstanceID(child), Children: kids(history.InstanceID(grandchild)), Ends: true}
		w.network.SetLink("b", "c", peer.Fault{MinDelay: 300 * time.Millisecond, MaxDelay: 300 * time.Millisecond})
		w.network.SetLink("c", "b", peer.Fault{MinDelay: 300 * time.Millisecond, MaxDelay: 300 * time.Millisecond})
		w.mustStart(startOf("ancestor", root, kin{Children: []kin{below}, Next: &kin{}}))
		w.terminateTree(root)
		w.network.Heal()
		time.Sleep(10 * time.Second) // of simulated time, for starts that the call has missed
		w.expectListed(stillOpen, "")
		w.expectListed(history.Filter{Parent: history.InstanceID(child)}, grandchild)
	})
}

func TestTerminateTreesByJobThroughACrash(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		withOrphans(w)
		w.three()
		for _, id := range []history.InstanceID{"1", "2", "3"} {
			w.found("root"+string(id), kin{Children: []kin{{ID: "c" + id, Children: kids("g" + id), Ends: true}}, Next: &kin{}})
		}
		w.found("other", kin{})
		_, err := w.nodes["a"].StartJob(w.within(time.Minute), manage.JobRequest{
			ID: "job", Execution: "job", Hub: history.DefaultTaskHub, Filter: history.Filter{IDPrefix: "root"},
			Change: history.Change{Action: history.Terminate, Recursive: true}, Identity: requestNow("job"),
		})
		if err != nil {
			t.Fatal(err)
		}
		w.crash("b")
		w.until("the job is done", func() bool {
			job, err := w.nodes["a"].Job(w.within(time.Minute), history.DefaultTaskHub, "job")
			return err == nil && job.Status == history.Completed
		})
		w.expectListed(stillOpen, "other")
	})
}

func TestPurgeTreeOfEarlierExecutions(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		withOrphans(w)
		a := w.start("a", 1)
		w.ready()
		ended := func(id history.InstanceID) []kin { return []kin{{ID: id, Ends: true}} }
		w.mustStart(startOf("ancestor", "root", kin{Children: ended("old"), Ends: true}))
		w.untilStatus("old", history.Completed)
		first := kin{ID: "c1", Children: ended("g"), Next: &kin{Ends: true}}
		w.found("root", kin{Children: []kin{first, {ID: "runs"}}, Next: &kin{Children: ended("c2"), Next: &kin{Children: ended("c3"), Ends: true}}})
		req := api.PurgeRequest{Instance: refOf("root"), Identity: requestNow("purge")}
		for range 2 {
			if purged, err := a.Purge(w.within(time.Minute), req, true); err != nil || purged != 6 {
				t.Errorf("%d purged, want 6: %v", purged, err)
			}
		}
		w.expectListed(history.Filter{}, "runs")
	})
}

// The first attempt has ended only the root. Before the caller repeats it, somebody starts the ID again.
func TestTerminateTreeRepeatedAfterARestart(t *testing.T) {
	for name, again := range map[string]kin{"runs": {Children: kids("new")}, "has ended": {Children: kids("new"), Ends: true}} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				withOrphans(w)
				a := w.start("a", 1)
				w.ready()
				w.found("root", kin{Children: kids("old"), Next: &kin{}})
				req := api.TerminateRequest{Instance: refOf("root"), Recurse: true, Identity: requestNow("terminate")}
				if _, err := route.Terminate.Invoke(w.within(time.Minute), a.Router, req); err != nil {
					t.Fatal(err)
				}
				w.found("root", again)
				if err := a.Terminate(w.within(time.Minute), req); err != nil {
					t.Fatal(err)
				}
				w.expectListed(history.Filter{Status: stillOpen.Status, Parent: "root"}, "new")
			})
		})
	}
}

func TestTerminateTreeAfterRestarts(t *testing.T) {
	for _, restarts := range []int{1, 10} {
		bubble(t, func(t *testing.T, w *testCluster) {
			withOrphans(w)
			w.bind = func(r *reprise.Registry, node string) {
				bindAncestor(r, node)
				renewing := reprise.NewOrchestrator[int, int]("renewing")
				reprise.Bind(r, renewing, func(o *reprise.Orchestration, _ int) (int, error) {
					ancestor.Start(o, kin{})
					if err := o.Sleep(2 * time.Second); err != nil {
						return 0, err
					}
					return 0, renewing.ContinueAsNew(o, 0)
				})
			}
			a := w.start("a", 1)
			w.ready()
			w.found("root", kin{Children: kids("unrelated"), Ends: true})
			again := startOf("renewing", "root", 0)
			again.Reuse = api.DefaultReuse()
			w.mustStart(again)
			for i := range restarts {
				err := a.Terminate(w.within(time.Minute), api.TerminateRequest{Instance: refOf("root")})
				if err == nil {
					_, err = a.Restart(w.within(time.Minute), cluster.AnewRequest{Undone: allowRepeats, Instance: refOf("root"), As: "root", Execution: history.ExecutionID(fmt.Sprint("again", i))})
				}
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(3 * time.Second) // of simulated time, until it has continued as new
			}
			w.terminateTree("root")
			w.expectListed(stillOpen, "unrelated")
		})
	}
}
