package schedule

import (
	"cmp"
	"slices"
	"time"
)

// spans are the periods in which all scheduled times have run, or wait to run. They are in order,
// and do not touch. A span is the seconds after its first number, up to its second one. All scheduled times
// are whole seconds.
type spans [][2]int64

// maxSpans is how many spans a schedule remembers. Each skipped time can make one more.
const maxSpans = 64

// with returns the spans with (after, to] added. It does not change s.
func (s spans) with(after, to time.Time) spans {
	a, b := after.Unix(), to.Unix()
	if a >= b {
		return s
	}
	if n := len(s); n > 0 && s[n-1][1] == a { // almost always
		s = slices.Clone(s)
		s[n-1][1] = b
		return s
	}
	var all spans
	for _, span := range s {
		if span[1] < a || span[0] > b {
			all = append(all, span)
			continue
		}
		a, b = min(a, span[0]), max(b, span[1])
	}
	all = append(all, [2]int64{a, b})
	slices.SortFunc(all, func(x, y [2]int64) int { return cmp.Compare(x[0], y[0]) })
	return all
}

// without returns the spans with (after, to] removed. It does not change s.
func (s spans) without(after, to time.Time) spans {
	a, b := after.Unix(), to.Unix()
	if a >= b {
		return s
	}
	var all spans
	for _, span := range s {
		if span[0] < min(a, span[1]) {
			all = append(all, [2]int64{span[0], min(a, span[1])})
		}
		if max(b, span[0]) < span[1] {
			all = append(all, [2]int64{max(b, span[0]), span[1]})
		}
	}
	return all
}

// gaps returns what is between two times and in no span.
func (s spans) gaps(after, to time.Time) [][2]time.Time {
	all := spans{}.with(after, to)
	for _, span := range s {
		all = all.without(time.Unix(span[0], 0), time.Unix(span[1], 0))
	}
	gaps := make([][2]time.Time, len(all))
	for i, gap := range all {
		gaps[i] = [2]time.Time{time.Unix(gap[0], 0).UTC(), time.Unix(gap[1], 0).UTC()}
	}
	return gaps
}
