package queues

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/memrows"
)

// TestGoldenQueues fixes the stored form of the rows of a queue.
func TestGoldenQueues(t *testing.T) {
	q := busyQueue(t)
	q.change(history.QueueChange{Key: new("b"), MaxWaiting: new(1)})
	q.send("b-1", history.QueueMessage{Op: history.QueueAsk, Entry: entryOf("b-1"), MayRefuse: true})
	var row queueRow // as before release 0.5
	key := q.addr.keys().queueKey()
	if found, err := readQueueRecord(q.store, key, &row); !found || err != nil || row.declaredAt == 0 {
		t.Fatalf("the row of the queue is %+v, %v", row, err)
	}
	row.declaredAt = 0
	q.store.Set(key, encodeQueueRecord(&row))
	compareRows(t, "testdata/queues.golden.txt", q.store.Store)
}

// TestGoldenOrderedQueues fixes the forms of format level 6.
func TestGoldenOrderedQueues(t *testing.T) {
	q := newTestQueue(t)
	send := func(from history.InstanceID, m history.QueueMessage) {
		m.Ordered, m.Entry = true, history.QueueEntry{Key: "a", Limits: &history.QueueLimits{PerKey: 2, MaxWaiting: 1, WhenFull: history.FullCancelsWithoutPlace}}
		q.send(from, m)
	}
	send("away", history.QueueMessage{Op: history.QueueAsk})
	send("ended", history.QueueMessage{Op: history.QueueAsk})
	send("away", history.QueueMessage{Op: history.QueueRelease, Away: true})
	send("ended", history.QueueMessage{Op: history.QueueRelease, Strays: &history.Strays{All: []history.Stray{{Instance: "ended"}}}})
	for _, id := range []history.InstanceID{"unconfirmed", "again", "undecided"} {
		send("parent", history.QueueMessage{Op: history.QueueAsk, For: id, Tentative: true, MayRefuse: true, Again: id == "again"})
	}
	send("again", history.QueueMessage{Op: history.QueueAsk, Again: true, MayRefuse: true})
	send("parent", history.QueueMessage{Op: history.QueueAsk, For: "rewound", Tentative: true, Again: true})
	send("booked", history.QueueMessage{Op: history.QueueBook, Age: 9, Ticket: history.Ticket{Run: "fd", Number: 3}})
	send("parent", history.QueueMessage{Op: history.QueueBook, For: "booked-ahead", Age: 9, Tentative: true})
	if bad, err := q.store.violations(); len(bad) > 0 || err != nil {
		t.Error(bad, err)
	}
	keys, name := q.addr.keys(), ticketName{"late", "ff"}
	q.store.Set(keys.keyKey("b"), encodeQueueRecord(&queueKeyRow{starters: starterBit(1) | starterBit(63)}))
	q.store.Set(keys.keyKey("c"), encodeQueueRecord(&queueKeyRow{unconfirmed: 1, floors: []pendingFloor{{age: 7, at: 8, lacks: 1}}}))
	q.store.Set(keys.bookingKey("b", 9, name), encodeQueueRecord(&bookingRow{number: 3, again: true, age: 7}))
	q.store.Set(keys.ticketKey("b", name), encodeQueueRecord(&ticketRow{stands: standsNew, since: at(1), age: 7, overtakes: true, admitted: 8}))
	compareRows(t, "testdata/orderedqueues.golden.txt", q.store.Store)
}

// TestGoldenDeclaredQueue fixes the form of format level 8.
func TestGoldenDeclaredQueue(t *testing.T) {
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{InAll: 2}, Declarers: &history.Declarers{Counts: "v1", Heard: []string{"v1", "v2"}}})
	compareRows(t, "testdata/declaredqueue.golden.txt", q.store.Store)
}

// TestGoldenPriorities fixes further forms of format level 8.
func TestGoldenPriorities(t *testing.T) {
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{InAll: 1, FreeWhileWaiting: true}})
	q.askWith("a-1^0", "a-2^0", "a-3^100", "a-4^-100", "b-1^-1")
	q.release("a-1^0")
	q.send("booked", history.QueueMessage{Op: history.QueueBook, Age: 9, Entry: history.QueueEntry{Priority: 3}})
	q.check()
	compareRows(t, "testdata/priorities.golden.txt", q.store.Store)
}

func compareRows(t *testing.T, golden string, s memrows.Store) {
	datadriven.RunTest(t, golden, func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(s)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, s[key], describe([]byte(key), s[key]))
		}
		return text
	})
}
