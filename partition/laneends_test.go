package partition

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition/internal/rows"
)

// TestCheckLaneEnds compares the lanes of two partitions, 1 and 2. Partition 1 has sent messages 1
// to 4 and still has 3 and 4.
func TestCheckLaneEnds(t *testing.T) {
	sender := newMapStore()
	message := &OutboxMessage{Event: event(&history.ExecutionTerminated{})}
	WriteOutbox(sender, 1, 2, 3, message)
	WriteOutbox(sender, 1, 2, 4, message)
	SetOutLane(sender, 1, 2, OutLane{Next: 5})
	ends := func(partition uint32, s *mapStore) *LaneEnds {
		e := NewLaneEnds(partition)
		for _, key := range slices.Sorted(maps.Keys(s.rows)) {
			if err := e.Add([]byte(key), s.rows[key]); err != nil {
				t.Fatal(err)
			}
		}
		return e
	}
	for received, want := range []string{1: "lacks message 2", 2: "", 3: "", 4: "", 5: "has sent only 4"} {
		receiver := newMapStore()
		SetInLane(receiver, 2, 1, InLane{uint64(received)})
		err := CheckLaneEnds([]*LaneEnds{ends(1, sender), ends(2, receiver)})
		if received > 0 && ((err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("received %d: %v", received, err)
		}
		if err := CheckLaneEnds([]*LaneEnds{ends(2, receiver)}); (err != nil) != (received > 0) {
			t.Errorf("received %d from a missing partition: %v", received, err)
		}
	}
	if err := CheckLaneEnds([]*LaneEnds{ends(1, sender)}); err == nil {
		t.Error("the receiver is missing")
	}
	for _, n := range []uint64{3, 4} {
		rows.Delete(sender, outboxKey(1, 2, n), 1)
	}
	for received, ok := range map[uint64]bool{3: false, 4: true} {
		receiver := newMapStore()
		SetInLane(receiver, 2, 1, InLane{received})
		if err := CheckLaneEnds([]*LaneEnds{ends(1, sender), ends(2, receiver)}); (err == nil) != ok {
			t.Errorf("received %d, and the outbox is empty: %v", received, err)
		}
	}
}
