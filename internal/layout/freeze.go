package layout

import "github.com/reprise-run/reprise/internal/freeze"

// WithFreeze returns the layout with another stage of the freeze; l itself if it has that.
func (l *Layout) WithFreeze(stage freeze.Stage) *Layout {
	if l.Freeze.Stage == stage {
		return l
	}
	return l.with(func(next *Layout) { next.Freeze = freeze.State{Stage: stage, Since: l.Version + 1} })
}
