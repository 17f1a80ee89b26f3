package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestAllThatWasAcceptedMovesOnInOneEntry(t *testing.T) {
	for sent, size := range map[int]int{200: 200 << 10, 10_000: 1 << 10} {
		start := history.Note{With: &history.ExecutionStarted{Input: make([]byte, size)}}.Extra()
		var turn Turn
		for i := range sent {
			turn.Messages = append(turn.Messages, &InboxMessage{Event: history.Event{ID: history.NoID, Body: &history.EventRaised{Name: "e"}, Extra: start}})
			turn.Episode.Unseen.Add(false, i)
		}
		r := &Record{Rules: Rules{Edition: 2}}
		passed, ep, err := ForNextRun(nil, anAddress, r, turn)
		if err != nil || len(passed) != sent || ep.Buffered != 0 {
			t.Fatalf("%d of %d move on, and %d stay: %v", len(passed), sent, ep.Buffered, err)
		}
		if inline := sent * passed[0].Inline; inline == 0 || inline > littleCarried {
			t.Errorf("the entry has %d bytes of them", inline)
		}
		events := recordedEvents(turn)
		if r.keepStarts(events, turn); copiedBytes(events) != sent*len(start) {
			t.Errorf("the history has %d bytes of starts", copiedBytes(events))
		}
	}
}
