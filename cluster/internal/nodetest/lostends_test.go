//go:build long

package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster/internal/hosts/workers"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// release replaces the worker for turns. Its code takes steps of three seconds, and may then wait for an approval.
func (q *quietRuns) release(like sdk, steps int, waits bool) {
	if q.worker != nil {
		q.worker.kill()
		time.Sleep(time.Second) // until all nodes know that it has gone
	}
	q.worker = q.sdkWorker("n1", like, onlyTurns, func(tw *testworker.Worker) {
		tw.Orchestrators["naps"] = testworker.JSON(func(o *testworker.Orchestration, _ naps) (int, error) {
			q.turns.Add(1)
			for range steps {
				if err := o.Activity("nap", naps{1, 3 * time.Second}).Await(new(int)); err != nil {
					return 0, err
				}
			}
			if waits {
				return 1, o.AwaitEvent("approve")
			}
			return 1, nil
		})
	})
}

// inSecondStep returns a run for each of the leaders. It is in the second of two steps, and an approval follows.
func inSecondStep(w *testCluster, like sdk, leaders ...string) *quietRuns {
	q := &quietRuns{testCluster: w}
	w.sdkWorker("n2", javaScript, onlyNaps)
	q.release(like, 2, true)
	for i, node := range leaders {
		q.refs = append(q.refs, w.submit(startOf("naps", w.idLedBy(node, fmt.Sprint("order", i, "-")), naps{})))
	}
	time.Sleep(3500 * time.Millisecond) // of simulated time
	return q
}

func TestQuietRunsAreNotThoseThatRightlyWait(t *testing.T) {
	for _, like := range []sdk{python, javaScript} {
		withImpatientNodes(t, func(t *testing.T, w *testCluster) {
			q := inSecondStep(w, like, "n1", "n3")
			for _, ref := range q.refs {
				w.tells(5*time.Second, ref, "Find the name of the event")
			}
			q.release(like, 2, false) // would complete them
			q.stayFor(sweepTime, 0)
			q.release(like, 3, false) // would ship them
			q.stayFor(sweepTime, 0)
		})
	}
}

func TestQuietRunsThatWaitAgainGetNoFurtherTurn(t *testing.T) {
	withQuietRuns(t, 2, func(t *testing.T, w *testCluster, q *quietRuns) {
		q.keepOne()
		q.release(python, 1, false)
		w.tells(5*time.Second, q.refs[0], "lacks its last steps")
		q.release(python, 2, true)
		w.tells(sweepTime, q.refs[0], "Find the name of the event")
		q.release(python, 2, false)
		q.stayFor(sweepTime, 0)
	})
}

func TestHubParksCodeThatLosesItsEnd(t *testing.T) {
	for steps := range 2 {
		withImpatientNodes(t, func(t *testing.T, w *testCluster) {
			q := inSecondStep(w, python, "n1", "n3")
			q.release(python, steps, false)
			for _, ref := range q.refs {
				w.tells(5*time.Second, ref, "does not fit the history: it ends before the last recorded step")
			}
			q.must(w.nodes["n1"].LetFail(w.within(time.Minute), api.LetFailRequest{Instance: q.refs[0]}))
			w.endsAs(q.refs[0], history.Failed, "")
			q.release(python, 2, false)
			w.allComplete(sweepTime, q.refs[1])
		})
	}
}

func TestQuietRunsContinueAfterATransientError(t *testing.T) {
	withQuietRuns(t, 2, func(t *testing.T, w *testCluster, q *quietRuns) {
		q.keepOne()
		q.release(python, 1, false)
		w.tells(5*time.Second, q.refs[0], "lacks its last steps")
		q.worker.kill()
		p := w.puppet("n1", workers.Hello{})
		var heals time.Time
		for {
			select {
			case <-time.After(2 * sweepTime):
				t.Fatal("the run gets no further turn")
			case it := <-p.items:
				if heals.IsZero() {
					heals = time.Now().Add(5 * time.Second)
				}
				if time.Now().After(heals) {
					p.decide(it, endAction(history.Completed, "1"))
					w.endsAs(q.refs[0], history.Completed, "1")
					return
				}
				if p.try(it, taskAction(-1, "nap", "1")) == nil {
					t.Fatal("an invalid answer was accepted")
				}
			}
		}
	})
}

func TestQuietRunsContinueAtALimitedRate(t *testing.T) {
	withQuietRuns(t, 2, func(t *testing.T, w *testCluster, q *quietRuns) {
		q.release(python, 1, false)
		w.tells(5*time.Second, q.refs[0], "lacks its last steps")
		q.release(python, 2, false)
		w.allComplete(sweepTime, q.refs...)
		ends := map[uint32][]time.Time{}
		for _, ref := range q.refs {
			p, _ := w.nodes["n1"].Router.PartitionOf(ref)
			end := w.status(w.nodes["n1"], ref).Updated
			for _, other := range ends[p] {
				if gap := end.Sub(other).Abs(); gap < 90*time.Millisecond {
					t.Errorf("two extra turns in partition %d were %v apart, want ten a second", p, gap)
				}
			}
			ends[p] = append(ends[p], end)
		}
		if len(ends) == len(q.refs) {
			t.Error("no two runs share a partition")
		}
	})
}
