//go:build long

package nodetest

import (
	"context"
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
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/freeze"
	"github.com/reprise-run/reprise/partition/leader"
)

// twoStepWays are the inputs of the orchestrator of [bindTwoSteps], and the IDs of its instances.
var twoStepWays = []string{"plain", "once", "limited", "local", "timer"}

// bindTwoSteps binds an orchestrator whose first activity ends when release is closed. Its input says how it calls them.
func bindTwoSteps(ran *ledger, release <-chan struct{}) func(*reprise.Registry, string) {
	step := reprise.NewActivity[string, reprise.None]("frozen.step")
	both := reprise.NewOrchestrator[string, reprise.None]("two-steps")
	return func(r *reprise.Registry, _ string) {
		reprise.Bind(r, step, func(ctx context.Context, what string) (reprise.None, error) {
			ran.write("%s", what)
			select {
			case <-release:
			case <-ctx.Done():
			}
			return reprise.None{}, ctx.Err()
		})
		reprise.Bind(r, both, func(o *reprise.Orchestration, how string) (none reprise.None, err error) {
			if how == "local" {
				_, err = step.Call(o, "first "+how, reprise.Local())
			} else {
				_, err = step.Call(o, "first "+how, reprise.AtMostOnce())
			}
			switch {
			case err != nil:
				return none, err
			case how == "once":
				return step.Call(o, "second "+how, reprise.AtMostOnce())
			case how == "limited":
				return step.Call(o, "second "+how, reprise.Uses(trickle))
			case how == "timer":
				if err := o.Sleep(time.Second); err != nil {
					return none, err
				}
				return step.Call(o, "second "+how, reprise.Local())
			}
			return step.Call(o, "second "+how)
		})
	}
}

// freezeBetweenSteps freezes the cluster while the first steps run.
func freezeBetweenSteps(w *testCluster, n *testNode, ran *ledger, release chan<- struct{}) {
	w.t.Helper()
	for _, how := range twoStepWays {
		w.launch(n, startOf("two-steps", how, how))
	}
	w.until("the first steps run", func() bool { return len(ran.read()) == len(twoStepWays) })
	if err := n.FreezeCluster(w.within(1100 * time.Millisecond)); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), `activity "frozen.step"`) {
		w.t.Fatalf("a freeze while activities run: %v", err)
	}
	refusesChanges(w, n)
	if a, err := n.Why(w.within(time.Minute), refOf("plain")); err != nil || !strings.Contains(strings.Join(a.Sentences, " "), "frozen.step") {
		w.t.Errorf("why, of an instance for which the freeze waits: %q, %v", a.Sentences, err)
	}
	if backup, _, _ := w.backUp(n); (cluster.Cut{Settings: backup.Settings}).Frozen() {
		w.t.Error("a backup counts as frozen while activities run")
	}
	close(release)
	w.eventually(n, "the freeze completes without its caller", func(d api.Cluster) bool { return d.Frozen && !d.Freezing })
}

func refusesChanges(w *testCluster, n *testNode) {
	w.t.Helper()
	for i := range 20 {
		if _, err := n.StartInstance(w.within(time.Minute), startOf("chain", fmt.Sprint("refused-", i), 1)); !errors.Is(err, api.ErrFrozen) {
			w.t.Fatalf("a start: %v", err)
		}
	}
	if err := n.SetTaskHub(w.within(time.Minute), "other", &history.HubSettings{}); !errors.Is(err, api.ErrFrozen) {
		w.t.Errorf("a change of settings: %v", err)
	}
	if p, err := n.Preview(w.within(time.Minute), refOf("plain"), history.Change{Action: history.Terminate}); err != nil || !strings.Contains(p.Refusal, "frozen") {
		w.t.Errorf("a preview: %+v, %v", p, err)
	}
}

// eachStepRanOnce waits for the end of all instances.
func eachStepRanOnce(w *testCluster, ran *ledger) {
	w.t.Helper()
	var want []string
	for _, how := range twoStepWays {
		if in := w.end("a", refOf(how)); in.Status != history.Completed {
			w.t.Errorf("%s is %v: %+v", how, in.Status, in.Failure)
		}
		want = append(want, "first "+how, "second "+how)
	}
	if slices.Sort(want); !slices.Equal(slices.Sorted(slices.Values(ran.read())), want) {
		w.t.Errorf("%q ran, want %q", ran.read(), want)
	}
}

func TestFreezeLastsUntilTheThaw(t *testing.T) {
	for _, kills := range []bool{false, true} {
		t.Run(fmt.Sprint("kills=", kills), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				ran, release := new(ledger), make(chan struct{})
				w.bind = bindTwoSteps(ran, release)
				w.configure = func(c *cluster.Config) { // as on nodes whose layouts are old
					c.TuneLeader = func(l *leader.Config) { l.Freeze = func() freeze.State { return freeze.State{} } }
				}
				w.three()
				freezeBetweenSteps(w, w.nodes["b"], ran, release)
				for _, name := range []string{"a", "b", "c"} {
					if kills {
						w.crash(name)
						w.start(name, 3)
						w.ready()
					}
					pass(10 * time.Second)
				}
				n := w.nodes["c"]
				refusesChanges(w, n)
				w.everyNodeSays("reprise_cluster_frozen", 1)
				a, err := n.Why(w.within(time.Minute), refOf("plain"))
				if err != nil || !strings.Contains(strings.Join(a.Sentences, " "), "the cluster's freeze") || !slices.Contains(a.Advice[0].Command, "thaw") {
					t.Errorf("why: %+v, %v", a, err)
				}
				if _, err := n.Query(w.within(time.Minute), api.QueryRequest{Instance: refOf("timer"), Name: "any"}); !errors.Is(err, api.ErrFrozen) {
					t.Errorf("a query: %v", err)
				}
				if len(ran.read()) != len(twoStepWays) {
					t.Fatalf("until the thaw, %q ran", ran.read())
				}
				if err := n.ThawCluster(w.within(time.Minute)); err != nil {
					t.Fatal(err)
				}
				if _, err := n.FreezeWaitsFor(w.within(time.Minute), 0); !errors.Is(err, manage.ErrThawed) {
					t.Errorf("a wait after the thaw: %v", err)
				}
				eachStepRanOnce(w, ran)
				w.run(n, n, startOf("chain", "refused-0", 1))
			})
		})
	}
}

func TestFreezeWaitsForLocalActivities(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		ran, release := new(ledger), make(chan struct{})
		w.bind = bindTwoSteps(ran, release)
		n := w.start("a", 1)
		w.ready()
		w.launch(n, startOf("two-steps", "local", "local"))
		if err := n.FreezeCluster(w.within(1100 * time.Millisecond)); err == nil || !strings.Contains(err.Error(), `"default/local" runs`) {
			t.Errorf("while it runs: %v", err)
		}
		close(release)
		if err := n.FreezeCluster(w.within(time.Minute)); err != nil {
			t.Error(err)
		}
	})
}

func TestRestoreOfAFrozenCluster(t *testing.T) {
	for _, partitions := range []int{4, 7} { // the same number, and another one
		t.Run(fmt.Sprint(partitions), func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				ran, release := new(ledger), make(chan struct{})
				w.bind = bindTwoSteps(ran, release)
				n := w.start("a", 1)
				w.ready()
				freezeBetweenSteps(w, n, ran, release)
				backup, _, _ := w.backUp(n)
				late := startOf("chain", "late", 1)
				late.Identity = requestNow("sent to the old cluster")

				n = w.redeal(backup, cluster.RestoreConfig{Partitions: partitions, Resume: true, StillFrozen: true})
				eachStepRanOnce(w, ran)
				w.run(n, n, late)

				// That cluster has done the work, so the next one must not trust the freeze.
				n = w.redeal(backup, cluster.RestoreConfig{Partitions: partitions, Resume: true})
				if in := w.end("a", refOf("once")); in.Status != history.Failed || !strings.Contains(in.Failure.Message, "at most once") {
					t.Errorf("without StillFrozen, the instance is %v: %+v", in.Status, in.Failure)
				}
				// Its heirs do not know the old requests either.
				if err := n.FreezeCluster(w.within(time.Minute)); err != nil {
					t.Fatal(err)
				}
				backup, _, _ = w.backUp(n)
				n = w.redeal(backup, cluster.RestoreConfig{Partitions: 4, Resume: true, StillFrozen: true})
				if _, err := n.StartInstance(w.within(time.Minute), late); !errors.Is(err, api.ErrRequestExpired) {
					t.Errorf("a request from before an ordinary restore: %v", err)
				}
			})
		})
	}
}

// A freeze refuses heartbeats, so their absence must not end the attempt.
func TestTokenOutlivesAFreeze(t *testing.T) {
	outside := reprise.NewActivity[reprise.None, string]("outside")
	waits := reprise.NewOrchestrator[reprise.None, string]("waits")
	for name, goOn := range map[string]func(*testCluster, *testNode) *testNode{
		"thaw": func(w *testCluster, n *testNode) *testNode {
			if err := n.ThawCluster(w.within(time.Minute)); err != nil {
				w.t.Fatal(err)
			}
			return n
		},
		"restore": func(w *testCluster, n *testNode) *testNode {
			backup, _, _ := w.backUp(n)
			return w.redeal(backup, cluster.RestoreConfig{Partitions: 9, Resume: true, StillFrozen: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, w *testCluster) {
				var tokens ledger
				w.bind = func(r *reprise.Registry, _ string) {
					reprise.Bind(r, outside, func(ctx context.Context, _ reprise.None) (string, error) {
						tokens.write("%s", reprise.Attempt(ctx).Token())
						return "", reprise.ErrPending
					})
					reprise.Bind(r, waits, func(o *reprise.Orchestration, none reprise.None) (string, error) {
						return outside.Call(o, none, reprise.HeartbeatTimeout(20*time.Second), reprise.Retry(1, 0))
					})
				}
				n := w.start("a", 1)
				w.ready()
				for i, id := range []string{"completed", "silent"} {
					w.launch(n, startOf("waits", id, nil))
					w.until("the activity has a token", func() bool { return len(tokens.read()) > i })
				}
				if err := n.FreezeCluster(w.within(time.Minute)); err != nil {
					t.Fatal(err)
				}
				pass(time.Minute)
				n = goOn(w, n)
				pass(5 * time.Second)
				token, err := history.ParseAttemptToken(tokens.read()[0])
				if err == nil {
					err = n.CompleteActivity(w.within(time.Minute), api.CompleteRequest{Token: token, Result: history.Payload(`"done"`)})
				}
				if in := w.end("a", refOf("completed")); err != nil || string(in.Output) != `"done"` {
					t.Errorf("the output is %s: %v", in.Output, err)
				}
				if in := w.end("a", refOf("silent")); in.Status != history.Failed || !strings.Contains(in.Failure.Message, "no heartbeat") {
					t.Errorf("the silent one is %v: %+v", in.Status, in.Failure)
				}
			})
		})
	}
}

func TestDeletionOfATaskHubOutlivesAFreeze(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n := w.start("a", 1)
		w.ready()
		if err := errors.Join(n.DeleteTaskHub(w.within(time.Minute), "gone"), n.FreezeCluster(w.within(time.Minute))); err != nil {
			t.Fatal(err)
		}
		backup, _, _ := w.backUp(n)
		n = w.redeal(backup, cluster.RestoreConfig{Partitions: 2, StillFrozen: true})
		if hub, err := n.TaskHub(w.within(time.Minute), "gone"); err != nil || !hub.Settings.Deleted {
			t.Errorf("the task hub: %+v, %v", hub, err)
		}
	})
}
