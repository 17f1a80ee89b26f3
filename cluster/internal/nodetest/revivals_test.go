//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// sweepTime is longer than leaders need to offer a few quiet runs to new workers.
const sweepTime = 25 * time.Second

// quietRuns are runs whose result was taken by a Python release that lacks their step.
type quietRuns struct {
	*testCluster
	refs   []api.InstanceRef
	worker *sdkWorker
	turns  atomic.Int64 // of the wrong releases
}

// withQuietRuns restores runs that got stuck in their first or second step, when task hubs did not park code that does
// not fit. No worker is connected.
func withQuietRuns(t *testing.T, step int, f func(*testing.T, *testCluster, *quietRuns)) {
	bubble(t, func(t *testing.T, w *testCluster) {
		w.configure = func(c *cluster.Config) { c.WorkerStepTimeout = stepTimeout }
		w.restoreOld(fmt.Sprint("level7-quiet-in-step-", step), "n1", "n2", "n3")
		q := &quietRuns{testCluster: w}
		list, err := w.nodes["n1"].Instances(w.within(time.Minute), cluster.InstancesQuery{Hub: "default"})
		if q.must(err); len(list.Instances) != 3*step {
			t.Fatalf("the backup has the runs %+v", list.Instances)
		}
		for _, in := range list.Instances {
			q.refs = append(q.refs, in.Ref)
		}
		f(t, w, q)
	})
}

// keepOne terminates all runs but the first.
func (q *quietRuns) keepOne() {
	for _, ref := range q.refs[1:] {
		q.must(q.nodes["n1"].Terminate(q.within(time.Minute), api.TerminateRequest{Instance: ref}))
	}
	q.refs = q.refs[:1]
}

// deploy replaces the worker for turns. If wrong is set, its code ends with that before its first step.
func (q *quietRuns) deploy(like sdk, wrong error) {
	if q.worker != nil {
		q.worker.kill()
		time.Sleep(time.Second) // until all nodes know that it has gone
	}
	q.worker = q.sdkWorker("n1", like, onlyTurns, func(tw *testworker.Worker) {
		if wrong != nil {
			tw.Orchestrators["naps"] = func(*testworker.Orchestration, []byte) ([]byte, error) {
				q.turns.Add(1)
				return nil, wrong
			}
		}
	})
}

func (q *quietRuns) must(err error) {
	q.t.Helper()
	if err != nil {
		q.t.Fatal(err)
	}
}

// stayFor checks that the runs do not change for a while, and how many turns a wrong release gets meanwhile.
func (q *quietRuns) stayFor(d time.Duration, turns int) {
	q.t.Helper()
	state := func() (all string) {
		for _, ref := range q.refs {
			in := q.status(q.nodes["n1"], ref)
			all += fmt.Sprintln(in.Status, in.HistoryEvents, in.Updated, in.Parked)
		}
		return all
	}
	before := state()
	q.turns.Store(0)
	time.Sleep(d) // of simulated time
	if after, got := state(), q.turns.Load(); after != before || got != int64(turns) {
		q.t.Fatalf("after %d turns, the runs are\n%swant %d turns and\n%s", got, after, turns, before)
	}
}

func TestQuietRunsContinueAfterARollback(t *testing.T) {
	withQuietRuns(t, 1, func(t *testing.T, w *testCluster, q *quietRuns) {
		q.deploy(python, errors.New("lost by the SDK"))
		w.tells(time.Second, q.refs[0], "its last turn with no action", "roll it back")
		counts, err := w.nodes["n1"].CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", By: history.GroupByCause})
		if q.must(err); len(counts.Groups) > 0 {
			t.Errorf("the runs count as waiting for %v", counts.Groups)
		}

		q.stayFor(2*sweepTime, 2*len(q.refs)) // only once, with the whole history and the cut one
		q.deploy(javaScript, errors.New("this SDK reports it"))
		q.stayFor(sweepTime, len(q.refs))

		q.must(w.nodes["n1"].Suspend(w.within(time.Minute), api.SuspendRequest{Instance: q.refs[0]}))
		q.deploy(python, nil)
		w.allComplete(sweepTime, q.refs[1:]...)
		q.stayFor(time.Second, 0)
		q.must(w.nodes["n1"].Resume(w.within(time.Minute), api.ResumeRequest{Instance: q.refs[0]}))
		w.allComplete(time.Second, q.refs[0])
	})
}

func TestQuietRunsContinueWithANewLeader(t *testing.T) {
	withQuietRuns(t, 1, func(t *testing.T, w *testCluster, q *quietRuns) {
		q.deploy(python, nil)
		w.crash("n3")
		w.allComplete(2*sweepTime, q.refs...)
	})
}

func TestQuietRunsContinueAfterARestart(t *testing.T) {
	withQuietRuns(t, 1, func(t *testing.T, w *testCluster, q *quietRuns) {
		nodes := []string{"n1", "n2", "n3"}
		for _, node := range nodes {
			w.crash(node)
		}
		for _, node := range nodes {
			w.start(node, len(nodes))
		}
		w.ready()
		q.deploy(python, nil)
		w.allComplete(2*sweepTime, q.refs...)
	})
}
