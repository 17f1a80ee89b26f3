//go:build long

package nodetest

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/reprise-run/reprise/cluster"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
	"github.com/reprise-run/reprise/partition/leader"
)

// sweepTime is longer than leaders need to offer a few quiet runs to new workers.
const sweepTime = 25 * time.Second

// quietRuns are runs whose result was taken by a Python release that lacks their step.
type quietRuns struct {
	*testCluster
	refs   []leader.InstanceRef
	worker *sdkWorker
	turns  atomic.Int64 // of the wrong releases
}

func newQuietRuns(w *testCluster) *quietRuns {
	q := &quietRuns{testCluster: w}
	s := w.sdkWorker("n2", python, onlyNaps)
	q.deploy(python, nil)
	for _, node := range []string{"n1", "n2", "n3"} {
		q.refs = append(q.refs, w.submit(startOf("naps", w.idLedBy(node, "order"), naps{1, 3 * time.Second})))
	}
	w.until("the activities run", func() bool { return s.activities() == len(q.refs) })
	q.deploy(python, errors.New("lost by the SDK"))
	for _, ref := range q.refs {
		w.until("the run is quiet", func() bool { return w.status(w.nodes["n1"], ref).Quiet })
	}
	return q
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

func (q *quietRuns) useEdition2() {
	q.must(q.nodes["n1"].SetTaskHub(q.within(time.Minute), "default", &history.HubSettings{Edition: 2}))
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
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		q := newQuietRuns(w)
		w.tells(time.Second, q.refs[0], "its last turn with no action", "roll it back", "--edition 2")
		q.stayFor(sweepTime, 0)
		counts, err := w.nodes["n1"].CountInstances(w.within(time.Minute), cluster.CountQuery{Hub: "default", By: history.GroupByCause})
		if q.must(err); len(counts.Groups) > 0 {
			t.Errorf("the runs count as waiting for %v", counts.Groups)
		}

		q.useEdition2()
		q.stayFor(2*sweepTime, 2*len(q.refs)) // only once, with the whole history and the cut one
		q.deploy(javaScript, errors.New("this SDK reports it"))
		q.stayFor(sweepTime, len(q.refs))

		q.must(w.nodes["n1"].Suspend(w.within(time.Minute), leader.SuspendRequest{Instance: q.refs[0]}))
		q.deploy(python, nil)
		w.allComplete(sweepTime, q.refs[1:]...)
		q.stayFor(time.Second, 0)
		q.must(w.nodes["n1"].Resume(w.within(time.Minute), leader.ResumeRequest{Instance: q.refs[0]}))
		w.allComplete(time.Second, q.refs[0])
	})
}

func TestQuietRunsContinueWithANewLeader(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		q := newQuietRuns(w)
		q.useEdition2()
		q.deploy(python, nil)
		w.crash("n3")
		w.allComplete(2*sweepTime, q.refs...)
	})
}

func TestQuietRunsContinueAfterARestart(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		q, nodes := newQuietRuns(w), []string{"n1", "n2", "n3"}
		q.useEdition2()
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
