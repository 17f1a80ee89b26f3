package queues

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestQueueThatCancelsOldestCatchesUpWithABacklog(t *testing.T) {
	const backlog = evictionsPerAsk + 3
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: 1}})
	for i := range backlog {
		q.ask(fmt.Sprint("a-", i))
	}
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest}})
	oldest := 0
	for i, want := range []int{evictionsPerAsk, 4, 1} {
		sent := q.ask(fmt.Sprint("a-", backlog+i))
		if len(sent) != want {
			t.Fatalf("ask %d has caused %d messages, want %d", i, len(sent), want)
		}
		for _, m := range sent {
			if op := m.Event.Body.(*history.QueueMessage).Op; op != history.QueueEvict || string(m.To) != fmt.Sprint("a-", oldest) {
				t.Fatalf("%s got %v, want the eviction of a-%d", m.To, op, oldest)
			}
			oldest++
		}
		q.check()
	}
	var sent []rows.OutboxMessage
	for i := range oldest {
		sent = q.release(fmt.Sprint("a-", i))
	}
	if len(sent) != 1 || string(sent[0].To) != fmt.Sprint("a-", backlog+2) {
		t.Errorf("the last release has caused %v, want a place for the newest run", sent)
	}
}
