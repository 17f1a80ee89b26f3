//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
)

func TestHeartbeatsKeepTheAttemptOfAStoppingWorker(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, w *testCluster) {
		// A worker of n1 gets an attempt, and closes its stream. Its heartbeats go to n3, and n2 leads.
		leaves := func(id string) (p, other *puppet, it *dt.WorkItem, beat func(times int)) {
			p = w.puppet("n1", workers.Hello{})
			w.submit(startOf("script", w.idLedBy("n2", id), 0))
			p.decide(p.next(), taggedAction(1, "envelope=true", "at-most-once=true"))
			it = p.next()
			token, err := history.ParseAttemptToken(p.open(it).Token)
			p.must(err)
			beat = func(times int) {
				for range times {
					time.Sleep(800 * time.Millisecond) // of simulated time, between heartbeats
					p.must(w.nodes["n3"].HeartbeatActivity(w.within(time.Minute), api.HeartbeatRequest{Token: token}))
				}
			}
			other = w.puppet("n3", workers.Hello{})
			beat(1)
			p.leave()
			return p, other, it, beat
		}

		for _, kill := range []struct {
			id     string
			beats  int
			within time.Duration
		}{{"killed", 0, workerGrace + time.Second}, {"killed-in-its-stop", 3, workerGrace + time.Second}} {
			_, other, _, beat := leaves(kill.id)
			beat(kill.beats)
			killed := time.Now()
			turn := other.nextAfterGrace()
			if lastNew(turn).GetTaskFailed() == nil || time.Since(killed) > kill.within {
				t.Fatalf("%s: got %v after %v, want a failure within %v", kill.id, lastNew(turn), time.Since(killed), kill.within)
			}
			other.decide(turn, endAction(history.Failed, ""))
			other.leave()
			time.Sleep(time.Second) // until all nodes know that it has gone
		}

		p, other, it, beat := leaves("stops")
		beat(10)
		w.crash("n2")
		beat(40)
		p.finish(it, "1")
		if got := lastNew(other.next()); got.GetTaskCompleted() == nil {
			t.Errorf("the orchestrator gets %v, want the result", got)
		}
	})
}
