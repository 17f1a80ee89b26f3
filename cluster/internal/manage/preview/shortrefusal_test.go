package preview

import (
	"strings"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestShortRefusalsHideNoLimitAndAdviseNoRestart(t *testing.T) {
	for o, want := range map[history.Objection]string{
		history.ObjectionTooLarge: "", history.ObjectionDisplaced: "", history.ObjectionLock: "critical section", history.ObjectionUndone: "redo or to keep",
	} {
		got := withShortRefusal(history.Preview{Refusal: "9 MiB", Plan: &history.Plan{Objections: []history.Objection{o}}}).ShortRefusal
		if !strings.Contains(got, want) || want == "" && got != "" || strings.Contains(got, "Restart") {
			t.Errorf("%s: %q, want %q", o, got, want)
		}
	}
}
