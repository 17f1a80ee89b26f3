package leader

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/reprise-run/reprise/api"
	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/partition"
)

func TestTrendsAreBounded(t *testing.T) {
	var ts trends
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ts.begin(now)
	startOne := func(hub history.TaskHub) {
		to, err := ts.open(hub, now, func() (int64, error) { return 5, nil })
		if err != nil {
			t.Fatal(err)
		}
		if to != nil {
			ts.add([]trendChange{{to, history.Minute{Started: 1, Waiting: 1}}}, now)
		}
	}
	for range 200 {
		now = now.Add(time.Minute)
		startOne("busy")
	}
	hour := ts.lastHour("busy", now.Add(2*time.Minute), 0)
	if first, last := hour[0], hour[59]; len(ts.byHub["busy"].minutes) != 60 || first.Started != 1 || first.Waiting != 148 || last.Started != 0 || last.Waiting != 205 {
		t.Errorf("the hour goes from %+v to %+v", first, last)
	}

	now = now.Add(time.Second)
	for i := range maxTrends {
		startOne(history.TaskHub(fmt.Sprint(i)))
	}
	surplus := history.TaskHub(fmt.Sprint(maxTrends - 1))
	if hour := ts.lastHour(surplus, now, 6); len(ts.byHub) != maxTrends || len(hour) != 1 || hour[0].Coverage != history.CoveragePartial {
		t.Errorf("%d trends; the task hub without room has %+v", len(ts.byHub), hour)
	}

	now = now.Add(2 * time.Hour)
	startOne(surplus)
	if hour := ts.lastHour(surplus, now, 0); len(ts.byHub) != 1 || hour[59].Started != 1 || hour[0].Coverage != history.CoverageFull {
		t.Errorf("%d trends; the task hub that got room has %+v", len(ts.byHub), hour)
	}
	if hour := ts.lastHour(surplus, now.Add(-5*time.Minute), 0); hour[59].Coverage != history.CoveragePartial {
		t.Errorf("after the clock went back: %+v", hour[59])
	}
}

// The end of a leadership waits for its readers, so a recall must not read on.
func TestRecallEndsWithTheLeadership(t *testing.T) {
	leadership, end := context.WithCancel(t.Context())
	end()
	r := recollection{leadership: leadership}
	if err := r.add(partition.Address{}); !errors.Is(err, api.ErrNotLeading) {
		t.Errorf("got %v, want ErrNotLeading", err)
	}
}
