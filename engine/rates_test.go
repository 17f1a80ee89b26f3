package engine

import (
	"errors"
	"testing"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/patches"
)

// Release 0.4 did not record that it refused a call. The next decision may be the fallback of the code.
func TestRefusalsThatWereNotRecorded(t *testing.T) {
	rates := history.Rates{Units: history.Quota{Amount: 100}}
	h := &New(nil, Identity{}).handle
	h.x.replay.active = true
	h.x.replay.recorded = []history.Event{
		{Body: &history.PatchApplied{Patch: patches.NotRecorded}},
		{Body: &history.TaskScheduled{Name: "ask", Options: &history.TaskOptions{Limiter: &history.LimiterUse{Limiter: "l", Cost: 50, Rates: rates}}}},
	}
	for use, refused := range map[history.LimiterUse]bool{{Limiter: "l", Cost: 50}: false, {Limiter: "l", Cost: 500}: true, {Limiter: "other", Cost: 50}: true} {
		if err := h.CheckRates("ask", &use, errors.New("too dear")); (err != nil) != refused {
			t.Errorf("%+v: got %v", use, err)
		}
	}
}
