package partition

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
)

// A fork starts all children again for which the other instance has waited. What it sends them must fit into
// one entry, with their tags.
func TestForkWithLargeTags(t *testing.T) {
	events := []history.Event{{ID: history.NoID, Body: history.OrchestratorStarted{}}, {ID: history.NoID, Body: &history.ExecutionStarted{Name: "o"}}}
	tags := map[string]string{"note": strings.Repeat("x", 16_000)}
	read := func(children int) error {
		all := events
		for i := range int32(children) {
			all = append(all, history.Event{ID: i, Body: &history.SubOrchestrationInstanceCreated{Name: "c", Tags: tags}})
		}
		_, err := ReadFork([][]byte{history.EncodeEvents(all)}, "other")
		return err
	}
	if err := read(100); err != nil {
		t.Errorf("100 children: %v", err)
	}
	if err := read(1500); !errors.Is(err, ErrNotForkable) {
		t.Errorf("1500 children: %v, want %v", err, ErrNotForkable)
	}
}

// The clock of the other instance's partition may be ahead of that of the fork's.
func TestForkFromTheFuture(t *testing.T) {
	now := time.Unix(1000, 0).UTC()
	ahead := now.Add(time.Hour)
	row := history.EncodeEvents([]history.Event{arrivedEvent(ahead, history.OrchestratorStarted{}), arrivedEvent(ahead, &history.ExecutionStarted{Name: "o"})})
	f, err := ReadFork([][]byte{row}, "other")
	if err != nil {
		t.Fatal(err)
	}
	s, r := newMapStore(), NewRecord(f.Started("ff", now), now)
	if _, err := f.Write(s, anAddress, r, now); err != nil {
		t.Fatal(err)
	}
	if row, err = Suspend(s, anAddress, r, "", nil, now); err != nil {
		t.Fatal(err)
	}
	if events, err := history.DecodeEvents(row); err != nil || !events[0].Time.Equal(ahead) {
		t.Errorf("the next episode is %v, %v; want it at %v", events, err, ahead)
	}
	if later := ahead.Add(time.Second); !r.TimeAt(later).Equal(later) {
		t.Errorf("its time is %v when the partition's is %v", r.TimeAt(later), later)
	}
}
