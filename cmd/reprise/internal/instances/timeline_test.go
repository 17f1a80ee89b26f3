package instances

import (
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/timeline"
)

func TestTimelineMarksStepsAndNamesOutliers(t *testing.T) {
	row := func(name string, task int32) timeline.Row {
		begin := time.Unix(0, 0)
		return timeline.Row{Kind: timeline.Activity, Name: name, Task: task, From: 3, Count: 1, State: timeline.Done, Begin: begin, End: begin.Add(2 * time.Second)}
	}
	charge, refund := row("charge", 0), row("refund", 1)
	charge.Kept, charge.Attempts, refund.Undoes = true, 4, "charge"
	got := timelineTable(timeline.Timeline{
		Begin: charge.Begin, Rows: []timeline.Row{charge, refund}, Slowest: []timeline.Row{refund}, Retried: []timeline.Row{charge}, RetriedSteps: 7,
	})
	for _, want := range []string{
		"activity charge #0\t+0s\t2s\tdone, kept from before the rewind\n", "activity refund #1\t+0s\t2s\tdone, undoes charge\n",
		"Slow: activity refund #1 at position 3 took 2s\n", "Retried: activity charge #0 at position 3 had 4 attempts\nRetried: 6 more\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %q in\n%s", want, got)
		}
	}
}
