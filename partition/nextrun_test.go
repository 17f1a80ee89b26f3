package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestWhatMovesOnIsBounded(t *testing.T) {
	const sent = 200
	start := history.Note{With: &history.ExecutionStarted{Input: make([]byte, 200<<10)}}.Extra()
	var turn Turn
	for i := range sent {
		turn.Messages = append(turn.Messages, &InboxMessage{Event: history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "e"}, Extra: start}})
		turn.Episode.Unseen.Add(false, i)
	}
	r := &Record{Edition: 2}
	passed, ep, err := ForNextRun(nil, anAddress, r, turn)
	if err != nil || len(passed) != 40 || ep.Buffered != sent-40 || len(ep.Untaken) != history.MaxUntaken {
		t.Errorf("%d move on, %d stay, and %d are listed: %v", len(passed), ep.Buffered, len(ep.Untaken), err)
	}

	events := recordedEvents(turn)
	r.keepStarts(events, turn)
	if kept := copiedBytes(events); kept != r.startBytes || kept < maxStartBytes || kept > maxStartBytes+len(start) {
		t.Errorf("the history has %d bytes of starts, and the record counts %d", kept, r.startBytes)
	}
}
