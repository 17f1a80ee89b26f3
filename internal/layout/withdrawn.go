package layout

import (
	"fmt"
	"maps"
	"slices"

	"github.com/reprise-run/reprise/history"
)

// maxWithdrawn is how many withdrawn releases a task hub remembers.
const maxWithdrawn = 16

// IsWithdrawn reports whether the Go workers of a release must get no work.
func (l *Layout) IsWithdrawn(hub history.TaskHub, release string) bool {
	return slices.Contains(l.Withdrawn[hub], release)
}

// KeepsRuns reports whether the runs of a release wait for it: it is the canary or withdrawn, and they may not move.
func (l *Layout) KeepsRuns(hub history.TaskHub, release string) bool {
	return release != "" && (l.Canaries[hub].Release == release || l.IsWithdrawn(hub, release)) && !slices.Contains(l.Moved[hub], release)
}

// WithWithdrawn returns the layout in which a release is withdrawn, or is not any more. A withdrawn canary loses its
// share, but stays the canary: so it gets no new runs from a node that still takes its workers for ready.
func (l *Layout) WithWithdrawn(hub history.TaskHub, release string, withdrawn, move bool) (*Layout, error) {
	all := slices.DeleteFunc(slices.Clone(l.Withdrawn[hub]), func(name string) bool { return name == release })
	switch {
	case l.Hubs[hub].Deleted:
		return nil, ErrHubDeleted
	case l.IsWithdrawn(hub, release) == withdrawn && slices.Contains(l.Moved[hub], release) == move:
		return l, nil
	case l.Withdrawn[hub] == nil && len(l.Withdrawn) >= MaxHubs:
		return nil, fmt.Errorf("%w: %d have withdrawn releases", ErrTooManyHubs, len(l.Withdrawn))
	case withdrawn:
		if len(all) >= maxWithdrawn { // if possible, forget one for which no run waits
			i := max(slices.IndexFunc(all, func(name string) bool { return !l.KeepsRuns(hub, name) }), 0)
			all = slices.Delete(all, i, i+1)
		}
		all = append(all, release)
	}
	moved := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		if name == release {
			return !move
		}
		return !slices.Contains(l.Moved[hub], name)
	})
	return l.with(func(next *Layout) {
		next.Withdrawn, next.Moved = withReleases(l.Withdrawn, hub, all), withReleases(l.Moved, hub, moved)
		if c := l.Canaries[hub]; c.Release == release {
			c.Percent, next.Canaries = 0, maps.Clone(l.Canaries)
			next.Canaries[hub] = c
		}
	}), nil
}

func withReleases(old map[history.TaskHub][]string, hub history.TaskHub, releases []string) map[history.TaskHub][]string {
	next := map[history.TaskHub][]string{}
	maps.Copy(next, old)
	if next[hub] = releases; len(releases) == 0 {
		delete(next, hub)
	}
	return next
}
