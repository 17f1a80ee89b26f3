package console

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/reprise-run/reprise/timeline"
)

func TestAxisLabels(t *testing.T) {
	const ms = time.Millisecond
	texts := func(labels []label, width int) string {
		var shown []string
		for _, l := range slices.SortedFunc(slices.Values(labels), func(l, m label) int { return cmp.Compare(l.X, m.X) }) {
			if l.Needs <= width {
				shown = append(shown, l.Text)
			}
		}
		return strings.Join(shown, " ")
	}
	for _, c := range []struct {
		workAndWaits          []time.Duration
		wide, narrow, lengths string
	}{
		{[]time.Duration{0}, "0 0s", "0 0s", ""},
		{[]time.Duration{time.Minute}, "0 10s 20s 30s 40s 50s 1m", "0 20s 40s 1m", ""},
		{[]time.Duration{500 * ms, day, 500 * ms, time.Hour, 100 * ms}, "0 200ms 400ms 1d +200ms +400ms 1d1h", "0 1d 1d1h", "1d 1h"},
	} {
		var line timeline.Timeline
		for i, d := range c.workAndWaits {
			s := timeline.Segment{Phase: []string{timeline.Running, timeline.BackOff}[i%2], Begin: line.End, End: line.End.Add(d)}
			line.End, line.Rows = s.End, append(line.Rows, timeline.Row{Kind: timeline.Activity, Segments: []timeline.Segment{s}})
		}
		a := newAxis(line)
		got := [3]string{texts(a.Ticks(), axisWidths[2]), texts(a.Ticks(), axisWidths[0]), texts(a.Lengths(), axisWidths[2])}
		if want := [3]string{c.wide, c.narrow, c.lengths}; got != want {
			t.Errorf("%v: got %q, want %q", c.workAndWaits, got, want)
		}
	}
}
