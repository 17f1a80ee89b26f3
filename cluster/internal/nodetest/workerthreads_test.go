//go:build long

package nodetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	dt "github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/testworker"
)

// timedNaps starts so many runs of one activity with a timeout.
func timedNaps(w *testCluster, runs int, takes, timeout time.Duration) (all []api.InstanceRef) {
	in := taggedNaps{naps{1, takes}, map[string]string{"reprise.timeout": timeout.String()}}
	for i := range runs {
		all = append(all, w.submit(startOf("naps", fmt.Sprint("timed-", i), in)))
	}
	return all
}

// napper starts a worker that runs only the activity "nap", so that no turn shows its threads. Another runs the turns.
func napper(w *testCluster, like sdk) *sdkWorker {
	w.sdkWorker("n1", javaScript, onlyTurns)
	return w.sdkWorker("n2", like, onlyNaps)
}

func onlyTurns(tw *testworker.Worker) {
	tw.Request.WorkItemFilters = &dt.WorkItemFilters{Orchestrations: []*dt.OrchestrationFilter{{Name: "naps"}}}
}

func onlyNaps(tw *testworker.Worker) {
	tw.Request.WorkItemFilters = &dt.WorkItemFilters{Activities: []*dt.ActivityFilter{{Name: "nap"}}}
}

func TestTimedActivitiesDoNotExpireInAWorkersQueue(t *testing.T) {
	for name, c := range map[string]struct {
		sdk
		runs   int
		within time.Duration
	}{"Python": {python, 30, 25 * time.Second}, "Java": {java, 4, 20 * time.Second}, "JavaScript": {javaScript, 30, 5 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			withImpatientNodes(t, func(t *testing.T, w *testCluster) {
				s := w.sdkWorker("n2", c.sdk)
				w.allComplete(c.within, timedNaps(w, c.runs, 4*time.Second, 6*time.Second)...)
				s.expect(t, c.runs, 0)
			})
		})
	}
}

func TestTimedActivitiesFindMoreThreadsThanTheDefault(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		s := napper(w, sdk{agent: python.agent, threads: 32, limit: python.limit})
		w.allComplete(22*time.Second, timedNaps(w, 120, 2*time.Second, 3*time.Second)...) // six threads would need 40
		s.expect(t, 120, 0)
	})
}

func TestTimedActivitiesGetThroughABacklogOfOthers(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		s := napper(w, python)
		w.submit(startOf("naps", w.idLedBy("n3", "backlog"), naps{300, 2 * time.Second}))
		w.until("all threads are busy", func() bool { return s.activities() >= python.threads })
		in := taggedNaps{naps{2, 2 * time.Second}, map[string]string{"reprise.timeout": "3s", "reprise.priority": "1"}}
		w.allComplete(30*time.Second, w.submit(startOf("naps", w.idLedBy("n3", "timed"), in)))
	})
}

func TestTimedActivitiesExpireInAWorkerThatHangs(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		napper(w, python)
		all := timedNaps(w, python.threads+1, time.Hour, 2*time.Second)
		time.Sleep(90 * time.Second) // the last one waits for a thread until the node gives the others up
		for _, ref := range all {
			w.endsAs(ref, history.Failed, "")
		}
	})
}
