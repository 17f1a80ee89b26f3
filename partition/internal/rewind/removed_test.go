package rewind

import (
	"testing"
	"time"

	"github.com/reprise-run/reprise/history"
	"github.com/reprise-run/reprise/internal/testing/dose"
)

func TestRemovedStepsAreBounded(t *testing.T) {
	dose.FullOnly(t, "makes many steps")
	const maxRewound = 30_000 // the decisions that one rewind may remove
	input := make(history.Payload, maxRemovedPayload)
	for _, steps := range []int{1, maxRewound, 2 * maxRewound} {
		var n history.Note
		for id := range int32(steps) {
			outcome := history.Event{ID: history.NoID, Time: time.Unix(1.8e9, 0), Body: &history.TaskCompleted{TaskID: id}}
			n.Removed = append(n.Removed, history.RemovedStep{
				Event: history.Event{ID: id, Time: time.Unix(1.8e9, 0), Body: &history.TaskScheduled{Name: "shop.charge", Input: input}}, Outcome: &outcome,
			})
		}
		fitRemoved(&n)
		size, hasInput := len(n.Extra()), history.PayloadOf(n.Removed[0].Body) != nil
		if size > maxRemovedBytes || len(n.Removed)+n.MoreRemoved != steps || hasInput != (steps == 1) || (n.MoreRemoved > 0) != (steps > maxRewound) {
			t.Errorf("%d steps: %d bytes, %d left out, with inputs: %t", steps, size, n.MoreRemoved, hasInput)
		}
	}
}
