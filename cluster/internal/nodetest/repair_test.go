//go:build long

package nodetest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
)

// An operator ends the back-off of one activity, and gives another one its result, by way of any
// node and after the death of their leader. Metrics count what ran.
func TestRepairActivities(t *testing.T) {
	bubble(t, func(t *testing.T, w *testCluster) {
		var bankWorks ledger
		w.bind = bindJobs(func(context.Context, string, string) (string, error) {
			if len(bankWorks.read()) == 0 {
				return "", errors.New("the bank is closed")
			}
			return "paid", nil
		}, reprise.Retry(5, 100*time.Hour))
		w.three()
		ref := w.begin("b", 2)
		w.until("both are in a back-off", func() bool {
			in, err := w.nodes["a"].Status(w.within(time.Minute), api.StatusRequest{Instance: ref})
			return err == nil && strings.Count(strings.Join(in.Waiting, "\n"), "the bank is closed") == 2
		})
		w.crash("b")
		bankWorks.write("yes")
		activity := func(task int32) api.PendingActivity { return api.PendingActivity{Instance: ref, TaskID: task} }
		who := api.RequestIdentity{ID: "r", Sent: time.Now()}
		if err := w.nodes["a"].RetryNow(w.within(time.Minute), api.RetryNowRequest{Activity: activity(1), Identity: who}); err != nil {
			t.Fatal(err)
		}
		who.ID = "s"
		if err := w.nodes["c"].Resolve(w.within(time.Minute), api.ResolveRequest{Activity: activity(2), Result: history.Payload(`"by hand"`), Identity: who}); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if in := w.end("c", ref); string(in.Output) != `["paid","by hand"]` || time.Since(began) > time.Hour {
			t.Errorf("%s after %v", in.Output, time.Since(began))
		}
		for _, n := range []string{"a", "c"} {
			who.ID = "late " + n
			err := w.nodes[n].RetryNow(w.within(time.Minute), api.RetryNowRequest{Activity: activity(1), Identity: who})
			if !errors.Is(err, api.ErrStale) || !strings.Contains(err.Error(), "it is not pending") {
				t.Errorf("by way of %s: %v", n, err)
			}
		}
	})
}
