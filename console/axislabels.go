package console

import (
	"cmp"
	"slices"
	"time"
)

// label is a text on the axis, at X percent.
type label struct {
	Text   string
	X      float64
	Anchor string // as SVG names it
	// Needs is the first of [axisWidths] that has room for it.
	Needs int
}

// axisWidths are in characters. The server does not know the window, so console.css hides the labels that need more.
var axisWidths = []int{18, 42, 80}

// tickDistance is the least distance between round times, in percent.
const tickDistance = 12

// Ticks returns the times since the begin. Those after a fold count from its end: "1d" would hide the milliseconds.
func (a axis) Ticks() []label {
	all := []label{{Text: "0"}, {Text: duration(a.end.Sub(a.begin)), X: 100}}
	for _, f := range a.Folds {
		text := duration(f.end.Sub(a.begin))
		if text != all[1].Text && text != all[len(all)-1].Text {
			all = append(all, label{Text: text, X: f.X + f.Width})
		}
	}
	step, from, sign := roundStep(time.Duration(tickDistance/a.scale)), a.begin, ""
	for _, f := range append(slices.Clip(a.Folds), fold{begin: a.end}) {
		for n := range f.begin.Sub(from) / step {
			d := (n + 1) * step
			all = append(all, label{Text: sign + duration(d), X: a.at(from.Add(d))})
		}
		from, sign = f.end, "+"
	}
	return spaced(all)
}

// Lengths returns the labels of the folds. The longest folds get theirs first.
func (a axis) Lengths() []label {
	var all []label
	for _, f := range slices.SortedStableFunc(slices.Values(a.Folds), func(f, g fold) int { return cmp.Compare(g.took(), f.took()) }) {
		all = append(all, label{Text: f.Length(), X: f.X + f.Width/2})
	}
	return spaced(all)
}

// roundStep rounds a duration up to one whose multiples are easy to read.
func roundStep(least time.Duration) time.Duration {
	const ms, s, m, h = time.Millisecond, time.Second, time.Minute, time.Hour
	steps := []time.Duration{
		ms, 2 * ms, 5 * ms, 10 * ms, 20 * ms, 50 * ms, 100 * ms, 200 * ms, 500 * ms, s, 2 * s, 5 * s, 10 * s, 15 * s, 30 * s,
		m, 2 * m, 5 * m, 10 * m, 15 * m, 30 * m, h, 2 * h, 3 * h, 6 * h, 12 * h,
	}
	if i, _ := slices.BinarySearch(steps, least); i < len(steps) {
		return steps[i]
	}
	return least.Truncate(day) + day
}

// spaced returns the labels that do not touch each other. Earlier ones win.
func spaced(wanted []label) (placed []label) {
	for _, width := range axisWidths {
		for _, l := range wanted {
			l.Needs, l.Anchor = width, cmp.Or(map[float64]string{0: "start", 100: "end"}[l.X], "middle")
			if !slices.ContainsFunc(placed, l.touches) {
				placed = append(placed, l)
			}
		}
	}
	return placed
}

// touches reports whether less than a character is between two labels, on the axis that l needs.
func (l label) touches(other label) bool {
	from, to := l.span(l.Needs)
	otherFrom, otherTo := other.span(l.Needs)
	return from < otherTo+1 && otherFrom < to+1
}

// span returns where a label begins and ends on an axis of some width, in characters.
func (l label) span(width int) (from, to float64) {
	from, size := l.X/100*float64(width), float64(len(l.Text))
	switch l.Anchor {
	case "middle":
		from -= size / 2
	case "end":
		from -= size
	}
	return from, from + size
}
