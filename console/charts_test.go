//go:build long

package console

import (
	"fmt"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestChartsNeverShowUnknownAsZero(t *testing.T) {
	minutes := make([]history.Minute, history.TrendMinutes)
	for i := range minutes {
		switch {
		case i < 40:
			minutes[i].Coverage = history.CoverageNone
		case i < 50:
			minutes[i] = history.Minute{Coverage: history.CoveragePartial, Started: 1, Failed: 1, Waiting: 2, TotalSeconds: 1}
		default:
			minutes[i] = history.Minute{Coverage: history.CoverageFull, Started: 100, Completed: 2, Waiting: 7, TotalSeconds: 8, LongestSeconds: 5}
		}
	}
	h := now{Overview: history.Overview{LastHour: minutes}}.Trends()
	for i, want := range []string{"[1,000 20 0 7 4s]", "[≥ 10 ≥ 0 ≥ 10 ≥ 2 ≈ 1s]", "[unknown unknown unknown unknown unknown]"} {
		if got := fmt.Sprint(h.Rows[i].Figures); got != want {
			t.Errorf("row %d is %s, want %s", i, got, want)
		}
	}
	if c := h.Charts[0]; c.Figure != "≥ 1,010" || c.Peak != "100" {
		t.Errorf("%+v", c)
	}
	if h := (now{}).Trends(); h != nil {
		t.Errorf("without minutes: %+v", h)
	}
}
