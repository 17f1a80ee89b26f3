package reprisetest_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// A job restarts one run a second, because of the limit of its task hub. After its cancellation, it restarts no more.
func TestCancelJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count = 40
		send := reprise.NewOrchestrator[int, int]("send")
		r := reprise.NewRegistry()
		reprise.Bind(r, send, func(_ *reprise.Orchestration, in int) (int, error) { return in, nil })
		n := reprisetest.Start(t, r)
		c, ctx := n.Client(), t.Context()
		for i := range count {
			if _, err := client.Execute(ctx, c, send, i); err != nil {
				t.Fatal(err)
			}
		}
		limited := c.SetTaskHub(ctx, "default", &history.HubSettings{Limits: history.HubLimits{StartsPerSecond: 1}})
		time.Sleep(time.Second) // a job changes instances that were created before it
		id, _, err := c.StartJob(ctx, client.Filter{Name: "send"}, client.Change{Action: history.Restart}, client.RepeatAllSteps())
		time.Sleep(5 * time.Second)
		if err := errors.Join(limited, err, c.CancelJob(ctx, id)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Hour)
		restarted := len(reprisetest.Inputs(n, send)) - count
		if restarted == 0 || restarted > 10 {
			t.Errorf("the job has restarted %d runs in five seconds", restarted)
		}
		var all []client.Job
		for job, err := range c.Jobs(ctx) {
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, job)
		}
		if len(all) != 1 || all[0].ID != id || all[0].Status != history.Canceled {
			t.Errorf("the jobs are %+v", all)
		}
		if err := c.CancelJob(ctx, "unknown"); !errors.Is(err, client.ErrNotFound) || !strings.HasSuffix(err.Error(), "no such job") {
			t.Errorf("cancel an unknown job: %v, want ErrNotFound", err)
		}
	})
}
