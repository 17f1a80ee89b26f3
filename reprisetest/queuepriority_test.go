//go:build long

package reprisetest_test

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise"
	"github.com/reprise-run/reprise/client"
)

func TestUrgentRunGoesFirst(t *testing.T) {
	withQueues(t, func(q queueTest) {
		q.start(onePerKey, "a", "b")
		q.must(q.try("urgent", client.WithPriority(10), client.InQueue(onePerKey, "acme")))
		if err := q.try("lost", client.WithPriority(10)); err == nil || !strings.Contains(err.Error(), "names no queue") {
			q.Errorf("a priority without a queue: %v", err)
		}
		in, err := q.c.Status(q.Context(), "urgent")
		if q.must(err); in.Priority != 10 || len(in.Waiting) != 1 {
			q.Errorf("it has priority %d, and waits for %q", in.Priority, in.Waiting)
		}
		q.tell("a", "end")
		q.want("urgent=working b=queued")
	})
}

func TestRunsThatOnlyWaitShareOnePlace(t *testing.T) {
	frees := reprise.NewQueue("frees", reprise.PerKey(1), reprise.FreeWhileWaiting())
	withQueues(t, func(q queueTest) {
		q.start(frees, "a", "b", "c")
		q.want("a=working b=working c=working")
		in, err := q.c.Status(q.Context(), "a")
		if q.must(err); len(in.Waiting) != 1 || in.Waiting[0] != `event "instruction", without a place in its queue` {
			q.Errorf("it waits for %q", in.Waiting)
		}
		for range 40 { // a backlog
			q.tell("a", "continue")
		}
		q.tell("a", "end")
		q.tell("b", "rest")
		q.tell("c", "end")
		q.want("a=Completed b=resting c=Completed")
		q.tell("b", "wake")
		q.tell("b", "end")
		q.want("b=Completed")
	})
}
