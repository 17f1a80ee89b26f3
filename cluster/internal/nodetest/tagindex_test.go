//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/cluster/layout"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

// An idle cluster builds the index after its upgrade. A list goes on through that and a crash, and a job keeps its conditions.
func TestTagsThroughAnUpgrade(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("tagging"), func(o *reprise.Orchestration, n int) (int, error) {
				return n, o.SetTag("total", fmt.Sprint(n))
			})
		}
		w.release(layout.EffectsLevel - 1)
		names := strings.Fields("a b c")
		for _, name := range names {
			w.start(name, 3)
		}
		w.ready()
		for i := range 20 {
			start := startOf("tagging", fmt.Sprint(i), i)
			start.Tags = map[string]string{"customer": fmt.Sprint(i % 2)}
			w.run(w.nodes["a"], w.nodes["a"], start)
			pass(time.Second)
		}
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
		where, err := history.ParseTagConditions("customer in 1,5", "total>=5", "total<19")
		if err != nil {
			t.Fatal(err)
		}
		purge := func() (int64, error) {
			return w.nodes["b"].StartJob(w.within(time.Minute), cluster.JobRequest{
				ID: "purge", Execution: "0f", Hub: "default", Filter: history.Filter{Where: where}, Change: history.Change{Action: history.Purge}, Identity: requestNow("purge"),
			})
		}
		page("19 17 15 13")
		if _, err := purge(); !errors.Is(err, cluster.ErrNeedsUpgrade) {
			t.Fatalf("a job with conditions before the upgrade: %v", err)
		}
		for _, name := range names {
			w.upgrade(name, layout.EffectsLevel)
		}
		pass(time.Minute)
		indexHas := func(want int) {
			t.Helper()
			if _, _, tables := w.backUp(w.nodes["b"]); tables[partition.TableIndex] != want {
				t.Errorf("the index has %d rows, want %d", tables[partition.TableIndex], want)
			}
		}
		indexHas(0)
		if _, err := w.nodes["a"].UpgradeCluster(w.within(time.Minute)); err != nil {
			t.Fatal(err)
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
