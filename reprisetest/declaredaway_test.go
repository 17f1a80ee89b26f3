//go:build long

package reprisetest_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/reprisetest"
)

// The release with the limit has only been connected, and has started no job. The node has restarted since.
func TestRewindWithoutAWorkerFollowsTheDeclaration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var overloaded atomic.Bool
		var begun atomic.Int32
		release := func(mail reprise.Activity[int, reprise.None]) *reprise.Registry {
			r := reprise.NewRegistry()
			reprise.Bind(r, mail, reprise.NoOutput(func(context.Context, int) error {
				if overloaded.Load() {
					return reprise.NewError("overloaded", "too many mails")
				}
				begun.Add(1)
				time.Sleep(time.Minute)
				return nil
			}))
			return r
		}
		mail := reprise.NewActivity[int, reprise.None]("mail")
		old, limited := release(mail), release(mail.JobsInQueue(reprise.NewQueue("mails", reprise.InAll(1)), nil))
		s := &site{Node: reprisetest.Start(t, old, reprisetest.Plain()), host: "w1"}
		c, ids := s.Client(), []history.InstanceID{"a", "b", "c"}

		overloaded.Store(true)
		kill := s.runWorker(t, old)
		for _, id := range ids {
			if _, err := client.Execute(t.Context(), c, mail.Job(), 0, client.WithID(id)); err == nil {
				t.Fatal("the job has not failed")
			}
		}
		overloaded.Store(false)
		kill()
		time.Sleep(time.Minute)
		s.program = "limited"
		kill = s.runWorker(t, limited)
		time.Sleep(time.Minute)
		kill()
		s.Crash()
		time.Sleep(10 * time.Minute)

		for _, id := range ids {
			mustSucceed(t, c.Rewind(t.Context(), id, "repaired"))
		}
		s.runWorker(t, limited)
		time.Sleep(50 * time.Second)
		if n := begun.Load(); n != 1 {
			t.Errorf("%d jobs run, with the limit 1", n)
		}
		for _, id := range ids {
			_, err := client.Attach(c, mail.Job(), id).Result(t.Context())
			mustSucceed(t, err)
		}
	})
}
