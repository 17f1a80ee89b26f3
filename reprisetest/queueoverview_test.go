//go:build long

package reprisetest_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

func TestOverviewCountsQueuedRuns(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b", "c")
		q.want("a=working b=queued c=queued")
		for _, age := range []time.Duration{0, time.Hour} {
			time.Sleep(age) // simulated; runs that stand still are counted in another way
			o, err := q.c.Overview(q.Context())
			if err != nil || !slices.Contains(o.Waits, history.WaitCount{WaitsFor: "queue:one-per-key", Count: 2}) {
				q.Errorf("after %v: %+v, %v", age, o.Waits, err)
			}
		}
		_, err := q.c.Queues().Change(q.Context(), history.QueueChange{Queue: onePerKey.Name(), Paused: new(true)})
		q.must(err)
		time.Sleep(time.Minute) // simulated; until the overview is made anew
		o, err := q.c.Overview(q.Context())
		if err != nil || !slices.ContainsFunc(o.Troubles, func(t history.Trouble) bool { return strings.HasPrefix(t.Detail, "These runs wait until") }) {
			q.Errorf("paused: %+v, %v", o.Troubles, err)
		}
	})
}
