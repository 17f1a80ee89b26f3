package partition

import (
	"fmt"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// entrySize counts the bytes of the entry itself, without what is written ahead.
type entrySize struct {
	*mapStore
	bytes int
}

func (e *entrySize) Set(key, value []byte) {
	e.bytes += len(key) + len(value)
	e.mapStore.Set(key, value)
}

func (e *entrySize) Delete(key []byte) {
	e.bytes += len(key)
	e.mapStore.Delete(key)
}

// raised returns an external event with so many bytes of input.
func raised(name string, size int) *history.EventRaised {
	return &history.EventRaised{Name: name, Input: make(history.Payload, size)}
}

// continueOnce takes the first message of an inbox and lets the instance continue as new. It returns
// the size of the entry and the new inbox.
func continueOnce(t *testing.T, s *mapStore, r *Record, carried []*history.EventRaised) (bytes int, inbox []*InboxMessage) {
	t.Helper()
	stored, err := ReadInbox(s, anAddress)
	if err != nil {
		t.Fatal(err)
	}
	e := &entrySize{mapStore: s}
	fx, err := ApplyTurn(e, anAddress, r, Turn{Began: at(9), Messages: stored[:1], Waiting: stored[1:], Episode: history.Episode{
		Decided: []history.Event{{ID: r.LastID + 1, Body: &history.ExecutionCompleted{Status: history.ContinuedAsNew}}}, Carried: carried,
	}})
	if err != nil || len(fx.Continued) != 1+len(carried) || len(fx.Dropped) > 0 {
		t.Fatalf("%d messages continued, %v dropped, %v", len(fx.Continued), fx.Dropped, err)
	}
	if inbox, err = ReadInbox(s, anAddress); err != nil {
		t.Fatal(err)
	}
	if v, err := Check(s, 7); err != nil || len(v) > 0 {
		t.Fatalf("%v %v", v, err)
	}
	return e.bytes, inbox
}

// names returns "start" for the start of an execution, and the names of external events.
func names(inbox []*InboxMessage) (all []string) {
	for _, m := range inbox {
		switch b := m.Event.Body.(type) {
		case *history.ExecutionStarted:
			all = append(all, "start")
		case *history.EventRaised:
			all = append(all, b.Name)
		}
	}
	return all
}

// TestContinueLeavesStoredMessages lets an instance continue as new three times, while more messages
// are stored than fit in an entry of the log. They must not be written again.
func TestContinueLeavesStoredMessages(t *testing.T) {
	dose.FullOnly(t, "stores many megabytes")
	const many, size = 300, 200 << 10
	s := newMapStore()
	r := NewRecord(&history.ExecutionStarted{Name: "n", ExecutionID: "x1"}, at(0))
	messages := []*InboxMessage{{Event: event(&history.ExecutionStarted{Name: "n", ExecutionID: "x1"})}}
	var want []string
	for i := range many {
		want = append(want, fmt.Sprint(i))
		messages = append(messages, &InboxMessage{Event: event(raised(want[i], size))})
	}
	if err := StoreMessages(s, anAddress, r, messages); err != nil {
		t.Fatal(err)
	}
	for _, carried := range [][]*history.EventRaised{nil, {raised("a", 300<<10), raised("b", 1)}, {raised("c", 1)}} {
		bytes, inbox := continueOnce(t, s, r, carried)
		if bytes > 256<<10 {
			t.Errorf("the entry has %d bytes", bytes)
		}
		first := []string{"start"}
		for _, e := range carried {
			first = append(first, e.Name)
		}
		if got := names(inbox[:len(first)]); !slices.Equal(got, first) {
			t.Errorf("%v goes first", got)
		}
		if got := names(inbox[len(inbox)-many:]); !slices.Equal(got, want) {
			t.Errorf("the stored messages are %v", got)
		}
	}
	if err := DeleteInstance(s, anAddress, r); err != nil {
		t.Fatal(err)
	}
	for k := range s.rows {
		t.Errorf("left over after removal: %q", k)
	}
}

// TestContinueBeforeOlderNumbers lets an instance continue as new whose messages were stored by an
// older version. Its numbers leave no room for the first messages of the next execution.
func TestContinueBeforeOlderNumbers(t *testing.T) {
	s := newMapStore()
	r := NewRecord(&history.ExecutionStarted{Name: "n", ExecutionID: "x1"}, at(0))
	for i, b := range []history.Body{&history.ExecutionStarted{Name: "n", ExecutionID: "x1"}, raised("one", 1), raised("two", 300<<10)} {
		rows.Set(s, inboxKey(anAddress, uint64(i)+1), history.EncodeEvents([]history.Event{event(b)}))
	}
	r.NextMessage, r.Stored = 4, 3
	if err := StoreMessages(s, anAddress, r, []*InboxMessage{{Event: event(raised("three", 1))}}); err != nil {
		t.Fatal(err)
	}
	_, inbox := continueOnce(t, s, r, []*history.EventRaised{raised("zero", 1)})
	if got := names(inbox); !slices.Equal(got, []string{"start", "zero", "one", "two", "three"}) {
		t.Errorf("the inbox has %v", got)
	}
	if _, inbox = continueOnce(t, s, r, nil); !slices.Equal(names(inbox), []string{"start", "zero", "one", "two", "three"}) {
		t.Errorf("then the inbox has %v", names(inbox))
	}
}

// TestContinueCarriesMuch carries as many events to the next execution as an instance may have, and
// large ones. The entry must stay small.
func TestContinueCarriesMuch(t *testing.T) {
	dose.FullOnly(t, "stores many megabytes of events")
	for _, c := range []struct{ many, size int }{{1, history.MaxPayloadBytes}, {10, history.MaxPayloadBytes}, {10_000, 5 << 10}, {10_000, 100}} {
		s := newMapStore()
		r := NewRecord(&history.ExecutionStarted{Name: "n", ExecutionID: "x1"}, at(0))
		if err := StoreMessages(s, anAddress, r, []*InboxMessage{{Event: event(&history.ExecutionStarted{Name: "n", ExecutionID: "x1"})}}); err != nil {
			t.Fatal(err)
		}
		var carried []*history.EventRaised
		for range c.many {
			carried = append(carried, raised("go", c.size))
		}
		told := CarriedInlineBytes(anAddress, history.Episode{Carried: carried})
		bytes, inbox := continueOnce(t, s, r, carried)
		if bytes > 24<<20 || bytes > told+(1<<10) {
			t.Errorf("%d events of %d bytes: the entry has %d bytes, and %d were told", c.many, c.size, bytes, told)
		}
		for _, m := range inbox[1:] {
			if got := len(m.Event.Body.(*history.EventRaised).Input); got != c.size {
				t.Fatalf("%d events of %d bytes: one has %d", c.many, c.size, got)
			}
		}
		if len(inbox) != 1+c.many {
			t.Errorf("%d of %d events are there", len(inbox)-1, c.many)
		}
	}
}
