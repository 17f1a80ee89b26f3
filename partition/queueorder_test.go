package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// orderedQueue returns a function that sends a message at a time, compares the answers, and returns the last one's age.
func orderedQueue(t *testing.T, now *time.Time, limits history.QueueLimits) func(from history.InstanceID, m history.QueueMessage, want string) history.QueueAge {
	q := newTestQueue(t)
	return func(from history.InstanceID, m history.QueueMessage, want string) (age history.QueueAge) {
		t.Helper()
		m.Ordered, m.Entry = true, history.QueueEntry{Queue: q.addr.Name, Limits: &limits}
		var got []string
		for _, sent := range q.result(ApplyQueueMessage(q.store, q.addr, from, &m, *now)) {
			body := sent.Event.Body.(*history.QueueMessage)
			got, age = append(got, fmt.Sprint(body.Op, " ", sent.To)), body.Age
		}
		if bad, err := Check(q.store, q.addr.Partition); strings.Join(got, ", ") != want || len(bad) > 0 || err != nil {
			t.Fatalf("%v of %s: got %q, want %q; %v, %v", m.Op, from, got, want, bad, err)
		}
		return age
	}
}

var (
	tentativeAsk = history.QueueMessage{Op: history.QueueAsk, Tentative: true, MayRefuse: true}
	confirmation = history.QueueMessage{Op: history.QueueConfirm}
	plainRelease = history.QueueMessage{Op: history.QueueRelease}
)

func TestOnlyConfirmedStartsDisplace(t *testing.T) {
	now := at(1)
	send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
	again := history.QueueMessage{Op: history.QueueAsk, Again: true, Age: send("a", tentativeAsk, "grant a")}
	send("a", confirmation, "")
	for _, id := range []history.InstanceID{"b", "c", "fails"} {
		send(id, tentativeAsk, "accept "+string(id))
	}
	send("c", confirmation, "evict a, evict b")
	send("b", confirmation, "")
	for _, id := range []history.InstanceID{"fails", "b", "c", "a"} {
		send(id, plainRelease, "")
	}
	now = now.Add(time.Duration(floorPeriod))
	send("a", again, "refuse a")
	now = now.Add(time.Duration(floorPeriod))
	send("a", again, "grant a")
}

func TestRefusalWaitsForReleases(t *testing.T) {
	send := orderedQueue(t, new(at(1)), history.QueueLimits{PerKey: 1, WhenFull: history.FullRefuses})
	echo := func(round history.QueueAge) history.QueueMessage {
		return history.QueueMessage{Op: history.QueueEcho, Age: round}
	}
	send("a", tentativeAsk, "grant a")
	first := send("b", tentativeAsk, "probe a")
	send("c", tentativeAsk, "")
	second := send("a", echo(first), "refuse b, probe a")
	send("a", plainRelease, "grant c")
	third := send("d", tentativeAsk, "probe c")
	send("a", echo(second), "")
	send("c", echo(third), "refuse d")
}

func TestLateAskCountsFromItsStartTime(t *testing.T) {
	now := at(1)
	send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1})
	send("a", tentativeAsk, "grant a")
	now = at(3)
	send("c", tentativeAsk, "accept c")
	send("b", history.QueueMessage{Op: history.QueueAsk, Age: history.QueueAge(at(2).UnixNano())}, "")
	send("a", plainRelease, "grant b")
}
