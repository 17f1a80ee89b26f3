package rewindways

import (
	"slices"
	"testing"

	"github.com/reprise-run/reprise/history"
)

func TestWaysSayThatTheyTakeACancellationBack(t *testing.T) {
	for point, want := range map[history.PlanPoint]bool{history.PointEnded: true, history.PointFailedStep: false} {
		refused := history.Preview{Refusal: "undone", Plan: &history.Plan{Guarded: true, Objections: []history.Objection{history.ObjectionUndone}}}
		ways, err := Way{}.Accepted(refused, func(history.Change) (history.Preview, error) {
			return history.Preview{Plan: &history.Plan{Guarded: true, Point: point}}, nil
		})
		if err != nil || len(ways) != 2 {
			t.Fatalf("%s: got %v and %v, want redo and keep", point, ways, err)
		}
		for _, w := range ways {
			if slices.Contains(w.Texts, UncancelsText) != want {
				t.Errorf("%s: the texts are %q", point, w.Texts)
			}
		}
	}
}
