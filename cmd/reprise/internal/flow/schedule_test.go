package flow

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/internal/flowview"
	"github.com/reprise-run/reprise/schedule"
)

func TestDayAfter(t *testing.T) {
	// The clocks of these zones skip a midnight; one is west of UTC, the other east.
	for name, dates := range map[string][]string{
		"America/Havana": {"2026-03-07", "2026-03-08", "2026-03-09"}, "Asia/Beirut": {"2026-03-28", "2026-03-29", "2026-03-30"},
	} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for i := range dates[1:] {
			day, isDay, err := timeIn("--until", dates[i], zone)
			want, _, wantErr := timeIn("--from", dates[i+1], zone)
			if err != nil || wantErr != nil || !isDay || !flowview.DayAfter(day).Equal(want) {
				t.Errorf("after %v comes %v, want %v (%v, %v)", day, flowview.DayAfter(day), want, err, wantErr)
			}
		}
	}
}

func TestCountText(t *testing.T) {
	for want, v := range map[string]schedule.View{
		"7 runs":     {Started: 7, Counted: 2},
		"1 of 1 run": {Spec: schedule.Spec{Runs: 1}, Started: 1, Counted: 1},
		"2 of 3 runs and 5 by trigger or backfill": {Spec: schedule.Spec{Runs: 3}, Started: 7, Counted: 2},
	} {
		if got := countText(v); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
