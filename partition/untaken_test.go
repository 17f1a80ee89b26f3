package partition

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The leader records such an end in place of an episode that is too large.
func TestDiscardedEpisodeTakesNoEvent(t *testing.T) {
	now := time.Unix(9, 0)
	r := &Record{Messages: Messages{Buffered: 1, Untaken: []history.Untaken{{Name: "b", Arrived: now}}, Unread: 1, OldestUnread: []history.Untaken{{Name: "a"}}}}
	turn := Turn{
		Ended: now, Messages: []*InboxMessage{{Event: arrivedEvent(now, &history.EventRaised{Name: "c"})}},
		Episode: history.Episode{Decided: []history.Event{arrivedEvent(now, &history.ExecutionCompleted{Status: history.Failed})}},
	}
	r.noteUntaken(turn)
	err, names := keepUntaken(nil, Address{}, r, turn), ""
	for _, u := range r.Untaken {
		names += u.Name
	}
	if err != nil || names != "abc" || r.Buffered != 3 {
		t.Errorf("it lists %q and counts %d: %v", names, r.Buffered, err)
	}
}

func TestLateEventResetsTheNumbersOfAnEarlierRelease(t *testing.T) {
	r := &Record{Status: history.Failed, Messages: Messages{Buffered: 9, BufferedBytes: maxUntakenBytes}}
	if r.AddUntaken(history.Untaken{Name: "a"}); r.Buffered != 1 || !r.reserveUntaken(1) {
		t.Errorf("it counts %d events and %d bytes", r.Buffered, r.BufferedBytes)
	}
}

// The first update is taken, and the second waits in the history. The third is in an episode that is too large, whose
// code may have taken it.
func TestEndWithoutCodeRefusesUntakenUpdates(t *testing.T) {
	s, started := newMapStore(), &history.ExecutionStarted{Name: "order", ExecutionID: "x1"}
	update := func(request string) *InboxMessage {
		return &InboxMessage{Event: event(&history.UpdateRequested{Request: request, Sent: at(1), Name: "pay"})}
	}
	r := NewRecord(started, at(0))
	r.Listing, r.Edition = ToBeListed, 2
	first := history.Episode{}
	first.Unseen.Add(true, 0)
	apply(t, s, r, Turn{Began: at(1), Messages: []*InboxMessage{{Event: event(started)}, update("a"), update("b")}, Episode: first})
	end := arrivedEvent(at(2), &history.ExecutionCompleted{Status: history.Failed, Failure: &history.Failure{Type: history.FailureTooLarge}})
	fx, err := ApplyTurn(s, anAddress, r, Turn{Began: at(2), Messages: []*InboxMessage{update("c")}, Episode: history.Episode{Decided: []history.Event{end}}})
	if err != nil {
		t.Fatal(err)
	}
	w, _ := planRewind(s, anAddress, r, RewindOptions{}) // a refusal comes with a result
	if w == nil || len(fx.Refused) != 1 {
		t.Fatalf("%d are refused, and the plan is %v", len(fx.Refused), w)
	}
	for i, request := range []string{"a", "b", "c"} {
		u, err := ReadUpdate(s, anAddress, request, at(1))
		if left := w.isRefused(w.refusals.updates[i]); err != nil || u.Refused != (i == 1) || left != (i == 1) {
			t.Errorf("update %s is %+v, and a rewind leaves it out: %t, %v", request, u, left, err)
		}
	}
}
