//go:build long

package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/leader"
)

// Many scheduled starts with slow episodes are due on one node, which dies while they wait.
func TestBacklogOfScheduledStartsSurvivesItsLeader(t *testing.T) {
	const backlog = 150
	bubble(t, func(t *testing.T, w *testCluster) {
		w.bind = func(r *reprise.Registry, _ string) {
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("report"), func(_ *reprise.Orchestration, n int) (int, error) {
				//reprisevet:ignore it stands for code that needs the processor
				time.Sleep(500 * time.Millisecond)
				return n, nil
			})
			reprise.Bind(r, reprise.NewOrchestrator[int, int]("nap"), func(o *reprise.Orchestration, n int) (int, error) {
				o.Sleep(time.Millisecond)
				return n, nil
			})
		}
		w.configure = func(c *cluster.Config) { c.Limits = leader.Limits{Episodes: 2, Runnable: 8, Timers: 8} }
		w.three()
		a := w.nodes["a"]
		w.eventually(a, "leaders are spread", spreadAsPreferred)
		due := time.Now().Add(time.Minute)
		var all []api.InstanceRef
		for i := range backlog {
			req := startOf("report", w.idLedBy("b", fmt.Sprint(i, "-")), i)
			req.ScheduledStart = due.Add(time.Duration(i) * time.Microsecond)
			all = append(all, w.launch(a, req))
		}
		last := all[backlog-1]
		time.Sleep(time.Until(due) + time.Second) // of simulated time, until the backlog shows
		for i, id := range []string{w.idLedBy("b", "near-"), w.idLedBy("b", "later-")} {
			if i > 0 {
				w.crash("b")
				time.Sleep(5 * time.Second) // of simulated time, until another node leads
			}
			w.endsSoon(w.launch(a, startOf("nap", id, 0)))
			answer, err := a.Why(w.within(time.Minute), last)
			if want := `for its turn, with many timers and retries of "report"`; err != nil || !strings.Contains(answer.String(), want) {
				t.Fatalf("after %d crashes, the last instance: %v, %v; want %q", i, answer, err, want)
			}
		}
		for i, ref := range all {
			if in := w.end("a", ref); in.Status != history.Completed || string(in.Output) != fmt.Sprint(i) {
				t.Errorf("%s is %v with the output %s", ref.ID, in.Status, in.Output)
			}
		}
	})
}
