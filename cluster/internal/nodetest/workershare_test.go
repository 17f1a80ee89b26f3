//go:build long

package nodetest

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestWorkersThatJoinLaterGetTheirShare(t *testing.T) {
	dose.FullOnly(t, "it runs hundreds of activities")
	for name, c := range map[string]struct {
		sdk
		naps
	}{
		"Java":               {java, naps{200, 300 * time.Millisecond}},
		"Java with long":     {java, naps{12, 15 * time.Second}},
		"Python":             {python, naps{200, 2 * time.Second}},
		"Python with long":   {python, naps{96, 20 * time.Second}},
		"an unknown program": {inOrder, naps{100, 2 * time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			withImpatientNodes(t, func(t *testing.T, w *testCluster) {
				all := []*sdkWorker{w.sdkWorker("n2", c.sdk)}
				ref := w.submit(startOf("naps", w.idLedBy("n3", "a"), c.naps))
				time.Sleep(5 * time.Second) // of simulated time, in which the first worker could take everything
				for _, node := range []string{"n1", "n1", "n2"} {
					all = append(all, w.sdkWorker(node, c.sdk))
				}
				w.crash("n3")
				w.allComplete(5*time.Minute, ref)
				sum := 0
				for i, s := range all {
					if sum += s.activities(); s.activities() < c.Count/6 {
						t.Errorf("worker %d has run %d of %d activities", i, s.activities(), c.Count)
					}
				}
				if sum != c.Count {
					t.Errorf("%d activities have begun, want %d", sum, c.Count)
				}
			})
		})
	}
}

func TestActivitiesThatWaitForEachOtherAllBegin(t *testing.T) {
	for like, within := range map[sdk]time.Duration{
		javaScript: 2 * time.Second, concurrent: 8 * time.Second, {agent: "grpc-dotnet/2.67.0", limit: 200}: 2 * time.Second,
		{agent: python.agent, limit: 6000}: time.Minute, // it has 64 threads by default, and was given more
	} {
		withImpatientNodes(t, func(t *testing.T, w *testCluster) {
			s := w.sdkWorker("n2", like)
			w.allComplete(within, w.submit(startOf("meeting", w.idLedBy("n1", "a"), naps{Count: 100})))
			s.expect(t, 100, 0)
		})
	}
}

func TestListShowsWhatAWorkerWithoutALimitGets(t *testing.T) {
	withImpatientNodes(t, func(t *testing.T, w *testCluster) {
		w.sdkWorker("n2", java)
		ref := w.submit(startOf("go.naps", "a", naps{5, time.Minute}))
		w.tells(2*time.Second, ref, "all workers that run it are full")
		all, err := w.nodes["n1"].Workers(w.within(time.Minute), ref.Hub)
		if err != nil || len(all) != 1 || all[0].Running[history.ActivityWork] != 2 || all[0].Limits[history.ActivityWork] != 2 {
			t.Errorf("n1 lists %+v, %v; want 2 activities of 2", all, err)
		}
	})
}
