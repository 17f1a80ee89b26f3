package partition

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// The leader records such an end in place of an episode that is too large.
func TestDiscardedEpisodeTakesNoEvent(t *testing.T) {
	now := time.Unix(9, 0)
	r := &Record{Buffered: 1, Untaken: []history.Untaken{{Name: "b", Arrived: now}}, Unread: 1, OldestUnread: []history.Untaken{{Name: "a"}}}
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
	r := &Record{Status: history.Failed, Buffered: 9, BufferedBytes: maxUntakenBytes}
	if r.AddUntaken(history.Untaken{Name: "a"}); r.Buffered != 1 || !r.reserveUntaken(1) {
		t.Errorf("it counts %d events and %d bytes", r.Buffered, r.BufferedBytes)
	}
}
