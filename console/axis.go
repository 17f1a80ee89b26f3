package console

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/reprise-run/reprise/timeline"
)

const (
	// shortestFold is the shortest wait that is folded.
	shortestFold = time.Second
	// A fold takes foldWidth percent of the axis, and all together at most foldsWidth.
	foldWidth, foldsWidth = 8.0, 50.0
)

// axis places times. It folds long waits, so that the work between them keeps its room.
type axis struct {
	begin, end time.Time
	// Folds are in order. Folded is their time together.
	Folds  []fold
	Folded time.Duration
	scale  float64 // percent for each nanosecond outside the folds
}

// fold is a time in which no step begins or ends, and no attempt runs.
type fold struct {
	begin, end time.Time
	X, Width   float64
}

func (f fold) took() time.Duration { return f.end.Sub(f.begin) }

// Length returns the folded time for people.
func (f fold) Length() string { return duration(f.took()) }

func newAxis(t timeline.Timeline) axis {
	a, rest := axis{begin: t.Begin, end: t.End, Folds: idleTimes(t)}, t.End.Sub(t.Begin)
	for _, f := range a.Folds {
		rest -= f.took()
	}
	// A wait is folded only if it is longer than all that is drawn to scale.
	slices.SortFunc(a.Folds, func(f, g fold) int { return cmp.Compare(f.took(), g.took()) })
	for ; len(a.Folds) > 0 && a.Folds[0].took() <= rest; a.Folds = a.Folds[1:] {
		rest += a.Folds[0].took()
	}
	if rest <= 0 { // there is nothing to make room for
		a.Folds, rest = nil, t.End.Sub(t.Begin)
	}
	slices.SortFunc(a.Folds, func(f, g fold) int { return f.begin.Compare(g.begin) })
	width := min(foldWidth, foldsWidth/float64(max(len(a.Folds), 1)))
	a.scale = (100 - width*float64(len(a.Folds))) / float64(max(rest, 1))
	for i, f := range a.Folds {
		a.Folds[i].X, a.Folds[i].Width = float64(f.begin.Sub(t.Begin)-a.Folded)*a.scale+width*float64(i), width
		a.Folded += f.took()
	}
	return a
}

// idleTimes returns what could be folded.
func idleTimes(t timeline.Timeline) (idle []fold) {
	type change struct {
		at       time.Time
		attempts int
	}
	changes := []change{{at: t.Begin}, {at: t.End}}
	for _, r := range t.Rows {
		for _, s := range r.Segments {
			works := 0
			if r.Kind == timeline.Activity && (s.Phase == timeline.Running || s.Phase == timeline.Failed) {
				works = 1
			}
			changes = append(changes, change{s.Begin, works}, change{s.End, -works})
		}
	}
	slices.SortFunc(changes, func(c, d change) int { return c.at.Compare(d.at) })
	attempts := 0
	for i, c := range changes[:len(changes)-1] {
		f := fold{begin: c.at, end: changes[i+1].at}
		if attempts += c.attempts; attempts == 0 && f.took() >= shortestFold {
			idle = append(idle, f)
		}
	}
	return idle
}

// at returns the place of a time in percent. No segment begins or ends within a fold.
func (a axis) at(t time.Time) float64 {
	before := sort.Search(len(a.Folds), func(i int) bool { return a.Folds[i].end.After(t) })
	if before == 0 {
		return float64(t.Sub(a.begin)) * a.scale
	}
	f := a.Folds[before-1]
	return f.X + f.Width + float64(t.Sub(f.end))*a.scale
}
