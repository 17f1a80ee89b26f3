package workers

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/reprise-run/reprise/api/durabletask"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/contract"
)

// A hundred activities arrive in a second, and the worker begins each at once. They answer in order, so their
// delay looks like a queue.
func TestWorkerKeepsItsWindowWhenActivitiesGetSlower(t *testing.T) {
	for name, c := range map[string]struct {
		pace
		takes func(i int) time.Duration
	}{
		"after a quick one": {unknownPace, func(i int) time.Duration { return time.Duration(min(i, 1)) * 3 * time.Second }},
		"little by little":  {concurrentPace, func(i int) time.Duration { return time.Duration(min(i, 1500)) * 2 * time.Millisecond }},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t)
			items, _ := n.connect()
			n.pool.mu.Lock()
			n.pool.links[testCaller.Hub][0].window.pace = c.pace
			n.pool.mu.Unlock()
			began, refused := 0, 0
			for i := range 4000 {
				id, takes := fmt.Sprint(i), c.takes(began)
				task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: history.InstanceID(id)}}
				if n.pool.TakeActivity(task, func(contract.ActivityResult, <-chan struct{}) {}) != nil {
					began++
					token := (<-items).GetCompletionToken()
					defer time.AfterFunc(takes, func() { n.complete(id, token) }).Stop()
				} else if i >= 3000 {
					refused++
				}
				time.Sleep(10 * time.Millisecond) // of simulated time
			}
			if refused > 0 {
				t.Errorf("%s: %d of the last 1000 activities found no room", name, refused)
			}
		})
	}
}

func TestBurstAfterALongActivityFillsAConcurrentWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		items, _ := n.connect()
		n.pool.mu.Lock()
		n.pool.links[testCaller.Hub][0].window.pace = concurrentPace
		n.pool.mu.Unlock()
		begin := func(id string) (token string) {
			task := contract.ActivityTask{Attempt: contract.AttemptID{Hub: testCaller.Hub, Instance: history.InstanceID(id)}}
			if n.pool.TakeActivity(task, func(contract.ActivityResult, <-chan struct{}) {}) == nil {
				return ""
			}
			return (<-items).GetCompletionToken()
		}
		long := begin("long")
		time.Sleep(10 * time.Minute) // the long activity
		n.complete("long", long)
		for began, start := 0, time.Now(); began < 200; {
			if begin(fmt.Sprint(began)) != "" {
				began++
			} else if time.Sleep(100 * time.Millisecond); time.Since(start) > time.Minute { // the window may widen
				t.Fatalf("only %d of 200 activities have begun after a minute", began)
			}
		}
	})
}

func TestStatedLimitIsTheCeilingOfTheWindow(t *testing.T) {
	for _, c := range []struct {
		agent        string
		limit, first int
	}{
		{"grpc-python/1.70.0", 200, 8}, {"grpc-python/1.70.0", 1600, 20}, {"grpc-python/1.70.0", 3, 3},
		{"grpc-dotnet/2.67.0", 200, 64}, {"", 200, 8},
	} {
		l, err := newLink("n1", Hello{Caller: Caller{Agent: c.agent}, Request: &durabletask.GetWorkItemsRequest{MaxConcurrentActivityWorkItems: int32(c.limit)}})
		if err != nil {
			t.Fatal(err)
		}
		first := l.activityLimit()
		if l.window.size = maxItems; first != c.first || l.activityLimit() != c.limit {
			t.Errorf("%+v: it gets %d at first, and at most %d", c, first, l.activityLimit())
		}
	}
}
