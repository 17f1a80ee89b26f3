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
		_, err := ReadFork([][]byte{history.EncodeEvents(all)}, nil, "other")
		return err
	}
	if err := read(100); err != nil {
		t.Errorf("100 children: %v", err)
	}
	if err := read(1500); !errors.Is(err, history.ErrNotForkable) {
		t.Errorf("1500 children: %v, want %v", err, history.ErrNotForkable)
	}
}

// The clock of the other instance's partition may be ahead of that of the fork's.
func TestForkFromAClockThatIsAhead(t *testing.T) {
	now := time.Unix(1000, 0).UTC()
	ahead := now.Add(time.Hour)
	f, err := ReadFork([][]byte{history.EncodeEvents([]history.Event{
		arrivedEvent(ahead, history.OrchestratorStarted{}), arrivedEvent(ahead, &history.ExecutionStarted{Name: "o"}),
		{ID: 0, Time: ahead, Body: &history.TimerCreated{FireAt: ahead.Add(time.Minute)}},
	})}, nil, "other")
	if err != nil {
		t.Fatal(err)
	}
	fx, err := f.Write(newMapStore(), anAddress, NewRecord(f.Started("ff", now), now), now)
	if err != nil || len(fx.Armed) != 1 || !fx.Armed[0].Due.Equal(now.Add(time.Minute)) {
		t.Errorf("timers %v, %v; want one for the minute that was left", fx.Armed, err)
	}
}
