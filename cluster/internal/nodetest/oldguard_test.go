//go:build long

package nodetest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/steps"
	"github.com/reprise-run/reprise/partition/leader"
)

func TestGuardNeedsTheFormatLevel(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.FormatLevel = history.EditionLevel - 1 }
		n, change := w.start("a", 1), history.Change{Action: history.Rewind, Guard: &history.Guard{}}
		w.ready()
		_, errPreview := n.Preview(t.Context(), refOf("i"), change)
		_, errJob := n.StartJob(t.Context(), cluster.JobRequest{ID: "job", Hub: refOf("i").Hub, Change: change})
		for i, err := range []error{errPreview, errJob, n.Rewind(t.Context(), leader.RewindRequest{Instance: refOf("i"), Guard: change.Guard})} {
			if !errors.Is(err, cluster.ErrNeedsUpgrade) {
				t.Errorf("call %d: %v", i, err)
			}
		}
	})
}

func TestGuardNeedsANewGoWorker(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		n, ref := w.start("a", 1), refOf("i")
		w.ready()
		connect := func(release string) {
			o := scriptedOffer("scripted")
			o.About.Release, o.About.Process = release, release
			w.scriptedGoWorker("a", ref.Hub, func(steps.Request) []byte {
				end := &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Message: "no"}}
				data, err := msgpack.Marshal(steps.Answer{Episode: history.EncodeEpisode(history.Episode{Decided: []history.Event{{Body: end}}})})
				if err != nil {
					t.Error(err)
				}
				return data
			}).offer(t, o)
			time.Sleep(time.Second)
		}
		objects := func(g *history.Guard, want ...history.Objection) {
			t.Helper()
			p, err := n.Preview(t.Context(), ref, history.Change{Action: history.Rewind, Guard: g})
			if err != nil || p.Plan == nil || !slices.Equal(p.Plan.Objections, want) {
				t.Errorf("%+v, %+v, %v; want %v", p, p.Plan, err, want)
			}
		}
		connect("0.5")
		if _, err := n.Execute(w.within(time.Minute), startOf("scripted", "i", 0)); err != nil {
			t.Fatal(err)
		}
		objects(nil)
		objects(&history.Guard{}, history.ObjectionOldWorker)
		req := leader.RewindRequest{Instance: ref, Guard: &history.Guard{}, Undone: history.KeepUndone.AllowRepeats()}
		if err := n.Rewind(t.Context(), req); !errors.Is(err, leader.ErrNotRewindable) {
			t.Errorf("rewind: %v", err)
		}
		connect("0.6")
		objects(&history.Guard{})
	})
}
