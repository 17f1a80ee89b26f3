package partition

import (
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

func TestLongRows(t *testing.T) {
	for _, size := range []int{rows.UnsplitBytes, rows.UnsplitBytes + 1, 3*rows.PieceBytes - 40, 16 << 20} {
		s := newMapStore()
		started := &history.ExecutionStarted{Name: "n", ExecutionID: "x1", Input: make(history.Payload, size)}
		r := NewRecord(started, at(0))
		m := &InboxMessage{Event: event(started)}
		if err := StoreMessages(s, anAddress, r, []*InboxMessage{m}); err != nil {
			t.Fatal(err)
		}
		half := s.clone()
		if v, err := Check(s, 7); err != nil || len(v) > 0 {
			t.Fatalf("%d: %v %v", size, v, err)
		}
		messages, err := ReadInbox(s, anAddress)
		if err != nil || len(messages) != 1 {
			t.Fatalf("%d: %v %v", size, messages, err)
		}
		apply(t, s, r, Turn{Began: at(1), Messages: messages, Episode: history.Episode{Decided: []history.Event{{ID: 0, Body: &history.TimerCreated{FireAt: at(9)}}}}})
		if v, err := Check(s, 7); err != nil || len(v) > 0 {
			t.Fatalf("%d: %v %v", size, v, err)
		}
		events, err := ReadEpisode(s, anAddress, "x1", 0)
		if err != nil || len(events[1].Body.(*history.ExecutionStarted).Input) != size {
			t.Fatalf("%d: %v", size, err)
		}
		// Only the pieces that were written ahead are left, as after a crash.
		for k, v := range half.rows {
			key := []byte(k)
			if first := len(v) > 4 && string(key[len(key)-2:]) == "\x00\x00"; Table(key[4]) != TableInbox || first {
				delete(half.rows, k)
			}
		}
		if len(half.rows) > 0 {
			half.WriteAhead(rows.UnfinishedKey(7, inboxKey(anAddress, middleNumber+1)), []byte{1, 0})
		}
		if err := DeleteOrphans(half, 7); err != nil || len(half.rows) > 0 {
			t.Errorf("%d: %d rows are left after DeleteOrphans, %v", size, len(half.rows), err)
		}
	}
}
