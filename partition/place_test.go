package partition

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rewind"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestRunWithoutAnAgeCountsFromItsCreation(t *testing.T) {
	entry := history.QueueEntry{Queue: "q", Limits: &history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest}}
	for _, otherHasAge := range []bool{false, true} {
		for created, loses := range map[time.Time]bool{at(1): true, at(3): false} {
			s, a := newMapStore(), QueueAddress{Partition: 7, Hub: "default", Name: "runs"}
			send := func(from history.InstanceID, m *history.QueueMessage, now time.Time) []OutboxMessage {
				fx, err := ApplyQueueMessage(nil, s, a, from, m, now)
				must(t, err)
				return fx.Messages
			}
			send("other", &history.QueueMessage{Op: history.QueueAsk, Entry: entry, Ordered: otherHasAge}, at(2))
			if otherHasAge {
				send("other", &history.QueueMessage{Op: history.QueueRelease}, at(2))
			}
			w := rewinding{a: anAddress, r: &Record{Created: created, Place: &Place{Entry: entry}}, Plan: &rewind.Plan{Past: &rewind.Past{}}}
			refusal, err := ReadDisplacement(s, a, "", w.r.QueueAge(), at(4))
			must(t, err)
			var fx Effects
			w.askAgain(&fx)
			m := fx.Sent[0].Event.Body.(*history.QueueMessage)
			m.Ordered = true
			sent := send("old", m, at(4))
			refused := len(sent) == 1 && sent[0].Event.Body.(*history.QueueMessage).Op == history.QueueRefuse
			if refused != loses || (refusal != "") != loses {
				t.Errorf("created %v, the other has an age: %v: refused: %v, forecast %q", created, otherHasAge, refused, refusal)
			}
		}
	}
}

// TestGoldenPlaces fixes the stored form of what runs and activities know of their queues and limiters.
func TestGoldenPlaces(t *testing.T) {
	run := &Record{
		Execution: "ff", Name: "o", LastID: history.NoID,
		Parent: &history.ParentInstance{Name: "p", Instance: "p-1", Execution: "fe", TaskID: 5, Depth: 1, Places: "batches\x00"},
		Place: &Place{
			Entry:  history.QueueEntry{Queue: "runs", Key: "acme", Limits: &history.QueueLimits{PerKey: 3, InAll: 200}},
			Ticket: history.Ticket{Run: "fd", Number: 300}, State: PlaceAsked, Decision: 4, Since: at(1), Until: at(2), Rewound: true, Reason: "fixed",
		},
	}
	rates := history.Rates{Calls: history.Quota{Amount: 20, Window: time.Second}, Units: history.Quota{Amount: 400_000, Window: time.Minute}, Burst: 5}
	use := &history.LimiterUse{Limiter: "provider", Key: "acme", Cost: 2000, Rates: rates}
	datadriven.RunTest(t, "testdata/places.golden.txt", func(*testing.T, *datadriven.TestData) (text string) {
		for _, row := range [][2][]byte{
			{rows.Key(anAddress, rows.TableInstances, 0), run.Encode()},
			{childKey(anAddress, 6), Child{Instance: "kid", Execution: "01ff", Name: "kid", Ending: true, HeldIn: 2, Reason: "late"}.Encode()},
			{callKey(anAddress, 5), Call{Target: "@account@a", Operation: "withdraw", HeldIn: 2}.Encode()},
			{anAddress.RecordKey(), (&Record{Place: &Place{Age: 9, away: true, Displaced: true}}).Encode()},
			{anAddress.RecordKey(), (&Record{Place: &Place{Entry: history.QueueEntry{Priority: -7}, away: true, Frees: true, Idle: true}}).Encode()},
			{anAddress.ActivityKey(3), (&Activity{Execution: "ff", Name: "ask", Attempt: 1, First: at(1), Options: &history.TaskOptions{Limiter: use}}).Encode()},
		} {
			text += fmt.Sprintf("%x\n%x\n%s\n", row[0], row[1], Describe(row[0], row[1]))
		}
		return text + fmt.Sprintf("%x\n", history.Note{QueueAge: 9, Asked: true}.Extra())
	})
}

// orderedQueue returns a function that sends a message at a time, compares the answers, and returns the last one's age.
func orderedQueue(t *testing.T, now *time.Time, limits history.QueueLimits) func(from history.InstanceID, m history.QueueMessage, want string) history.QueueAge {
	s, a := newMapStore(), QueueAddress{Partition: 7, Hub: "default", Name: "runs"}
	return func(from history.InstanceID, m history.QueueMessage, want string) (age history.QueueAge) {
		t.Helper()
		m.Ordered, m.Entry = true, history.QueueEntry{Queue: a.Name, Limits: &limits}
		fx, err := ApplyQueueMessage(nil, s, a, from, &m, *now)
		must(t, err)
		var got []string
		for _, sent := range fx.Messages {
			body := sent.Event.Body.(*history.QueueMessage)
			got, age = append(got, fmt.Sprint(body.Op, " ", sent.To)), body.Age
		}
		if bad, err := Check(s, 7); strings.Join(got, ", ") != want || len(bad) > 0 || err != nil {
			t.Fatalf("%v of %s: got %q, want %q; %v, %v", m.Op, from, got, want, bad, err)
		}
		return age
	}
}

func TestRetryOfAnOldWorkerCancelsNothing(t *testing.T) {
	now := at(1)
	start := history.Event{ID: 3, Body: &history.SubOrchestrationInstanceCreated{Instance: "kid", Name: "kid", Queue: &history.QueueEntry{Queue: "q"}}}
	var fx Effects
	must(t, decide(newMapStore(), anAddress, &Record{}, start, Turn{Episode: history.Episode{Retries: []history.CodeRetry{{Decision: 3}}}}, &fx))
	ahead, err := AskAhead(&fx.Sent[0], now)
	must(t, err)
	retry := *ahead.Event.Body.(*history.QueueMessage)
	for _, lives := range []bool{true, false} { // if not, the other run is the last try, whose release is late
		send := orderedQueue(t, &now, history.QueueLimits{PerKey: 1, WhenFull: history.FullCancelsOldest})
		send("other", history.QueueMessage{Op: history.QueueAsk}, "grant other")
		send("parent", retry, "refer parent")
		round := send("kid", history.QueueMessage{Op: history.QueueAsk, Ticket: retry.Ticket, Again: true, MayRefuse: true}, "probe other")
		if lives {
			send("other", history.QueueMessage{Op: history.QueueEcho, Age: round}, "refuse kid")
		} else {
			send("other", history.QueueMessage{Op: history.QueueRelease}, "grant kid")
		}
	}
}

func TestStarterBooksAhead(t *testing.T) {
	now := at(1)
	start := &history.ExecutionStarted{Name: "kid", ScheduledStart: at(2), Queue: &history.QueueEntry{Queue: "q"}}
	sent, err := AskAhead(&OutboxMessage{From: "parent", To: "kid", Event: history.Event{Body: start}}, now)
	if sent == nil {
		t.Fatal("no booking:", err)
	}
	ahead := *sent.Event.Body.(*history.QueueMessage)
	own := history.QueueMessage{Op: history.QueueBook, Age: ahead.Age, Ticket: history.Ticket{Number: 1}}
	for order, want := range map[string]string{
		"ahead": "grant parent, accept later", "ahead release": "grant later",
		"ahead own release": "grant kid, accept later", "own ahead release": "grant kid, accept later",
	} {
		send := orderedQueue(t, new(at(3)), history.QueueLimits{PerKey: 1})
		for step := range strings.FieldsSeq(order) {
			switch step {
			case "ahead":
				send("parent", ahead, "accept parent")
			case "own":
				send("kid", own, "")
			default:
				send("kid", history.QueueMessage{Op: history.QueueRelease, Age: ahead.Age}, "")
			}
		}
		send("later", history.QueueMessage{Op: history.QueueAsk, Tentative: true, MayRefuse: true}, want)
	}
}
