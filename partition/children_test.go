package partition

import (
	"fmt"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

// TestTerminationOfMany terminates an orchestration with its children. The messages to them must fit in
// an entry of the log, even if the reason is long.
func TestTerminationOfMany(t *testing.T) {
	dose.FullOnly(t, "makes many instances")
	for _, c := range []struct {
		children, reason int
		told             bool
	}{{10_000, 100, true}, {10_000, 16 << 10, false}, {60, history.MaxFailureDataBytes, true}, {400, history.MaxFailureDataBytes, false}} {
		s := newMapStore()
		started := &history.ExecutionStarted{Name: "n", ExecutionID: "x1"}
		r := NewRecord(started, at(0))
		var decided []history.Event
		for i := range c.children {
			decided = append(decided, history.Event{ID: int32(i), Body: &history.SubOrchestrationInstanceCreated{Name: "kid", Instance: history.InstanceID(fmt.Sprint("kid", i))}})
		}
		apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(started)}}, Episode: history.Episode{Decided: decided}})
		end := &history.ExecutionTerminated{Reason: make(history.Payload, c.reason), Recurse: true}
		fx, err := ApplyTurn(s, anAddress, r, Turn{Began: at(2), ByServer: true, Messages: []*InboxMessage{{Event: event(end)}}, Episode: history.Episode{Decided: []history.Event{
			{ID: history.NoID, Body: &history.ExecutionCompleted{Status: history.Terminated, Result: end.Reason}},
		}}})
		if err != nil || len(fx.Sent) != c.children {
			t.Fatalf("%d of %d children are told, %v", len(fx.Sent), c.children, err)
		}
		bytes := 0
		for _, l := range fx.Sent {
			b := l.Event.Body.(*history.ExecutionTerminated)
			if told := len(b.Reason) == c.reason; !b.Recurse || told != c.told {
				t.Fatalf("%d children, a reason of %d bytes: they are told %d of it", c.children, c.reason, len(b.Reason))
			}
			bytes += InlineBytes(len(l.Encode()))
		}
		if bytes > 16<<20 {
			t.Errorf("%d children, a reason of %d bytes: messages of %d bytes", c.children, c.reason, bytes)
		}
	}
}

// A parent that has asked a child to end repeats it at once. The new one starts when the old one has
// ended, unless it is canceled, too.
func TestRepeatedChildWaitsForTheOldOne(t *testing.T) {
	s := newMapStore()
	started := &history.ExecutionStarted{Name: "n", ExecutionID: "x1"}
	r := NewRecord(started, at(0))
	var next int32
	// turn records a turn, and returns what it sent.
	turn := func(arrived history.Body, decided ...history.Body) (sent string) {
		t.Helper()
		e := history.Episode{}
		for _, b := range decided {
			e.Decided = append(e.Decided, history.Event{ID: next, Body: b})
			next++
		}
		fx, err := ApplyTurn(s, anAddress, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(arrived)}}, Episode: e})
		if err != nil {
			t.Fatal(err)
		}
		if v, err := Check(s, 7); err != nil || strings.Contains(fmt.Sprint(v), "held back") {
			t.Errorf("the check finds %v, %v", v, err)
		}
		for _, m := range fx.Sent {
			sent += fmt.Sprintf("%s: %s; ", m.To, m.Event.Body.Kind())
		}
		return sent
	}
	start := func(id history.InstanceID) history.Body {
		return &history.SubOrchestrationInstanceCreated{Name: "pay", Instance: id}
	}
	ask := func(child int32) history.Body {
		return &history.SubOrchestrationInstanceCanceled{TaskID: child, Request: true}
	}
	fired := &history.TimerFired{TimerID: 99}
	for i, step := range []struct{ got, want string }{
		{turn(started, start("pay-1")), "pay-1: ExecutionStarted; "},
		{turn(fired, ask(0), start("pay-1"), start("other")), "pay-1: ExecutionCancelRequested; other: ExecutionStarted; "},
		{turn(fired, ask(2), start("pay-1")), "order-1: SubOrchestrationInstanceFailed; "},
		{turn(&history.SubOrchestrationInstanceFailed{TaskID: 2, Failure: &history.Failure{}}), ""},
		{turn(&history.SubOrchestrationInstanceFailed{TaskID: 0, Failure: &history.Failure{}}), "pay-1: ExecutionStarted; "},
	} {
		if step.got != step.want {
			t.Errorf("step %d sent %q, want %q", i, step.got, step.want)
		}
	}
	if r.Children != 2 || r.HeldChildren != 0 || r.EndingChildren {
		t.Errorf("the record says %s", r)
	}
}
