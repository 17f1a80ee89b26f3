package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// TestRewindOfManyEvents rewinds an instance that has taken many events since its first failure. Below the
// format level for staged rewinds, all of them would come into one entry, so their number is limited. The activity and the end count, too.
func TestRewindOfManyEvents(t *testing.T) {
	for events, want := range map[int]error{maxRewound - 2: nil, maxRewound - 1: history.ErrNotRewindable} {
		s := newMapStore()
		r := NewRecord(&history.ExecutionStarted{Name: "collect", ExecutionID: "x1"}, at(0))
		r.Listing = ToBeListed
		failure := &history.Failure{Message: "broken"}
		apply(t, s, r, Turn{Began: at(0), Episode: history.Episode{Decided: []history.Event{{ID: 0, Body: &history.TaskScheduled{Name: "a"}}}}})
		apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.TaskFailed{TaskID: 0, Failure: failure})}}})
		many := make([]*InboxMessage, events)
		for i := range many {
			many[i] = &InboxMessage{Event: event(&history.EventRaised{Name: "e"})}
		}
		apply(t, s, r, Turn{Began: at(2), Messages: many, Episode: history.Episode{Decided: []history.Event{
			{ID: 1, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}},
		}}})
		rows := len(s.rows)
		_, err := Rewind(s, anAddress, r, RewindOptions{BelowRerunLevel: true}, at(3))
		if !errors.Is(err, want) || want != nil && len(s.rows) != rows {
			t.Errorf("rewind with %d events: %v; %d rows before, %d afterwards", events, err, rows, len(s.rows))
		}
		if want != nil {
			last := &lastEntry{mapStore: s}
			if _, err := RewindStaged(last, anAddress, r, RewindOptions{}, at(3)); err != nil || r.Stored != int64(events+1) || last.bytes > 1<<12 {
				t.Errorf("staged rewind with %d events: %v; %d are returned", events, err, r.Stored)
			}
		}
	}
}

// TestResultsCopiedAtTheEnd ends an instance for which many large results wait, and rewinds one that has
// many in its history. Both copy results, but no more than the log can take at once.
func TestResultsCopiedAtTheEnd(t *testing.T) {
	dose.FullOnly(t, "copies many results")
	const results = 100
	result := make(history.Payload, 1<<20)
	var activities []history.Event
	var arrived []*InboxMessage
	for id := range int32(results) {
		activities = append(activities, history.Event{ID: id, Body: &history.TaskScheduled{Name: "a"}})
		arrived = append(arrived, &InboxMessage{Event: event(&history.TaskCompleted{TaskID: id, Result: result})})
	}
	failure := &history.Failure{Message: "broken"}
	arrived[0] = &InboxMessage{Event: event(&history.TaskFailed{TaskID: 0, Failure: failure})}
	end := history.Episode{Decided: []history.Event{{ID: results, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}}}}
	for name, turn := range map[string]Turn{
		"waiting":  {Began: at(1), Waiting: arrived, Episode: end},
		"recorded": {Began: at(1), Messages: arrived, Episode: end},
	} {
		s := newMapStore()
		r := NewRecord(&history.ExecutionStarted{Name: "fan", ExecutionID: "x1"}, at(0))
		r.Listing = ToBeListed
		apply(t, s, r, Turn{Began: at(0), Episode: history.Episode{Decided: activities}})
		apply(t, s, r, turn)
		if name == "recorded" {
			if _, err := Rewind(s, anAddress, r, RewindOptions{BelowRerunLevel: true}, at(2)); !errors.Is(err, history.ErrNotRewindable) {
				t.Errorf("rewind: %v", err)
			}
		}
		kept := 0
		for key, value := range s.rows {
			if Table(key[rows.TableHeader-1]) == TableKept {
				kept += len(value)
			}
		}
		if kept > maxCopiedBytes+maxCopiedBytes/10 {
			t.Errorf("%s: %d bytes were copied", name, kept)
		}
	}
}

// Below that level, the partition waits while a history is read for a rewind, so a very long one is not read at all.
func TestLongHistoryIsNotRewound(t *testing.T) {
	s := newMapStore()
	r := NewRecord(&history.ExecutionStarted{Name: "long", ExecutionID: "x1"}, at(0))
	r.Status, r.Events = history.Failed, maxPastEvents+1
	if _, err := Rewind(s, anAddress, r, RewindOptions{BelowRerunLevel: true}, at(2)); !errors.Is(err, history.ErrNotRewindable) || len(s.rows) > 0 {
		t.Errorf("%v, and %d rows were written", err, len(s.rows))
	}
}

// Before release 0.5, an end by the server did not record the rewind that still waited in the inbox.
func TestInterruptedRewindWithoutItsEvent(t *testing.T) {
	s := newMapStore()
	started := &history.ExecutionStarted{Name: "order", ExecutionID: "x1"}
	r := NewRecord(started, at(0))
	r.Listing = ToBeListed
	failure := &history.Failure{Message: "broken"}
	apply(t, s, r, Turn{Began: at(0), Messages: []*InboxMessage{{Event: event(started)}}, Episode: history.Episode{Decided: []history.Event{
		{ID: 0, Body: &history.TaskScheduled{Name: "a"}},
	}}})
	apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(&history.TaskFailed{TaskID: 0, Failure: failure})}}, Episode: history.Episode{Decided: []history.Event{
		{ID: 1, Body: &history.ExecutionCompleted{Status: history.Failed, Failure: failure}},
	}}})
	if _, err := Rewind(s, anAddress, r, RewindOptions{}, at(2)); err != nil {
		t.Fatal(err)
	}
	waiting, err := ReadInbox(s, anAddress)
	if err != nil {
		t.Fatal(err)
	}
	terminated := &history.ExecutionCompleted{Status: history.Terminated}
	apply(t, s, r, Turn{Began: at(3), ByServer: true, Waiting: waiting, Episode: history.Episode{Decided: []history.Event{{ID: 1, Body: terminated}}}})

	if f, err := ForecastRewind(s, anAddress, r, RewindOptions{}); !errors.Is(err, history.ErrNotRewindable) || !slices.Contains(f.Plan.Objections, history.ObjectionRepeats) {
		t.Errorf("the forecast is %+v, %v", f, err)
	}
	if _, err := Rewind(s, anAddress, r, RewindOptions{Undone: history.Undone("").AllowRepeats()}, at(4)); err != nil {
		t.Errorf("with repeats: %v", err)
	}
}
