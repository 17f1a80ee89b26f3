package activities

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
	"github.com/reprise-run/reprise/internal/stall"
)

// countingCode binds all activities, and counts the attempts that begin.
type countingCode struct{ begun int }

func (*countingCode) Activities() []string                 { return []string{"pay"} }
func (*countingCode) Binds(string) bool                    { return true }
func (*countingCode) Limits(string) reprise.ActivityLimits { return reprise.ActivityLimits{} }
func (c *countingCode) Start(context.Context, contract.ActivityTask, func(history.Payload), func(contract.ActivityResult, <-chan struct{})) {
	c.begun++
}

// The request has waited in the socket, and its leader has long given it up.
func TestNodeThatStoodStillBeginsNoAttemptAtFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		code, stalls := new(countingCode), stall.NewWatch(stall.NodeLimit)
		_, w := New(Config{
			Ctx: t.Context(), Tasks: new(sync.WaitGroup), Capacity: 8, Code: code, Stalls: stalls,
			HubLimit: func(history.TaskHub) int { return 0 }, Clock: time.Now,
		})
		tasks := []contract.ActivityTask{{Name: "pay"}}
		time.Sleep(time.Minute) // nobody looks at the watch
		if v := w.take("n2", tasks); v[0] != verdictFull || code.begun != 0 {
			t.Fatalf("after the stall: verdict %d, %d begun", v[0], code.begun)
		}
		if err := stalls.Await(t.Context()); err != nil {
			t.Fatal(err)
		}
		if v := w.take("n2", tasks); v[0] != verdictTaken || code.begun != 1 {
			t.Errorf("after catching up: verdict %d, %d begun", v[0], code.begun)
		}
	})
}
