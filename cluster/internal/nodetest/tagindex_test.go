//go:build long

package nodetest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/internal/manage"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/tagfilter"
	"github.com/reprise-run/reprise/partition"
)

// An idle cluster builds the index that its old data lacks. A list goes on through a crash, and a job keeps its conditions.
func TestTagsThroughAnUpgrade(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.restoreOld("level5-tags", "a", "b", "c") // the runs 0 to 19, whose customer is their number modulo 2
		q := cluster.InstancesQuery{Hub: "default", Filter: history.Filter{Tags: map[string]string{"customer": "1"}}, Limit: 4}
		page := func(want string) {
			t.Helper()
			list, err := w.nodes["b"].Instances(w.within(time.Minute), q)
			var got []string
			for _, in := range list.Instances {
				got = append(got, string(in.Ref.ID))
			}
			if q.Cursor = list.Cursor; err != nil || list.Incomplete || strings.Join(got, " ") != want {
				t.Fatalf("the page has %v, %v; want %s", got, err, want)
			}
		}
		where, err := tagfilter.Parse("customer in 1,5", "total>=5", "total<19")
		if err != nil {
			t.Fatal(err)
		}
		purge := func() (int64, error) {
			return w.nodes["b"].StartJob(w.within(time.Minute), manage.JobRequest{
				ID: "purge", Execution: "0f", Hub: "default", Filter: history.Filter{Where: where}, Change: history.Change{Action: history.Purge}, Identity: requestNow("purge"),
			})
		}
		page("19 17 15 13")
		indexHas := func(want int) {
			t.Helper()
			if _, _, tables := w.backUp(w.nodes["b"]); tables[partition.TableIndex] != want {
				t.Errorf("the index has %d rows, want %d", tables[partition.TableIndex], want)
			}
		}
		page("11 9 7 5")
		pass(time.Minute)
		indexHas(2 * 20)
		w.crash("a")
		page("3 1")
		if matched, err := purge(); err != nil || matched != 7 {
			t.Fatalf("the job matches %d, %v", matched, err)
		}
		pass(time.Minute)
		page("19 3 1")
		indexHas(2*13 + 1) // the job has a tag
	})
}

// Code changes its tags in each execution, and operators run it again in every way.
func TestIndexFollowsEveryNewRun(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var repaired atomic.Bool
		staged, step := reprise.NewOrchestrator[int, int]("staged"), reprise.NewActivity[int, int]("staged-step")
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, step, func(context.Context, int) (int, error) {
				if !repaired.Load() {
					return 0, reprise.NewError("refused", "broken")
				}
				return 0, nil
			})
			reprise.Bind(r, staged, func(o *reprise.Orchestration, n int) (int, error) {
				if err := o.SetTag("round", fmt.Sprint(n)); err != nil {
					return 0, err
				}
				if n < 2 {
					return 0, staged.ContinueAsNew(o, n+1)
				}
				_, err := step.Call(o, n)
				return 0, errors.Join(err, o.SetTag("failed", fmt.Sprint(err != nil)))
			})
		}
		w.start("a", 1)
		w.ready()
		a, ctx := w.nodes["a"], w.within(24*time.Hour)
		finds := func(err error, want map[string]int64) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			pass(time.Minute)
			var rows int64
			for tag, n := range want {
				key, value, _ := strings.Cut(tag, "=")
				got, err := a.CountInstances(ctx, cluster.CountQuery{Hub: "default", Filter: history.Filter{Tags: map[string]string{key: value}}})
				if rows += n; err != nil || got.Groups[""] != n {
					t.Errorf("%s: %v, %v; want %d", tag, got.Groups, err, n)
				}
			}
			if _, _, tables := w.backUp(a); int64(tables[partition.TableIndex]) != rows {
				t.Errorf("the index has %d rows, want %d", tables[partition.TableIndex], rows)
			}
		}
		ref := w.launch(a, startOf(staged.Name(), "first", 0))
		finds(nil, map[string]int64{"round=2": 1, "failed=true": 1})
		_, err := a.Fork(ctx, cluster.AnewRequest{Instance: ref, Undone: allowRepeats, Event: 4, As: "fork", Execution: "0f"})
		finds(err, map[string]int64{"round=2": 2, "failed=true": 2})
		repaired.Store(true)
		finds(a.Rewind(ctx, api.RewindRequest{Instance: ref}), map[string]int64{"round=2": 2, "failed=true": 1, "failed=false": 1})
		ref.ID = "fork"
		_, err = a.Restart(ctx, cluster.AnewRequest{Undone: allowRepeats, Instance: ref, As: ref.ID, Execution: "1f", Identity: requestNow("restart")})
		finds(err, map[string]int64{"round=2": 2, "failed=false": 2})
	})
}
