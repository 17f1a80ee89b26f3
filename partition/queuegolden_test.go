package partition

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// TestGoldenQueues fixes the stored form of the rows of a queue, and of a run that waits in it after a rewind.
func TestGoldenQueues(t *testing.T) {
	q := busyQueue(t)
	q.change(history.QueueChange{Key: new("b"), MaxWaiting: new(1)})
	q.send("b-1", history.QueueMessage{Op: history.QueueAsk, Entry: entryOf("b-1"), MayRefuse: true})
	all := q.store.rows
	run := &Record{
		Execution: "ff", Name: "o", LastID: history.NoID,
		Parent: &history.ParentInstance{Name: "p", Instance: "p-1", Execution: "fe", TaskID: 5, Depth: 1, Places: "batches\x00"},
		Place: &Place{
			Entry:  history.QueueEntry{Queue: "runs", Key: "acme", Limits: &history.QueueLimits{PerKey: 3, InAll: 200}},
			Ticket: history.Ticket{Run: "fd", Number: 300}, State: PlaceAsked, Decision: 4, Since: at(1), Until: at(2), Rewound: true, Reason: "fixed",
		},
	}
	all[string(rows.Key(anAddress, TableInstances, 0))] = run.Encode()
	all[string(callKey(anAddress, 5))] = Call{Target: "@account@a", Operation: "withdraw", HeldIn: 2}.Encode()
	all[string(childKey(anAddress, 6))] = Child{Instance: "kid", Execution: "01ff", Name: "kid", Ending: true, HeldIn: 2, Reason: "late"}.Encode()
	datadriven.RunTest(t, "testdata/queues.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(all)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, all[key], Describe([]byte(key), all[key]))
		}
		return text
	})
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
	if bad, err := Check(q.store, q.addr.Partition); len(bad) > 0 || err != nil {
		t.Error(bad, err)
	}
	rows := q.store.rows
	rows[string(anAddress.RecordKey())] = (&Record{Place: &Place{Age: 9, away: true, Displaced: true}}).Encode()
	keys, name := q.addr.keys(), ticketName{"late", "ff"}
	rows[string(keys.keyKey("b"))] = encodeQueueRecord(&queueKeyRow{starters: starterBit(1) | starterBit(63)})
	rows[string(keys.keyKey("c"))] = encodeQueueRecord(&queueKeyRow{unconfirmed: 1, floors: []pendingFloor{{age: 7, at: 8, lacks: 1}}})
	rows[string(keys.bookingKey("b", 9, name))] = encodeQueueRecord(&bookingRow{number: 3, again: true, age: 7})
	rows[string(keys.ticketKey("b", name))] = encodeQueueRecord(&ticketRow{stands: standsNew, since: at(1), age: 7, overtakes: true, admitted: 8})
	datadriven.RunTest(t, "testdata/orderedqueues.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, key := range slices.Sorted(maps.Keys(rows)) {
			text += fmt.Sprintf("%x\n%x\n%s\n", key, rows[key], Describe([]byte(key), rows[key]))
		}
		return text + fmt.Sprintf("%x\n", history.Note{QueueAge: 9, Asked: true}.Extra())
	})
}
