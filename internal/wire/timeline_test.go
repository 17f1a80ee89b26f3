package wire

import (
	"reflect"
	"testing"
	"time"

	"github.com/reprise-run/reprise/timeline"
)

func TestTimelineRoundTrip(t *testing.T) {
	begin, end := time.Unix(1, 2).UTC(), time.Unix(3, 4).UTC()
	want := timeline.Timeline{
		Begin: begin, End: end, Open: true, Events: 1, Failures: 2, FirstFailure: 3, Totals: []timeline.Total{{Phase: "p", Took: 4, Elapsed: 3}},
		Rows: []timeline.Row{{
			Kind: "k", Name: "n", Target: "t", Task: 5, From: 6, To: 7, Count: 8, Failed: 9, State: "s", Begin: begin, End: end, OmittedAttempts: 10,
			Segments: []timeline.Segment{{Phase: "p", Begin: begin, End: end, Attempt: 11, Node: "a", Error: "e"}},
		}},
	}
	if got := Timeline(FromTimeline(want)); !reflect.DeepEqual(got, want) {
		t.Errorf("%+v", got)
	}
	page := timeline.Lines{Next: 2, Lines: []timeline.Line{{Position: 1, Time: begin, Text: "x", Target: "t", Input: "i", Output: "o", Failure: "f"}}}
	if got := Lines(FromLines(page)); !reflect.DeepEqual(got, page) {
		t.Errorf("%+v", got)
	}
}
