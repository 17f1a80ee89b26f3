package queues

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// askWith is ask for IDs such as "key-1^5", which end with their priority.
func (q *testQueue) askWith(ids ...string) (sent []rows.OutboxMessage) {
	for _, id := range ids {
		ask := history.QueueMessage{Op: history.QueueAsk, Entry: entryOf(id), Ordered: true, Returning: strings.Contains(id, "back")}
		var err error
		if ask.Entry.Priority, err = strconv.Atoi(id[strings.IndexByte(id, '^')+1:]); err != nil {
			q.t.Fatal(err)
		}
		sent = append(sent, q.send(history.InstanceID(id), ask)...)
	}
	return sent
}

func TestOrderOfPriorities(t *testing.T) {
	for name, c := range map[string]struct{ asks, want string }{
		"returning runs go first": {"a-1^0 a-2^0 a-3^9 a-back^-9 a-4^9", "a-1^0 a-back^-9 a-3^9 a-4^9 a-2^0"},
		"every fifth place goes to the lower lines in turn": {
			"a-0^0 a-x^-5 a-y^0 a-z^0 a-1^9 a-2^9 a-3^9 a-4^9 a-5^9 a-6^9 a-7^9 a-8^9 a-9^9",
			"a-0^0 a-1^9 a-2^9 a-3^9 a-4^9 a-y^0 a-5^9 a-6^9 a-7^9 a-8^9 a-x^-5 a-9^9 a-z^0",
		},
		"a key has the turn of its highest priority": {"a-0^0 a-1^0 b-1^0 b-2^9 c-1^5", "a-0^0 b-2^9 c-1^5 a-1^0 b-1^0"},
		"keys of one priority take turns, and lower keys get every fifth place": {
			"a-0^0 c-1^0 a-1^9 a-2^9 a-3^9 b-1^9 b-2^9 b-3^9",
			"a-0^0 a-1^9 b-1^9 a-2^9 b-2^9 c-1^0 a-3^9 b-3^9",
		},
	} {
		q := newTestQueue(t)
		q.change(history.QueueChange{InAll: new(1)})
		var order []string
		for sent := q.askWith(strings.Fields(c.asks)...); len(sent) == 1; sent = q.release(string(sent[0].To)) {
			order = append(order, string(sent[0].To))
			q.check()
		}
		if got := strings.Join(order, " "); got != c.want {
			t.Errorf("%s: the order is\n%s, want\n%s", name, got, c.want)
		}
	}
}

// The lines of the other priorities come and go, so that any line can be the highest for a moment.
func TestNoPriorityStarves(t *testing.T) {
	all := []queueStanding{waitsWith(100), waitsWith(3), standsNew, waitsWith(-3), waitsWith(-100)}
	rng := rand.New(rand.NewPCG(1, 1))
	for _, patient := range all {
		var r rotation
		for waited, i := 0, 0; i < 100_000; i++ {
			var served queueStanding
			served, r = r.next(slices.DeleteFunc(slices.Clone(all), func(s queueStanding) bool { return s != patient && rng.IntN(3) == 0 }))
			if waited++; served == patient {
				waited = 0
			} else if waited >= (longestStreak+1)*len(all) {
				t.Fatalf("priority %d has waited for %d places", patient.priority(), waited)
			}
		}
	}
}

// Only one urgent run waits at a time, so its line is empty after each place.
func TestTrickleOfUrgentRunsStarvesNobody(t *testing.T) {
	for _, key := range []string{"a", "b"} {
		q := newTestQueue(t)
		q.change(history.QueueChange{InAll: new(1)})
		holder := string(q.askWith("a-0^0", key+"-low^0")[0].To)
		for i := range longestStreak + 1 {
			q.askWith(fmt.Sprintf("a-%d^1", i))
			holder = string(q.release(holder)[0].To)
		}
		if holder != key+"-low^0" {
			t.Errorf("the fifth place went to %s", holder)
		}
	}
}

func TestOldestIsCanceledWhateverItsPriority(t *testing.T) {
	q := newTestQueue(t)
	q.change(history.QueueChange{Declared: &history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest}, Paused: new(true)})
	q.askWith("a-1^100")
	for _, ids := range [][2]string{{"a-2^-100", "a-1^100"}, {"a-3^5", "a-2^-100"}, {"a-4^0", "a-3^5"}} {
		sent := q.askWith(ids[0])
		if len(sent) != 1 || string(sent[0].To) != ids[1] || sent[0].Event.Body.(*history.QueueMessage).Op != history.QueueEvict {
			t.Errorf("%s has caused %v, want the end of %s", ids[0], sent, ids[1])
		}
		q.check()
	}
}

func TestRefusalProbesLongLinesOfManyPriorities(t *testing.T) {
	q := newTestQueue(t)
	q.change(history.QueueChange{PerKey: new(1), MaxWaiting: new(2 * probedRuns)})
	for i := range 2*probedRuns + 1 {
		q.askWith(fmt.Sprintf("a-%d^%d", i, 1+i%100))
	}
	ask := history.QueueMessage{Op: history.QueueAsk, Entry: history.QueueEntry{Queue: q.addr.Name, Key: "a"}, Ordered: true, MayRefuse: true}
	probed := map[uint32]bool{}
	partitionOf := func(s history.Slot) uint32 { return uint32(s) % 8 }
	for _, m := range q.result(Apply(partitionOf, q.store, q.addr, "late", &ask, at(1))) {
		probed[partitionOf(history.SlotOf(q.addr.Hub, m.To))] = m.Event.Body.(*history.QueueMessage).Op == history.QueueProbe
	}
	if q.check(); len(probed) != 8 {
		t.Errorf("these partitions were probed: %v", probed)
	}
}
